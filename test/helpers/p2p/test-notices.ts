import { Inbox } from '../../../src/core/gossip/inbox.ts'
import { NodeDirectory } from '../../../src/p2p/notices/node-directory.ts'
import { createRefusalValidator } from '../../../src/p2p/notices/refusal-validator.ts'
import { SignatureVerifier } from '../../../src/core/gossip/signature-verifier.ts'
import { StatusReceiver } from '../../../src/p2p/notices/status-receiver.ts'
import type { ValidationResult } from '../../../src/core/gossip/validation-result.ts'
import { fromHex } from '../../../src/protocol/hex.ts'
import { toStatusSettings, createFixedSettings } from '../../../src/protocol/network.ts'
import type { Refusal, SignedRefusal } from '../../../src/protocol/refusal.ts'
import { createSignerSet } from '../../../src/protocol/signer-set.ts'
import type { NodeStatus, SignedStatus } from '../../../src/protocol/status.ts'
import { ENGINE_SETTINGS, attestFake } from '../core/test-engine.ts'
import { ALLOWED, type TestInbox, SIGNER_PEER, createTestInbox } from '../core/test-inbox.ts'
import { createKeyedHashCurve } from '../core/keys/keyed-hash-curve.ts'
import { FIRST_REPORT, createNoticeSigner } from './signed-notices.ts'
import { silentTopic } from '../core/silent-topic.ts'
import { OBSERVED_AT, type TestSigner, alice, statement, testSigner } from '../protocol/statements.ts'
import { NO_CLOCK_REQUESTS } from '../no-guards.ts'

const curve = createKeyedHashCurve()

/** The refused statement of these tests. */
export const REFUSED = attestFake(statement(), alice)

const RECORD = {
  ...ENGINE_SETTINGS,
  network: statement().network,
  pairs: ['ETH-USD', 'BTC-USD'],
  source: 'coinbase',
  maxDeviation: 10_000_000n,
  signers: createSignerSet(ALLOWED.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))),
}
/** The settings of the node under test, and as statuses carry them. */
export const LOCAL_SETTINGS = createFixedSettings(RECORD)
export const SETTINGS = toStatusSettings(RECORD)

export const SELF_INSTANCE = `0x${'5e'.repeat(16)}` as const

export function createStatus(overrides: Partial<NodeStatus> = {}): NodeStatus {
  return {
    peerId: '12D3KooWExample',
    instance: `0x${'11'.repeat(16)}`,
    sequence: OBSERVED_AT,
    sentAt: OBSERVED_AT,
    agent: 'gossip-price/0.1.0',
    constants: SETTINGS,
    report: FIRST_REPORT,
    ...overrides,
  }
}

export function signStatus(signer: TestSigner, overrides: Partial<NodeStatus> = {}): SignedStatus {
  return createNoticeSigner(signer, curve).signStatus(createStatus(overrides))
}

export function signRefusal(signer: TestSigner, overrides: Partial<Refusal> = {}): SignedRefusal {
  return createNoticeSigner(signer, curve).signRefusal({
    network: statement().network,
    statement: REFUSED.id,
    reason: 'feed-down',
    ownPrice: undefined,
    signedInstead: undefined,
    refusedAt: OBSERVED_AT,
    ...overrides,
  })
}

/** Creates a different signature for the same refusal. */
export function signRefusalAgain(signer: TestSigner): SignedRefusal {
  const again = { ...curve, sign: curve.signAgain.bind(curve) }
  return createNoticeSigner(signer, again).signRefusal(signRefusal(signer).refusal)
}

export interface TestNotices extends TestInbox {
  readonly directory: NodeDirectory
  /** Statuses that were new. */
  readonly acceptedStatuses: SignedStatus[]
  /** Statuses that were used as clock samples. */
  readonly clocks: Omit<SignedStatus, 'signature'>[]
  readonly refused: SignedRefusal[]
  receiveStatus(data: Uint8Array, from?: string): Promise<ValidationResult>
  receiveRefusals(data: Uint8Array, from?: string): Promise<ValidationResult>
}

/** The inboxes of statuses, refusals and prices. */
export function createTestNotices(): TestNotices {
  const work = createTestInbox()
  const { engine, scores, clock, counters, logger } = work
  const acceptedStatuses: SignedStatus[] = []
  const clocks: Omit<SignedStatus, 'signature'>[] = []
  const refused: SignedRefusal[] = []
  const directory = new NodeDirectory({ clock }, { open: false })
  const verifier = new SignatureVerifier({
    curve: work.curve,
    yieldToEventLoop: () => Promise.resolve(),
  })
  const settings = {
    network: statement().network,
    intervalMs: ENGINE_SETTINGS.intervalMs,
    signers: createSignerSet(ALLOWED.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))),
  }
  const components = { scores, incompatiblePeers: { recordValidation: () => undefined }, clock, counters, logger }
  const receiver = new StatusReceiver({
    ...NO_CLOCK_REQUESTS,
    clock,
    counters,
    logger,
    directory,
    verifier,
    settings: LOCAL_SETTINGS,
    own: { signer: testSigner(99).address, instance: SELF_INSTANCE, onSharedKey: () => undefined },
  })
  receiver.events.subscribe(({ signed }) => acceptedStatuses.push(signed))
  receiver.clockMonitor.update = (signed) => void clocks.push(signed)
  const statuses = new Inbox(components, { topic: silentTopic, label: 'status', validator: receiver })
  const refusals = new Inbox(components, {
    topic: silentTopic,
    label: 'refusals',
    validator: createRefusalValidator(
      {
        pool: engine.pool,
        verifier,
        clock,
        deliver(signed) {
          refused.push(...signed)
          for (const refusal of signed) engine.handle({ kind: 'refused', refusal }, clock.now())
        },
      },
      settings,
    ),
  })
  return {
    ...work,
    directory,
    acceptedStatuses,
    clocks,
    refused,
    receiveStatus: (data, from = SIGNER_PEER) => statuses.receive(data, from),
    receiveRefusals: (data, from = SIGNER_PEER) => refusals.receive(data, from),
  }
}

/** 32 bytes that are not the id of a statement. */
export const NO_ID = fromHex(`0x${'77'.repeat(32)}`)
