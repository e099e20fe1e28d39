import { keccak_256 } from '@noble/hashes/sha3.js'
import { getSecp256k1 } from '../../../src/core/keys/load-secp256k1.ts'
import { SecretValue } from '../../../src/lib/secrets/secret-value.ts'
import type { Address } from '../../../src/protocol/address.ts'
import { fromHex } from '../../../src/protocol/hex.ts'
import { type Price, isPriceParseError, parsePrice } from '../../../src/protocol/price.ts'
import type { Secp256k1 } from '../../../src/protocol/signature.ts'
import { type Attestation, type PriceStatement, type Round, getRoundAt } from '../../../src/protocol/statement.ts'
import { computeStatementId } from '../../../src/protocol/typed-data.ts'

/** The default interval, 10 minutes. */
export const INTERVAL_MS = 600_000
/** The time of the default {@link statement}: the start of a round, and the initial time of a ManualClock. */
export const OBSERVED_AT = Date.UTC(2025, 0, 1)

/** The native implementation if it is available, because it is faster. Both create the same signatures. */
export const { curve: testCurve } = getSecp256k1()

export interface TestSigner {
  readonly address: Address
  readonly privateKey: SecretValue<Uint8Array>
}

const known = new Map<number, TestSigner>()

/** The test signer with this number, from 1. Its key is the hash of a fixed text, as in test/vectors. */
export function testSigner(number: number): TestSigner {
  const before = known.get(number)
  if (before !== undefined) return before
  const privateKey = keccak_256(Buffer.from(`gossip-price test key ${number}`))
  const address = testCurve.getAddress(privateKey)
  if (address === undefined) throw new RangeError(`no key ${number}`)
  const signer = { address, privateKey: new SecretValue(privateKey) }
  known.set(number, signer)
  return signer
}

/** The first `count` test signers. */
export function testSigners(count: number): TestSigner[] {
  return Array.from({ length: count }, (_, index) => testSigner(index + 1))
}

/** The default proposer of a {@link statement}, and three co-signers. */
export const alice = testSigner(1)
export const bob = testSigner(2)
export const carol = testSigner(3)
export const dave = testSigner(4)

/** Parses a decimal price. */
export function price(text: string): Price {
  const parsed = parsePrice(text)
  if (isPriceParseError(parsed)) throw new RangeError(`${text}: ${parsed}`)
  return parsed
}

/** A valid statement of alice. Its round is computed from the time by default. */
export function statement(overrides: Partial<PriceStatement> = {}): PriceStatement {
  const observedAt = overrides.observedAt ?? OBSERVED_AT
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    price: price('3021.455'),
    round: getRoundAt(observedAt, INTERVAL_MS),
    observedAt,
    source: 'coinbase',
    proposer: alice.address,
    ...overrides,
  }
}

export function round(number: number): Round {
  return number as Round
}

export const digest = computeStatementId

export type Attest = (signed: PriceStatement, ...signers: readonly TestSigner[]) => Attestation

/** Returns a function that creates attestations with signatures of `curve`. */
export function attestBy(curve: Pick<Secp256k1, 'sign'>): Attest {
  return (signed, ...signers) => {
    const id = digest(signed)
    const signatures = signers.map(
      ({ address, privateKey }) => [address, curve.sign(fromHex(id), privateKey.reveal())] as const,
    )
    return { id, statement: signed, signatures: new Map(signatures) }
  }
}

/** An attestation with real signatures. */
export const attest = attestBy(testCurve)
