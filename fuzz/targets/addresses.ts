import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { parseDialAddresses, parseListenAddresses, parsePeerIds } from '../../src/config/parse-multiaddr.ts'
import { parseHttpAddress } from '../../src/config/parse-url.ts'
import type { Parser } from '../../src/config/parse.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

export const PEER_ID = '12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf'
export const ADDRESS = `/dns4/node.example/tcp/8000/p2p/${PEER_ID}`

/** Multiaddrs, peer ids and host:port, as operators write them. Every input goes to the parsers of all three. */
export const addresses: Target = {
  name: 'addresses',
  description: 'listen and dial multiaddrs, peer ids, and host:port',
  format: 'text',
  // Decoding base58 takes quadratic time. That is acceptable, because only operators provide these values.
  maxBytes: 600,
  words: [
    '/ip4/',
    '/ip6/',
    '/dns/',
    '/dns6/',
    '/tcp/',
    '/udp/',
    '/p2p/',
    '/ws',
    '/unix/',
    '/ip6zone/',
    '/p2p-circuit',
    '::',
    '127.0.0.1',
    '255.255.255.256',
    '65535',
    '65536',
    PEER_ID,
    ADDRESS,
    'Qm',
    'bafz',
    'localhost',
    '[::1]:',
  ],
  seeds: () =>
    [
      '/ip4/0.0.0.0/tcp/8000,/ip6/::/tcp/0',
      ADDRESS,
      `/ip6/2001:db8::1/tcp/443/p2p/QmcgpsyWgH8Y8ajJz1Cu72KnS5uo2Aa2LpzU7kinSupNKC`,
      PEER_ID,
      'QmcgpsyWgH8Y8ajJz1Cu72KnS5uo2Aa2LpzU7kinSupNKC,bafzbeigai3eoy2ccc7ybwjfz5r3rdxqrinwi4rwytly24tdbh6yk7zslrm',
      '127.0.0.1:8080',
      '[::1]:0',
      ':8080',
    ].map(encodeUtf8),
  createDecoder: () => (input) => {
    const text = decodeUtf8(input).trim()
    const isListenAddress = checkListParser(parseListenAddresses, text)
    const isDialAddress = checkListParser(parseDialAddresses, text)
    const isPeerId = checkListParser(parsePeerIds, text)
    const http = parseHttpAddress(text)
    if ('value' in http && http.value.kind !== 'off') {
      const { host, port } = http.value
      assertRule(Number.isInteger(port) && port >= 0 && port <= 65_535, 'the port is an integer from 0 to 65535')
      const isHostName = host !== '' && !/[\s/:]/.test(host)
      assertRule(isIP(host) > 0 || isHostName, 'the host is an IP address or a name')
    }

    if (isListenAddress) return 'listen addresses'
    if (isDialAddress) return 'dial addresses'
    if (isPeerId) return 'peer ids'
    return 'value' in http ? 'host:port' : 'rejected'
  },
}

/**
 * Checks that a parser either explains why it rejects the text, or returns values that it would parse the same way again.
 *
 * @returns whether the parser accepted the text
 */
function checkListParser(parse: Parser<readonly string[]>, text: string): boolean {
  const parsed = parse(text)
  if ('error' in parsed) {
    assertRule(
      parsed.error.length > 0 && parsed.error.every(({ expected }) => expected !== ''),
      'every error says what was expected',
    )
    return false
  }

  const values = [...new Set(parsed.value)]
  const reparsed = parse(values.join(','))
  assertRule('value' in reparsed && isDeepStrictEqual(reparsed.value, values), 'the values survive a round trip')
  return true
}
