import { isDeepStrictEqual } from 'node:util'
import { parseNetworkKey } from '../../src/config/parse-keys.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

const KEY = '2cdfb3c20a8491bc756c54956d5071e21f2ee1a8b4a3fe7660f7f9949b367188'

/** The key file of a private network, either in libp2p's swarm.key format or as plain hex. */
export const swarmKey: Target = {
  name: 'swarm-key',
  description: 'key files of private networks',
  format: 'text',
  words: ['/key/swarm/psk/1.0.0/', '/base16/', '/base64/', '/bin/', '\n', '\r\n', '0x', KEY, KEY.toUpperCase()],
  seeds: () => [KEY, `0x${KEY}\n`, `/key/swarm/psk/1.0.0/\n/base16/\n${KEY}\n`].map(encodeUtf8),
  createDecoder: () => (input) => {
    const key = parseKeyFile(decodeUtf8(input))
    if (key === undefined) return 'rejected'
    assertRule(key.length === 32, 'a key has 32 bytes')

    const reparsed = parseKeyFile(`/key/swarm/psk/1.0.0/\n/base16/\n${Buffer.from(key).toString('hex')}`)
    assertRule(isDeepStrictEqual(reparsed, key), 'the key survives a round trip')
    return 'valid'
  },
}

/** Returns undefined if the file is rejected, after checking that the error messages don't reveal its contents. */
function parseKeyFile(text: string): Uint8Array | undefined {
  const parsed = parseNetworkKey('@swarm.key', { read: () => ({ text }) })
  if ('value' in parsed) return parsed.value.reveal()

  const contents = text.replace(/\s/g, '')
  // A message can contain a short string by coincidence.
  if (contents.length < 16) return undefined
  for (const { expected } of parsed.error) {
    assertRule(!expected.includes(contents), "no error message contains the file's contents")
  }
  return undefined
}
