import { KeyError } from '../../src/core/keys/key-error.ts'
import { decryptKeystore } from '../../src/core/keys/keystore.ts'
import { SecretValue } from '../../src/lib/secrets/secret-value.ts'
import { nobleSecp256k1 } from '../../src/protocol/noble-secp256k1.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

const PASSWORD = 'correct horse battery staple'

/** The same key in two keystores. Their key derivation has the minimum cost, so that each input is decrypted quickly. */
const KEYSTORES = [
  {
    version: 3,
    id: '76816408-a976-4279-b066-172b968e91a7',
    address: '4a62316623ad457f02cdc5d997ded67a383ec569',
    crypto: {
      ciphertext: 'e0ce0abbc47fb12b7200f687c3067f85bde39f8986096385d21929310df09d72',
      cipherparams: { iv: '164b1b3e02cd3b798cfc63d0b559a6af' },
      cipher: 'aes-128-ctr',
      kdf: 'scrypt',
      kdfparams: {
        dklen: 32,
        salt: '6d0ee72fa962ff248cf05e3ebef584f355cc2189be352810d9f2371f6a700cdc',
        n: 2,
        r: 1,
        p: 1,
      },
      mac: 'b527fe26d422418b3010a868e0621e69ebd8900f010112b6131fa50579cc1b7d',
    },
  },
  {
    version: 3,
    id: 'ee8716c3-3386-4a63-bf64-026e696e5997',
    address: '0x4A62316623AD457F02CDC5D997DED67A383EC569',
    Crypto: {
      ciphertext: 'b01051c199bd95a0c118d661639e47346587a27915117a25f52f7d3c93afad8b',
      cipherparams: { iv: '7e3f557949519c83376b473516df3131' },
      cipher: 'aes-128-ctr',
      kdf: 'pbkdf2',
      kdfparams: {
        dklen: 32,
        salt: '12a637a2c96aabeb8377f9906d3408dc748d2712873d7e7e44987982146a1e0c',
        c: 1,
        prf: 'hmac-sha256',
      },
      mac: '166539ab5ae748ddcd10aea54d3b4c1e60cfb933ade73e1e96ad9f327392e5fe',
    },
  },
]

// Inputs with a key derivation cost between these two values are skipped, because they are valid but too slow to fuzz.
const MAX_FAST_COST = 64
const MAX_ALLOWED_COST = 2 ** 22

/** Keystore files in the Web3 Secret Storage format, version 3. A cost above the allowed maximum must be rejected quickly. */
export const keystore: Target = {
  name: 'keystore',
  description: 'keystores, including some that would require too much memory',
  format: 'json',
  words: [
    '"scrypt"',
    '"pbkdf2"',
    '"aes-128-cbc"',
    '"n"',
    '"r"',
    '"p"',
    '"c"',
    'dklen',
    'prf',
    'mac',
    'kdfparams',
    'version',
    '64',
    '4194305',
    '1073741824',
    '9007199254740992',
    '1e300',
    '-2',
    '2.5',
    '33',
    '16',
    '[[2]]',
    '{"n":2}',
  ],
  seeds: () => KEYSTORES.map((json) => encodeUtf8(JSON.stringify(json))),
  createDecoder: () => async (input) => {
    const text = decodeUtf8(input)
    if (mayBeSlow(text)) return 'skipped: slow'
    try {
      const { address, privateKey } = await decryptKeystore(text, new SecretValue(PASSWORD), 'key.json')
      assertRule(nobleSecp256k1.getAddress(privateKey.reveal()) === address, 'the address belongs to the key')
      return 'decrypted'
    } catch (error) {
      if (!(error instanceof KeyError)) throw error
      assertRule(!error.message.includes(PASSWORD), 'no message contains the password')
      return error.code
    }
  },
}

/** Whether any number in the JSON text could be a cost that is allowed but slow. */
function mayBeSlow(text: string): boolean {
  let hasSlowCost = false
  try {
    JSON.parse(text, (_, value: unknown) => {
      if (typeof value === 'number' && value > MAX_FAST_COST && value <= MAX_ALLOWED_COST) hasSlowCost = true
    })
  } catch {
    // Invalid JSON is rejected before any key derivation.
  }
  return hasSlowCost
}
