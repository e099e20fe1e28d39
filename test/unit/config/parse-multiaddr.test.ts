import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { peerIdFromString } from '@libp2p/peer-id'
import {
  parseAnnounceAddresses,
  parseDialAddresses,
  parseListenAddresses,
  parsePeerIds,
} from '../../../src/config/parse-multiaddr.ts'
import { parseHostNames, parseHttpAddress, parseHttpUrl } from '../../../src/config/parse-url.ts'
import type { Parser } from '../../../src/config/parse.ts'
import { loadConfig } from '../../helpers/cli/config-files.ts'

const PEER = '12D3KooWQ4qg1sU4tqZRLGDw3UZyVL5Xz73MqAt5WDzdsdcRbBPX'

interface Case {
  readonly parse: Parser<unknown>
  readonly valid: readonly string[]
  /** Invalid values, each with the suggested correction. */
  readonly suggested: Readonly<Record<string, string | undefined>>
}

const CASES: Readonly<Record<string, Case>> = {
  GP_CONNECTIONADDR: {
    parse: parseListenAddresses,
    valid: ['/ip4/0.0.0.0/tcp/0', '/ip6/::/tcp/8000', '/ip4/127.0.0.1/tcp/8001/ws'],
    suggested: {
      ':8000': '/ip4/0.0.0.0/tcp/8000',
      '8000': '/ip4/0.0.0.0/tcp/8000',
      '[::]:8000': '/ip6/::/tcp/8000',
      'node.example:8000': '/ip4/0.0.0.0/tcp/8000',
      '/ip4/0.0.0.0/udp/8000': '/ip4/0.0.0.0/tcp/8000',
      [`/ip4/0.0.0.0/tcp/8000/p2p/${PEER}`]: '/ip4/0.0.0.0/tcp/8000',
      '/ip4/0.0.0.0/tcp/443/wss': '/ip4/0.0.0.0/tcp/443/ws',
      'ws://0.0.0.0:8001': '/ip4/0.0.0.0/tcp/8001/ws',
      '/ip4/0.0.0.0/tcp/65536': undefined,
    },
  },
  GP_BOOTSTRAPADDR: {
    parse: parseDialAddresses,
    valid: [
      '/ip4/192.0.2.1/tcp/8000',
      `/ip6/2001:db8::1/tcp/8000/p2p/${PEER}`,
      '/ip4/192.0.2.1/tcp/8000/ws',
      '/dns4/node.example/tcp/443/wss',
      '/dns4/node.example/tcp/443/tls/ws',
      `/dns/node.example/tcp/443/wss/p2p/${PEER}`,
    ],
    suggested: {
      'localhost:8000': '/ip4/127.0.0.1/tcp/8000',
      'node.example': '/dns4/node.example/tcp/8000',
      '[2001:db8::1]:8000': '/ip6/2001:db8::1/tcp/8000',
      'tcp://node.example:9000/': '/dns4/node.example/tcp/9000',
      'wss://node.example:8443': '/dns4/node.example/tcp/8443/wss',
      '/ip4/node.example/tcp/8000': '/dns4/node.example/tcp/8000',
      [`/ip4/192.0.2.1/udp/8000/p2p/${PEER}`]: `/ip4/192.0.2.1/tcp/8000/p2p/${PEER}`,
      'node.example:70000': undefined,
      'two words:8000': undefined,
      [`/ip4/192.0.2.1/tcp/8000/p2p/${PEER}/p2p-circuit`]: undefined,
    },
  },
  GP_ANNOUNCEADDR: {
    parse: parseAnnounceAddresses,
    valid: ['/dns4/node.example/tcp/443/wss'],
    suggested: {
      'node.example:8000': '/dns4/node.example/tcp/8000',
      '/ip4/0.0.0.0/tcp/8000': undefined,
      '8000': undefined,
    },
  },
  GP_ALLOWPEERS: {
    parse: parsePeerIds,
    valid: [PEER],
    suggested: { [`/ip4/192.0.2.1/tcp/8000/p2p/${PEER}`]: PEER, '/p2p/nobody': undefined },
  },
  GP_HTTPADDR: {
    parse: parseHttpAddress,
    valid: ['127.0.0.1:8080', ':8080', '[::1]:0'],
    suggested: { '8080': '127.0.0.1:8080', 'http://localhost:8080/': '127.0.0.1:8080', '99999': undefined },
  },
  GP_HTTPHOSTS: {
    parse: parseHostNames,
    valid: ['prices.example.com', '2001:db8::1'],
    suggested: {
      'https://prices.example.com/status': 'prices.example.com',
      'prices.example.com:443': 'prices.example.com',
    },
  },
  GP_PRICEURL: {
    parse: parseHttpUrl,
    valid: ['https://api.example.com/v2'],
    suggested: { 'htps://api.example.com/v2': 'https://api.example.com/v2', 'gopher://h': undefined },
  },
}

describe('address settings', () => {
  for (const [name, { parse, valid, suggested }] of Object.entries(CASES)) {
    for (const text of valid) {
      it(`accepts ${name}=${text}`, () => assert.ok('value' in parse(text)))
    }
    for (const [text, expected] of Object.entries(suggested)) {
      it(`rejects ${name}=${text} ${expected === undefined ? 'without a suggestion' : `and suggests ${expected}`}`, () => {
        const loaded = loadConfig({ [name]: text })
        assert.ok('problems' in loaded)
        assert.deepEqual([loaded.problems[0]?.variable, loaded.problems[0]?.suggestion], [name, expected])
        if (expected !== undefined) assert.ok('value' in parse(expected), 'the suggestion is valid')
      })
    }
  }

  it('reads a peer id in any encoding', () => {
    assert.deepEqual(parsePeerIds(peerIdFromString(PEER).toCID().toString()), { value: [PEER] })
  })

  it('rejects TLS in GP_CONNECTIONADDR and refers to a TLS proxy and GP_ANNOUNCEADDR', () => {
    const parsed = parseListenAddresses('/ip4/0.0.0.0/tcp/443/wss')
    assert.ok('error' in parsed)
    assert.match(parsed.error[0]?.expected ?? '', /let a proxy terminate it .* GP_ANNOUNCEADDR/)
  })
})
