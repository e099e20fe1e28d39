import { createCipheriv, createDecipheriv, pbkdf2, randomBytes, randomUUID, scrypt, timingSafeEqual } from 'node:crypto'
import { getErrorMessage } from '../lib/errors.ts'
import { type JsonObject, isObject } from '../lib/json.ts'
import { SecretValue } from '../lib/secret-value.ts'
import { tryParseJson } from '../lib/text.ts'
import { type Address, parseAddress } from '../protocol/address.ts'
import { keccak256 } from '../protocol/keccak.ts'
import { KeyError } from './key-error.ts'
import { loadSecp256k1 } from './native-secp256k1.ts'

export interface PrivateKey {
  readonly address: Address
  /** 32 bytes. */
  readonly privateKey: SecretValue<Uint8Array>
}

/** The address of a private key; undefined when the bytes are not a secp256k1 private key. */
export function deriveAddress(bytes: Uint8Array): Address | undefined {
  return loadSecp256k1().curve.getAddress(bytes)
}

/** @throws {KeyError} `not-a-key` when the bytes are not a secp256k1 private key */
export function toPrivateKey(privateKey: SecretValue<Uint8Array>): PrivateKey {
  const address = deriveAddress(privateKey.reveal())
  if (address === undefined) throw new KeyError('not-a-key', 'this is not a secp256k1 private key')
  return { address, privateKey }
}

export function generatePrivateKey(): PrivateKey {
  // The chance that 32 random bytes are not below the group order is 2^-128.
  return toPrivateKey(new SecretValue(Uint8Array.from(randomBytes(32))))
}

/**
 * The cost of guessing a password. `standard` takes a second and 128 MB; `light` is geth's `--lightkdf`, for random
 * passwords that cannot be guessed.
 */
export type KeystoreCost = 'standard' | 'light'

const SCRYPT: Readonly<Record<KeystoreCost, { n: number; r: number; p: number }>> = {
  standard: { n: 131_072, r: 8, p: 1 },
  light: { n: 4096, r: 8, p: 6 },
}
const CIPHER = 'aes-128-ctr'

/**
 * Encrypts a key as geth, ethers and most wallets do: Web3 Secret Storage version 3.
 *
 * @see https://ethereum.org/developers/docs/data-structures-and-encoding/web3-secret-storage
 */
export async function encryptKeystore(
  privateKey: SecretValue<Uint8Array>,
  { password, cost }: { readonly password: SecretValue<string>; readonly cost: KeystoreCost },
): Promise<string> {
  const kdfparams = { dklen: 32, salt: randomBytes(32).toString('hex'), ...SCRYPT[cost] }
  const derived = await deriveKey(password, 'scrypt', kdfparams)
  const iv = randomBytes(16)
  const ciphertext = createCipheriv(CIPHER, derived.subarray(0, 16), iv).update(privateKey.reveal())
  const { address } = toPrivateKey(privateKey)
  const crypto = {
    cipher: CIPHER,
    cipherparams: { iv: iv.toString('hex') },
    ciphertext: ciphertext.toString('hex'),
    kdf: 'scrypt',
    kdfparams,
    mac: macOf(derived, ciphertext).toString('hex'),
  }
  return `${JSON.stringify({ version: 3, id: randomUUID(), address: address.slice(2), crypto })}\n`
}

/**
 * Decrypts the key in the JSON text of a keystore.
 *
 * @param file - the name of the file, for messages
 * @throws {KeyError} `not-a-keystore`, `wrong-password`, `damaged`
 */
export async function decryptKeystore(text: string, password: SecretValue<string>, file: string): Promise<PrivateKey> {
  const parsed = tryParseJson(text)
  if (parsed === undefined) throw new KeyError('not-a-keystore', `${file} is not a keystore: it is not JSON`)
  const keystore = fieldsOf(parsed)
  if (keystore['version'] !== 3) {
    throw new KeyError('not-a-keystore', `${file} is not a keystore in Web3 Secret Storage format, version 3`)
  }
  const bytes = await decrypt(keystore, password, file)
  const address = deriveAddress(bytes)
  if (address === undefined) throw new KeyError('damaged', `${file} holds no secp256k1 private key`)
  const claimed = typeof keystore['address'] === 'string' ? keystore['address'].replace(/^0x/i, '') : ''
  const named = parseAddress(`0x${claimed.toLowerCase()}`)
  if (claimed !== '' && named !== address) {
    const other = named === undefined ? 'an invalid address' : `the address ${named}`
    throw new KeyError('damaged', `${file} names ${other} but holds the key of ${address}`)
  }
  return { address, privateKey: new SecretValue(bytes) }
}

async function decrypt(keystore: JsonObject, password: SecretValue<string>, file: string): Promise<Uint8Array> {
  try {
    const { kdf, kdfparams, cipher, cipherparams, ciphertext, mac } = fieldsOf(keystore['crypto'])
    if (cipher !== CIPHER && cipher !== 'aes-128-cbc') throw new Error(`its cipher is not ${CIPHER}`)
    const encrypted = bytesOf(ciphertext, 'ciphertext')
    const expected = bytesOf(mac, 'mac')
    const iv = bytesOf(fieldsOf(cipherparams)['iv'], 'iv')
    const derived = await deriveKey(password, kdf, fieldsOf(kdfparams))
    const found = macOf(derived, encrypted)
    if (found.length === expected.length && timingSafeEqual(found, expected)) {
      const decipher = createDecipheriv(cipher, derived.subarray(0, 16), iv).setAutoPadding(false)
      return Uint8Array.from(Buffer.concat([decipher.update(encrypted), decipher.final()]))
    }
  } catch (cause) {
    throw new KeyError('damaged', `${file} is a damaged keystore: ${getErrorMessage(cause)}`, { cause })
  }
  throw new KeyError('wrong-password', `the password does not open ${file}, or the file is damaged`)
}

/** Limits on what a keystore asks for, so that a damaged one cannot occupy the node for minutes. */
const LIMITS = { dklen: 64, n: 2 ** 20, r: 64, p: 64, c: 10_000_000 } as const
const SCRYPT_WORK_LIMIT = 2 ** 24
const SCRYPT_MEMORY_LIMIT = 512 * 1024 ** 2

/** At least 32 bytes: the first half encrypts, the second authenticates. */
async function deriveKey(password: SecretValue<string>, kdf: unknown, parameters: JsonObject): Promise<Buffer> {
  const numberOf = (name: keyof typeof LIMITS, least = 1): number => {
    const value = parameters[name]
    if (Number.isSafeInteger(value) && Number(value) >= least && Number(value) <= LIMITS[name]) return Number(value)
    throw new Error(`${name} must be a whole number from ${least} to ${LIMITS[name]}`)
  }
  const salt = bytesOf(parameters['salt'], 'salt')
  const dklen = numberOf('dklen', 32)
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const done = (error: Error | null, key: Buffer): void => (error === null ? resolve(key) : reject(error))
  if (kdf === 'scrypt') {
    const [N, r, p] = [numberOf('n', 2), numberOf('r'), numberOf('p')]
    if (N * r * p > SCRYPT_WORK_LIMIT) throw new Error('deriving its key would take too long')
    scrypt(password.reveal(), salt, dklen, { N, r, p, maxmem: SCRYPT_MEMORY_LIMIT }, done)
  } else if (kdf === 'pbkdf2' && parameters['prf'] === 'hmac-sha256') {
    pbkdf2(password.reveal(), salt, numberOf('c'), dklen, 'sha256', done)
  } else throw new Error('its key is derived neither with scrypt nor with pbkdf2 and hmac-sha256')
  return promise
}

function macOf(derived: Buffer, ciphertext: Buffer): Buffer {
  return Buffer.from(keccak256(Buffer.concat([derived.subarray(16, 32), ciphertext])))
}

/** Its fields, with names and texts in lower case: some wallets write `Crypto` or `AES-128-CTR`. */
function fieldsOf(value: unknown): JsonObject {
  const entries = isObject(value) ? Object.entries(value) : []
  return Object.fromEntries(
    entries.map(([name, field]) => [name.toLowerCase(), typeof field === 'string' ? field.toLowerCase() : field]),
  )
}

function bytesOf(value: unknown, name: string): Buffer {
  const [, hex] = typeof value === 'string' ? (/^(?:0x)?((?:[0-9a-f]{2})+)$/i.exec(value) ?? []) : []
  if (hex === undefined) throw new Error(`${name} must be hexadecimal bytes`)
  return Buffer.from(hex, 'hex')
}
