import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { Engine } from '../../../src/core/consensus/engine.ts'
import { Inbox } from '../../../src/core/gossip/inbox.ts'
import { createPriceValidator, type PriceValidatorComponents } from '../../../src/core/gossip/price-validator.ts'
import { SignatureVerifier } from '../../../src/core/gossip/signature-verifier.ts'
import type { Topic } from '../../../src/core/gossip/topics.ts'
import type { TrafficLimits } from '../../../src/core/gossip/traffic-limits.ts'
import type { ValidationResult } from '../../../src/core/gossip/validation-result.ts'
import { WIRE_VERSION } from '../../../src/core/gossip/header.ts'
import {
  PriceMessage,
  type WireAttestation,
  type WireMessage,
  toWireAttestation,
} from '../../../src/core/gossip/price-message.ts'
import { ANYONE, type SignerSet, createSignerSet } from '../../../src/protocol/signer-set.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { type FixedSettings, ENGINE_SETTINGS, createEngineSettings } from './test-engine.ts'
import { type KeyedHashCurve, createKeyedHashCurve } from './keys/keyed-hash-curve.ts'
import type { ManualClock } from '../manual-clock.ts'
import type { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { type TestScores, createTestScores } from './test-scores.ts'
import { silentTopic } from './silent-topic.ts'
import { statement, testSigners } from '../protocol/statements.ts'

export interface Delivery {
  readonly attestations: readonly Attestation[]
  readonly reemit: boolean
}

export interface TestInbox extends TestScores {
  readonly inbox: {
    /** @param from - defaults to a signer's peer */
    receive(data: Uint8Array, from?: string): Promise<ValidationResult>
    readonly receiveUrgent: Inbox['receiveUrgent']
  }
  /** Opens another inbox with the same validator. */
  openInbox(topic: Topic): Inbox
  readonly engine: Engine
  readonly clock: ManualClock
  readonly curve: KeyedHashCurve
  readonly counters: RecordingCounters
  readonly logger: RecordingLogger
  readonly deliveries: Delivery[]
  /** Sends a message of these attestations through the inbox. */
  receive(...attestations: readonly (Attestation | WireAttestation)[]): Promise<ValidationResult>
}

/** The first eight test signers are allowed. */
export const ALLOWED = testSigners(8)
/** A signer that is not allowed. */
export const [UNLISTED_SIGNER] = testSigners(9).slice(8) as [(typeof ALLOWED)[number]]
/** A peer whose id a signer has published. */
export const SIGNER_PEER = 'neighbour'

export interface InboxOptions {
  readonly settings?: Partial<FixedSettings>
  readonly limits?: Partial<TrafficLimits>
  /** Whether the network is open to all signers. */
  readonly open?: boolean
  /** Replaces {@link ALLOWED}. */
  readonly signers?: SignerSet
}

/** A price inbox that delivers to an engine, with fast fake signatures. */
export function createTestInbox(
  components: Partial<PriceValidatorComponents> & { readonly yieldToEventLoop?: () => Promise<void> } = {},
  { settings = {}, limits = {}, open = false, signers }: InboxOptions = {},
): TestInbox {
  const { yieldToEventLoop = () => Promise.resolve(), ...overrides } = components
  const work = createTestScores({}, limits)
  const { scores, clock, counters, logger } = work
  work.signerPeers.add(SIGNER_PEER)
  const curve = createKeyedHashCurve()
  const engine = new Engine(createEngineSettings(settings))
  const deliveries: Delivery[] = []
  const allowed = ALLOWED.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const validator = createPriceValidator(
    {
      pool: engine.pool,
      verifier: new SignatureVerifier({ curve, yieldToEventLoop }),
      getPeerSigners: () => [],
      clock,
      deliver(attestations, { reemit }) {
        deliveries.push({ attestations, reemit })
        for (const attestation of attestations) engine.handle({ kind: 'received', attestation, reemit }, clock.now())
      },
      ...overrides,
    },
    {
      network: statement().network,
      intervalMs: ENGINE_SETTINGS.intervalMs,
      maximumSigners: settings.maximumSigners ?? ENGINE_SETTINGS.maximumSigners,
      at: () => ({ pairs: ['ETH-USD', 'BTC-USD'], source: statement().source }),
      signers: signers ?? (open ? ANYONE : createSignerSet(allowed)),
    },
  )
  const openInbox = (topic: Topic): Inbox =>
    new Inbox(
      { scores, incompatiblePeers: { recordValidation: () => undefined }, clock, counters, logger, yieldToEventLoop },
      { topic, label: 'prices', validator },
    )
  const behind = openInbox(silentTopic)
  const inbox: TestInbox['inbox'] = {
    receive: (data, from = SIGNER_PEER) => behind.receive(data, from),
    receiveUrgent: (data, from) => behind.receiveUrgent(data, from),
  }
  const receive: TestInbox['receive'] = (...attestations) => inbox.receive(encodeMessage(attestations))
  return { ...work, openInbox, inbox, engine, curve, deliveries, receive }
}

/** Encodes attestations as a gossip message. */
export function encodeMessage(
  attestations: readonly (Attestation | WireAttestation)[],
  overrides: Partial<WireMessage> = {},
): Uint8Array {
  return PriceMessage.encode({
    version: WIRE_VERSION,
    network: statement().network,
    attempt: 0,
    attestations: attestations.map((one) => ('id' in one ? toWireAttestation(one) : one)),
    ...overrides,
  })
}

const UNKNOWN_FIELD_NUMBER = 1_000

/** Appends a field that decoders skip. */
export function pad(data: Uint8Array, bytes: number): Uint8Array {
  const writer = new BinaryWriter().raw(data).tag(UNKNOWN_FIELD_NUMBER, WireType.LengthDelimited)
  return writer.bytes(new Uint8Array(bytes)).finish()
}
