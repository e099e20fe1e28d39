import type { Address } from '../../../src/protocol/address.ts'
import { type Hex, fromHex, toHex } from '../../../src/protocol/hex.ts'
import { DEVIATION_SCALE, OPEN_SIGNERS_HASH } from '../../../src/protocol/network.ts'
import { PRICE_LIMIT, type Price } from '../../../src/protocol/price.ts'
import { REFUSAL_REASONS, type Refusal, type SignedRefusal } from '../../../src/protocol/refusal.ts'
import type { Secp256k1 } from '../../../src/protocol/signature.ts'
import type { Signature, StatementId } from '../../../src/protocol/statement.ts'
import type { StatusSettings, NodeReport, NodeStatus, SignedStatus } from '../../../src/protocol/status.ts'
import { getRefusalDataToSign, getStatusDataToSign } from '../../../src/protocol/typed-data.ts'
import * as fc from '../fast-check.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  digest,
  price,
  statement,
  testCurve,
} from '../protocol/statements.ts'

/** Creates a synchronous signer of statuses and refusals, with the key of a test signer. */
export function createNoticeSigner(key: TestSigner, curve: Pick<Secp256k1, 'sign'> = testCurve) {
  const sign = (hash: Hex): Signature => curve.sign(fromHex(hash), key.privateKey.reveal())
  return {
    signStatus: (signed: NodeStatus): SignedStatus => {
      return { status: signed, signer: key.address, signature: sign(getStatusDataToSign(signed).digest) }
    },
    signRefusal: (signed: Refusal): SignedRefusal => {
      return { refusal: signed, signer: key.address, signature: sign(getRefusalDataToSign(signed).digest) }
    },
  }
}

/** The settings of the network of the test statements. */
export function createAgreedSettings(overrides: Partial<StatusSettings> = {}): StatusSettings {
  return {
    network: statement().network,
    pairs: ['BTC-USD', 'ETH-USD'],
    source: 'coinbase',
    intervalMs: INTERVAL_MS,
    quietPeriodMs: 30_000,
    minimumSigners: 3,
    maximumSigners: 16,
    maxDeviation: DEVIATION_SCALE / 100n,
    signerCount: 4,
    signersHash: `0x${'5a'.repeat(32)}`,
    ...overrides,
  }
}

/** The report of a node that has just started. */
export const FIRST_REPORT: NodeReport = {
  uptimeMs: 0,
  peers: [],
  clockOffsetMs: undefined,
  received: [],
  outbox: 0,
  lastCommittedAtMs: undefined,
  historyRoot: undefined,
}

/** A valid report. */
export function report(overrides: Partial<NodeReport> = {}): NodeReport {
  return {
    uptimeMs: 86_400_000,
    peers: ['12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo', 'QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N'],
    clockOffsetMs: -12,
    received: [
      { signer: '0x00000000000000000000000000000000000000aa' as Address, statements: 144, signatures: 432 },
      { signer: '0x00000000000000000000000000000000000000bb' as Address, statements: 0, signatures: 7 },
    ],
    outbox: 1,
    lastCommittedAtMs: OBSERVED_AT - INTERVAL_MS,
    historyRoot: `0x${'8e'.repeat(32)}`,
    ...overrides,
  }
}

/** A valid status. */
export function createStatus(overrides: Partial<NodeStatus> = {}): NodeStatus {
  return {
    peerId: '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp',
    instance: '0x000102030405060708090a0b0c0d0e0f',
    sequence: 7,
    sentAt: OBSERVED_AT,
    agent: 'gossip-price/0.1.0',
    constants: createAgreedSettings(),
    report: report(),
    ...overrides,
  }
}

/** A valid refusal of a test statement, because of its price. */
export function createRefusal(overrides: Partial<Refusal> = {}): Refusal {
  return {
    network: statement().network,
    statement: digest(statement()),
    reason: 'deviation',
    ownPrice: price('2900.5'),
    signedInstead: undefined,
    refusedAt: OBSERVED_AT + 1_000,
    ...overrides,
  }
}

const name = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/)
const pair = fc.stringMatching(/^[A-Z0-9]{1,16}-[A-Z0-9]{1,16}$/)
const arbitraryHex = (bytes: number): fc.Arbitrary<Hex> =>
  fc.uint8Array({ minLength: bytes, maxLength: bytes }).map((value) => toHex(value))
const anyId = arbitraryHex(32) as fc.Arbitrary<StatementId>
const anyPrice = fc.bigInt({ min: 1n, max: PRICE_LIMIT - 1n }) as fc.Arbitrary<Price>

/** Arbitrary settings, including some that no configuration allows. */
export const anyStatusSettings: fc.Arbitrary<StatusSettings> = fc
  .tuple(fc.constantFrom(0, 1, 2, 65_535), fc.integer({ min: 1, max: 64 }))
  .chain(([signerCount, minimumSigners]) =>
    fc.record(
      {
        network: name,
        pairs: fc.uniqueArray(pair, { minLength: 1, maxLength: 64 }).map((pairs) => pairs.toSorted()),
        source: name,
        intervalMs: fc.maxSafeNat().filter((value) => value > 0),
        quietPeriodMs: fc.maxSafeNat().filter((value) => value > 0),
        minimumSigners: fc.constant(minimumSigners),
        maximumSigners: fc.integer({ min: minimumSigners, max: 64 }),
        maxDeviation: fc.bigInt({ min: 0n, max: DEVIATION_SCALE }),
        signerCount: fc.constant(signerCount),
        signersHash: signerCount === 0 ? fc.constant(OPEN_SIGNERS_HASH) : arbitraryHex(32),
      },
      { noNullPrototype: true },
    ),
  )

const anyCount = fc.maxSafeNat()

export const anyReport: fc.Arbitrary<NodeReport> = fc.record(
  {
    uptimeMs: anyCount,
    peers: fc.uniqueArray(fc.stringMatching(/^[A-Za-z0-9]{1,64}$/), { maxLength: 32 }).map((peers) => peers.toSorted()),
    clockOffsetMs: fc.option(fc.maxSafeInteger(), { nil: undefined }),
    received: fc
      .uniqueArray(
        fc
          .record(
            { signer: arbitraryHex(20) as fc.Arbitrary<Address>, statements: anyCount, signatures: anyCount },
            { noNullPrototype: true },
          )
          .filter(({ statements, signatures }) => statements + signatures > 0),
        { maxLength: 32, selector: ({ signer }) => signer },
      )
      .map((received) => received.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))),
    outbox: anyCount,
    lastCommittedAtMs: fc.option(
      anyCount.filter((value) => value > 0),
      { nil: undefined },
    ),
    historyRoot: fc.option(
      arbitraryHex(32).filter((root) => /[1-9a-f]/.test(root.slice(2))),
      { nil: undefined },
    ),
  },
  { noNullPrototype: true },
)

export const anyStatus: fc.Arbitrary<NodeStatus> = fc.record(
  {
    peerId: fc.stringMatching(/^[A-Za-z0-9]{1,128}$/),
    instance: arbitraryHex(16),
    sequence: fc.maxSafeNat(),
    sentAt: fc.maxSafeNat(),
    agent: fc.stringMatching(/^[ -~]{1,64}$/),
    constants: anyStatusSettings,
    report: anyReport,
  },
  { noNullPrototype: true },
)

export const anyRefusal: fc.Arbitrary<Refusal> = fc.constantFrom(...REFUSAL_REASONS).chain((reason) =>
  fc.record(
    {
      network: name,
      statement: anyId,
      reason: fc.constant(reason),
      ownPrice: reason === 'deviation' ? anyPrice : fc.constant(undefined),
      signedInstead: reason === 'slot-signed' ? anyId : fc.constant(undefined),
      refusedAt: fc.maxSafeNat(),
    },
    { noNullPrototype: true },
  ),
)
