import { CoSigner } from '../../../src/core/consensus/co-signer.ts'
import { BATCH_PAUSE_MS } from '../../../src/core/consensus/statement-batcher.ts'
import type { LocalObservations } from '../../../src/core/consensus/price-check.ts'
import { Engine } from '../../../src/core/consensus/engine.ts'
import type { Equivocation } from '../../../src/core/consensus/equivocation.ts'
import { PendingRows } from '../../../src/core/consensus/pending-rows.ts'
import type { PriceRow, WriteOutcome } from '../../../src/core/consensus/price-rows.ts'
import { NoticeSigner } from '../../../src/core/consensus/notice-signer.ts'
import { Signer } from '../../../src/core/consensus/signer.ts'
import { createLocalSigner } from '../../../src/core/keys/typed-data-signer.ts'
import { createEngineSettings } from '../../../src/core/consensus/statement-state.ts'
import { Emitter } from '../../../src/lib/emitter.ts'
import { EngineDriver } from '../../../src/core/engine-driver.ts'
import { RefusalPublisher } from '../../../src/p2p/notices/refusal-publisher.ts'
import { logStatements } from '../../../src/node/monitoring/logging/statement-log.ts'
import type { NodeActivity } from '../../../src/core/events.ts'
import { type NetworkSettings, createFixedSettings } from '../../../src/protocol/network.ts'
import type { Observation } from '../../../src/protocol/price.ts'
import type { SignedRefusal } from '../../../src/protocol/refusal.ts'
import { createConfiguredSigners } from '../../../src/protocol/signer-set.ts'
import type { Attestation, StatementId } from '../../../src/protocol/statement.ts'
import { createRowRules } from '../../../src/protocol/trust/round-rules.ts'
import { ALL_TIMES } from './select-waiting-rows.ts'
import { silentTopic } from './silent-topic.ts'
import { ENGINE_SETTINGS } from './test-engine.ts'
import { createKeyedHashCurve } from './keys/keyed-hash-curve.ts'
import { ManualClock } from '../manual-clock.ts'
import { PendingRowsInMemory } from './pending-rows-in-memory.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { SigningHistoryInMemory } from './signing-history-in-memory.ts'
import { type TestSigner, alice, attestBy, bob, carol, price, statement } from '../protocol/statements.ts'
import { NO_SIGNER_GUARDS, NO_RESTART_CHECK, NO_FINAL_ROUNDS } from '../no-guards.ts'

const curve = createKeyedHashCurve()
export const attest = attestBy(curve)

/** The settings of a network with these signers. */
export function createSettings(signers: readonly TestSigner[]): NetworkSettings {
  const entries = signers.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const { network, pair, source } = statement()
  return { ...ENGINE_SETTINGS, network, pairs: [pair], source, signers: createConfiguredSigners(entries) }
}

/** A node's local prices, which consist of nothing but the result of `getNearest`. */
export function createObservations(getNearest: LocalObservations['getNearest']): LocalObservations {
  return { getNearest, list: () => [], recheck: () => undefined }
}

export interface DriverOptions {
  readonly store?: PendingRowsInMemory
  /** @default alice */
  readonly localSigner?: TestSigner
  readonly clock?: ManualClock
  readonly logger?: RecordingLogger
  /** @default the price that was set with `setLocalPrice` */
  readonly near?: LocalObservations['getNearest']
  /** Replaces `near` and `setLocalPrice`. */
  readonly observations?: LocalObservations
  readonly finalRoundAtStartup?: number
  readonly onPublished?: (attestation: Attestation | undefined, attempt: number) => void
  readonly onRefused?: (refusal: SignedRefusal) => void
}

/** Creates a signer's driver, with test doubles that record its calls. */
export function createDriver(
  settings = createSettings([alice, bob, carol]),
  {
    store = new PendingRowsInMemory(),
    localSigner: signerKey = alice,
    clock = new ManualClock(),
    logger = new RecordingLogger(),
    near,
    observations,
    finalRoundAtStartup,
    onPublished,
    onRefused,
  }: DriverOptions = {},
) {
  const memory = new SigningHistoryInMemory()
  const engine = new Engine(createEngineSettings(createFixedSettings(settings)))
  const key = createLocalSigner(curve, signerKey)
  const signer = new Signer(
    { signingHistory: memory, clock, logger },
    { ...NO_SIGNER_GUARDS, key, intervalMs: settings.intervalMs },
  )
  const published: StatementId[] = []
  /** When missing proposals were requested, on the monotonic clock. */
  const requestTimesMs: number[] = []
  /** The number of stored signatures of each statement when it was sent or its row was written. */
  const onDisk: (number | undefined)[] = []
  const sent: (Attestation | undefined)[] = []
  const rows: PriceRow[] = []
  const withdrawnIds: StatementId[] = []
  /** Statements that the table is known to store. */
  const inTable = new Set<StatementId>()
  const refusals: SignedRefusal[] = []
  const evidence: Equivocation[] = []
  const disk: { refuses: Error | undefined } = { refuses: undefined }
  const clockWatch: { problem: string | undefined } = { problem: undefined }
  /** How many statements to expect from other signers in each round. */
  const expected = { statements: Number.POSITIVE_INFINITY }
  const counters = new RecordingCounters()
  const fixed = createFixedSettings(settings)
  const pendingRows = new PendingRows({ store, rowRules: createRowRules(fixed), clock, counters, logger })
  let localPrice = price('3021.455')
  const events = new Emitter<NodeActivity>(logger)
  const { pool } = engine
  const publish = (id: StatementId, attempt: number): void => {
    published.push(id)
    pendingRows.flush()
    const attestation = pool.get(id)?.toAttestation()
    sent.push(attestation)
    onDisk.push(store.countSignatures(id))
    onPublished?.(attestation, attempt)
  }
  const driver = new EngineDriver(
    {
      ...NO_FINAL_ROUNDS,
      engine,
      signer,
      finalRoundAtStartup,
      clockMonitor: { getProblem: () => clockWatch.problem },
      publisher: { announce: (id) => publish(id, 0), resend: publish },
      coSigner: new CoSigner(
        {
          ...NO_RESTART_CHECK,
          signer,
          observations:
            observations ??
            createObservations(near ?? (async (pair, { observedAtMs }) => ({ pair, price: localPrice, observedAtMs }))),
          clock,
          pool,
          requestMissingProposals: () => void requestTimesMs.push(clock.now().monoMs),
          getExpectedStatements: () => ({ signers: 1, pairs: expected.statements }),
          counters,
          logger,
        },
        fixed,
      ),
      refuser: Object.assign(
        new RefusalPublisher(
          {
            noticeSigner: new NoticeSigner(key),
            topic: silentTopic,
            pool,
            handle: (event) => driver.handle(event),
            clock,
            counters,
            logger,
          },
          settings,
        ),
        {
          publish(refusal: SignedRefusal) {
            refusals.push(refusal)
            onRefused?.(refusal)
          },
        },
      ),
      pendingRows,
      writer: {
        findRow: (id) => (inTable.has(id) ? 'committed' : undefined),
        withdraw: (id) => void withdrawnIds.push(id),
        enqueue: (row) => {
          rows.push(row)
          onDisk.push(store.countSignatures(row.attestation.id))
        },
      },
      evidence: {
        save: async (equivocation) => {
          if (disk.refuses !== undefined) throw disk.refuses
          evidence.push(equivocation)
        },
      },
      clock,
      counters,
      events,
      logger,
    },
    fixed,
  )
  logStatements({ events, signer, findReachProblem: () => undefined, settings: fixed, clock, counters, logger })
  /** Restores pending rows, as after a restart. */
  const restore = (): void => {
    for (const row of pendingRows.restore(ALL_TIMES).rows) driver.restoreRow(row)
  }
  /** Publishes again what was signed before a restart. */
  const republish = (): void => {
    for (const attestation of signer.loadUnfinished(fixed)) driver.handle({ kind: 'restored', attestation })
  }
  const setLocalPrice = (text: string): void => {
    localPrice = price(text)
  }
  const receive = async (attestation: Attestation): Promise<void> => {
    driver.handle({ kind: 'received', attestation, reemit: false })
    await clock.advance(BATCH_PAUSE_MS)
  }
  /** Sends the outcome of a write to the driver. */
  const settle = (id: StatementId, outcome: WriteOutcome): void => {
    for (const row of rows) if (row.attestation.id === id) driver.settle(row, outcome)
  }
  const recorded = { published, onDisk, sent, rows, withdrawnIds, inTable, refusals, evidence, requestTimesMs }
  return {
    driver,
    engine,
    events,
    memory,
    clock,
    logger,
    counters,
    store,
    pendingRows,
    disk,
    clockWatch,
    expected,
    setLocalPrice,
    receive,
    settle,
    restore,
    republish,
    ...recorded,
  }
}

export function observe(text: string, clock: ManualClock): Observation {
  return { pair: statement().pair, price: price(text), observedAtMs: clock.now().wallMs }
}
