import { isDeepStrictEqual } from 'node:util'
import { Engine } from '../src/core/consensus/engine.ts'
import { MAX_STATEMENTS_PER_SLOT } from '../src/core/consensus/statement-pool.ts'
import { Inbox } from '../src/core/gossip/inbox.ts'
import type { PeerScores } from '../src/core/gossip/peer-scores.ts'
import { type MessageRules, createPriceValidator } from '../src/core/gossip/price-validator.ts'
import { SignatureVerifier } from '../src/core/gossip/signature-verifier.ts'
import { WIRE_VERSION, readMessageVersion } from '../src/core/gossip/header.ts'
import {
  PriceMessage,
  type WireAttestation,
  type WireMessage,
  priceToBytes,
  parseWireAttestation,
  toWireAttestation,
} from '../src/core/gossip/price-message.ts'
import { isErr } from '../src/lib/result.ts'
import { createSignerSet } from '../src/protocol/signer-set.ts'
import { type Attestation, getRoundAt } from '../src/protocol/statement.ts'
import { RULES, engineRulesOf } from '../test/helpers/core/test-engine.ts'
import { UNRECOVERABLE, createKeyedHashCurve } from '../test/helpers/keys/keyed-hash-curve.ts'
import { ManualClock } from '../test/helpers/manual-clock.ts'
import { silentTopic } from '../test/helpers/core/silent-topic.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  attestBy,
  price,
  statement,
  testSigners,
} from '../test/helpers/protocol/statements.ts'
import { decodeBothWays, withGroup, readOrRefuse } from './encodings.ts'
import { type Target, rule } from './target.ts'

const NETWORK = statement().network
const SIGNERS = testSigners(9)
/** All except the last one. */
const ALLOWED = SIGNERS.slice(0, 8)
const PAIRS = ['ETH-USD', 'BTC-USD']
/** The current round, and the previous one, whose statements are still collected. */
const ROUNDS = 2

const PRICE_RULES: MessageRules = {
  network: NETWORK,
  intervalMs: INTERVAL_MS,
  maximumSigners: RULES.maximumSigners,
  at: () => ({ pairs: PAIRS, source: statement().source }),
  signers: createSignerSet(ALLOWED.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))),
}

const curve = createKeyedHashCurve()
const sign = attestBy(curve)

/** Signed statements; no others may ever be held. */
const signed: readonly Attestation[] = SIGNERS.flatMap((proposer, index) => {
  const others = SIGNERS.filter((other) => other !== proposer)
  const make = (overrides: Partial<Attestation['statement']>, cosigners: number): Attestation =>
    sign(statement({ proposer: proposer.address, ...overrides }), proposer, ...others.slice(0, cosigners))
  const before = OBSERVED_AT - INTERVAL_MS / 2
  return [
    make({}, 0),
    make({ pair: 'BTC-USD', price: price('98000.01') }, 2),
    make({ observedAt: OBSERVED_AT + 5_000 + index }, 3),
    make({ observedAt: OBSERVED_AT + 6_000 + index, price: price('999999999999999999') }, 1),
    make({ observedAt: before, round: getRoundAt(before, INTERVAL_MS) }, index),
    make({ pair: 'LTC-USD' }, 0),
    make({ source: 'kraken', price: price('0.000000000000000001') }, 0),
  ]
})

/** Statements with a single fault that random changes are unlikely to produce. */
const nearlySigned: readonly WireAttestation[] = signed.slice(2, 3).flatMap((one) => {
  const wire = toWireAttestation(one)
  const [first = new Uint8Array(), second = new Uint8Array(), ...rest] = wire.signatures
  const observedAt = 2 ** 53
  return [
    { ...wire, observedAt: BigInt(observedAt) + 1n, round: BigInt(getRoundAt(observedAt, INTERVAL_MS)) },
    { ...wire, signatures: [second, first, ...rest] },
    { ...wire, signatures: [second, ...rest] },
    { ...wire, signatures: [first, UNRECOVERABLE, ...rest] },
    { ...wire, signatures: [first.with(64, 0), ...rest] },
    { ...wire, signatures: [first.map((byte, index) => (index === 32 ? 0xf0 : byte))] },
    { ...wire, signatures: [first.map((byte, index) => (index < 32 ? 0 : byte))] },
  ]
})

/** Price messages, processed by the complete inbox: decoding, validation, and an engine. */
export const priceMessage: Target = {
  name: 'price-message',
  about: 'messages of prices: decoding, format, and validation by the complete inbox',
  form: 'protobuf',
  seeds: () => [
    ...signed.map((one) => message([one])),
    message(signed),
    message(signed.slice(0, 12)),
    message(signed.slice(5, 9), { attempt: 3 }),
    message(signed.slice(0, 1), { version: 2 }),
    message(signed.slice(0, 1), { network: 'another' }),
    message([]),
    withGroup(message(signed.slice(0, 2))),
    ...nearlySigned.map((one) => message([one])),
  ],
  open() {
    const receive = openInbox()
    return (input) => {
      const decoded = decodeBothWays(input, PriceMessage)
      const version = readOrRefuse(() => readMessageVersion(input))
      if (decoded !== undefined) {
        rule(version === decoded.version, 'the version is the same when it is decoded separately')
        decoded.attestations.forEach(shapeIsKept)
      }
      return receive(input)
    }
  },
}

/** Checks that a well-formed attestation has the same content as the wire message. */
function shapeIsKept(wire: WireAttestation): void {
  const shaped = parseWireAttestation(wire, PRICE_RULES)
  if (isErr(shaped)) return
  const { price: units, round, observedAt, pair, source } = shaped.statement
  rule(isDeepStrictEqual(priceToBytes(units), wire.price), 'a price has one encoding')
  rule(BigInt(round) === wire.round && BigInt(observedAt) === wire.observedAt, 'rounds and times are read exactly')
  rule(pair === wire.pair && source === wire.source, 'names are read as they are')
  rule(shaped.signatures.length === wire.signatures.length, 'no signature is lost')
}

function openInbox(): (input: Uint8Array) => Promise<string> {
  const engine = new Engine(engineRulesOf())
  const clock = new ManualClock({ wallMs: OBSERVED_AT + 10_000 })
  const ids = new Set(signed.map(({ id }) => id))
  let fault: unknown
  const logger = {
    debug() {},
    info() {},
    warn() {},
    error(_: string, facts: { readonly error?: unknown } = {}) {
      fault = facts.error
    },
    child: () => logger,
  }
  const validator = createPriceValidator(
    {
      pool: engine.pool,
      verifier: new SignatureVerifier({ curve, yieldToEventLoop: () => Promise.resolve() }),
      clock,
      getPeerSigners: () => [],
      deliver(attestations, { reemit }) {
        for (const attestation of attestations) {
          const { id, statement: what, signatures } = attestation
          rule(ids.has(id), 'only signed statements are accepted')
          const known = engine.pool.get(id)?.signatures.has(what.proposer) === true
          rule(known || signatures.has(what.proposer), 'only statements that their proposer signed are accepted')
          for (const signer of signatures.keys()) {
            rule(PRICE_RULES.signers.allows(signer, what.round), 'only signatures of allowed signers are accepted')
          }
          engine.handle({ kind: 'received', attestation, reemit }, clock.now())
        }
      },
    },
    PRICE_RULES,
  )
  const inbox = new Inbox(
    { scores: withoutLimits(), incompatiblePeers: { recordValidation() {} }, clock, counters: { add() {} }, logger },
    { topic: silentTopic, label: 'prices', validator },
  )
  return async (input) => {
    const result = await inbox.receive(input, 'peer')
    if (fault !== undefined) throw fault
    const held = Object.values(engine.pool.countByPhase()).reduce((sum, count) => sum + count, 0)
    const places = ALLOWED.length * PAIRS.length * MAX_STATEMENTS_PER_SLOT * ROUNDS
    rule(held <= places, 'the number of held statements is limited')
    return result.kind === 'accept' ? 'accept' : `${result.kind} ${result.code}`
  }
}

/** Never bans a peer, so that every message is validated. */
function withoutLimits(): PeerScores {
  const scores: Pick<PeerScores, 'admitsMessage' | 'penalize' | 'getQueueKey' | 'createSender' | 'isBanned'> = {
    admitsMessage: () => true,
    penalize() {},
    getQueueKey: (peerId) => peerId,
    createSender: (peerId) => ({ peerId, budget: undefined, recordWastedSignature() {} }),
    isBanned: () => false,
  }
  return scores as PeerScores
}

function message(
  attestations: readonly (Attestation | WireAttestation)[],
  overrides: Partial<WireMessage> = {},
): Uint8Array {
  return PriceMessage.encode({
    version: WIRE_VERSION,
    network: NETWORK,
    attempt: 0,
    attestations: attestations.map((one) => ('id' in one ? toWireAttestation(one) : one)),
    ...overrides,
  })
}
