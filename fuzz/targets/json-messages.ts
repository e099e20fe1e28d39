// What the targets for the two agreements' messages have in common.

import assert from 'node:assert/strict'
import { isInvalidData } from '../../src/lib/errors.ts'
import type { Address } from '../../src/protocol/address.ts'
import { type Hex, fromHex } from '../../src/protocol/hex.ts'
import { recoverSigner } from '../../src/protocol/signature.ts'
import type { Signature } from '../../src/protocol/statement.ts'
import { type TestSigner, testCurve } from '../../test/helpers/protocol/statements.ts'
import { assertRule } from '../target.ts'

const INVALID_UTF8_CODE = 'ERR_ENCODING_INVALID_ENCODED_DATA'

/**
 * These decoders throw to reject a message. Returns undefined in that case.
 *
 * @throws an error that no check has thrown on purpose, such as one for reading a field of null
 */
export async function catchRejection<Message>(decoding: Promise<Message>): Promise<Message | undefined> {
  try {
    return await decoding
  } catch (error) {
    // `unwrap` throws a plain Error.
    const isPlainError = error instanceof Error && error.constructor === Error
    const isInvalidUtf8 = error instanceof TypeError && 'code' in error && error.code === INVALID_UTF8_CODE
    if (isPlainError || isInvalidUtf8 || isInvalidData(error)) return undefined
    throw error
  }
}

export function assertRoundTrip<Message>(decodedAgain: Message, message: Message): void {
  assert.deepEqual(
    replaceNegativeZeros(decodedAgain),
    replaceNegativeZeros(message),
    'violated rule: the message survives a round trip',
  )
}

/** A message can contain -0, which is encoded as 0, and has the same hash and meaning. */
function replaceNegativeZeros(value: unknown): unknown {
  if (value === 0) return 0
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(replaceNegativeZeros)
  if (value instanceof Map) return new Map(Array.from(value, ([key, field]) => [key, replaceNegativeZeros(field)]))
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, replaceNegativeZeros(field)]))
}

export function assertSigned(digest: Hex, signatures: Iterable<readonly [Address, Signature]>): void {
  for (const [signer, signature] of signatures) {
    const recovered = recoverSigner(testCurve, { id: digest, signature })
    assertRule('signer' in recovered && recovered.signer === signer, 'every accepted signature is valid')
  }
}

/** Returns the names of the lists that aren't empty, so that the summary shows which parts of the decoder were reached. */
export function describeLists(lists: Readonly<Record<string, readonly unknown[]>>): string {
  const names = Object.keys(lists).filter((name) => lists[name]?.length !== 0)
  return names.length === 0 ? 'empty' : names.join('+')
}

export function sign({ privateKey }: TestSigner, digest: Hex): Signature {
  return testCurve.sign(fromHex(digest), privateKey.reveal())
}
