import { writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CoSigner } from '../../../src/core/consensus/co-signer.ts'
import { Engine } from '../../../src/core/consensus/engine.ts'
import { type PendingRowStore } from '../../../src/core/consensus/pending-row-store.ts'
import { PendingRows } from '../../../src/core/consensus/pending-rows.ts'
import type { PriceTable, WriteOutcome } from '../../../src/core/consensus/price-rows.ts'
import { Signer } from '../../../src/core/consensus/signer.ts'
import { createLocalSigner } from '../../../src/core/keys/typed-data-signer.ts'
import { createEngineSettings } from '../../../src/core/consensus/statement-state.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { TableWriter } from '../../../src/core/write/table-writer.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { Emitter } from '../../../src/lib/emitter.ts'
import { EngineDriver } from '../../../src/core/engine-driver.ts'
import type { NodeActivity } from '../../../src/core/events.ts'
import { createFixedSettings } from '../../../src/protocol/network.ts'
import { type Attestation, type StatementId, getSlotKey } from '../../../src/protocol/statement.ts'
import { createRowRules } from '../../../src/protocol/trust/round-rules.ts'
import { ALL_TIMES } from '../core/select-waiting-rows.ts'
import { createKeyedHashCurve } from '../core/keys/keyed-hash-curve.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { alice, attestBy, bob, carol, dave, price, statement } from '../protocol/statements.ts'
import { createNetworkSettings } from '../core/traffic.ts'
import { NO_SIGNER_GUARDS, NO_RESTART_CHECK, NO_VERSION_CHECK, NO_FINAL_ROUNDS } from '../no-guards.ts'

// Run as a separate process by a test that kills it. This is alice's node with a real disk, and the test acts as its
// table. It prints the stored rows (`owes` at the start, `kept`, `left`), sent messages (`sent`) and writes (`write`),
// to which the test responds with `ID OUTCOME`. In runs 0 and up, it accepts and creates statements until it is killed.
// In run −1, it writes the remaining rows. Other signers' statements in `steadily` are the same in every run, and all
// other statements differ.
const NEW_PAIRS_A_RUN = 12
const OVERLAP = 6

const [, , directory = '', runText = '', startedText = '', runCountText = '', minLinesText = ''] = process.argv
const run = Number(runText)
const startedAtMs = Number(startedText)
const minLines = Number(minLinesText)
const STDOUT = 1
/** Writes synchronously, so that printed lines are not lost by a kill. Retries while the pipe is full. */
function print(line: string): void {
  let rest = Buffer.from(`${line}\n`)
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(STDOUT, rest))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
    }
  }
}

const curve = createKeyedHashCurve()
const attest = attestBy(curve)
const clock = systemClock
const logger = new RecordingLogger()
const counters = new RecordingCounters()
const pairs = Array.from({ length: Number(runCountText) * minLines }, (_, index) => `P${index}-USD`)
const settings = createFixedSettings(
  createNetworkSettings({ network: 'test-network', signers: 4, pairs, quietPeriodMs: 20, minimumSigners: 3 }),
)

const disk = new NodeDisk({ clock, logger }, { directory })
const memory = disk.openSigningHistory(alice.address, { isNew: true })
const store: PendingRowStore = {
  loadWaiting: (query) => disk.pendingRows.loadWaiting(query),
  countWaitingBefore: (untilMs) => disk.pendingRows.countWaitingBefore(untilMs),
  countRejected: () => disk.pendingRows.countRejected(),
  findLost: () => [],
  write(changes) {
    disk.pendingRows.write(changes)
    for (const { attestation } of changes.keep) print(`kept ${attestation.id}`)
    for (const { attestation } of changes.release) print(`left ${attestation.id}`)
  },
}
const pendingRows = new PendingRows({ store, rowRules: createRowRules(settings), clock, counters, logger })

const resolvers = new Map<StatementId, (outcome: WriteOutcome) => void>()
createInterface({ input: process.stdin }).on('line', (line) => {
  const [id = '', kind = ''] = line.split(' ')
  resolvers.get(id as StatementId)?.({ kind: kind as 'written' | 'present' })
})
const table: PriceTable = {
  async write(rows) {
    const outcomes = rows.map(({ attestation: { id, signatures } }) => {
      const { promise, resolve } = Promise.withResolvers<WriteOutcome>()
      resolvers.set(id, resolve)
      print(`write ${id} ${signatures.size}`)
      return promise.then((outcome) => [id, outcome] as const)
    })
    return new Map(await Promise.all(outcomes))
  },
  readContents: async () => ({
    committed: new Set(),
    disputed: new Set(),
    server: '0x00',
    removals: '',
    insertions: 0,
  }),
}
const writer = new TableWriter({
  ...NO_VERSION_CHECK,
  table,
  settings,
  clock,
  random: () => 0,
  counters,
  logger,
  onSettled: (row, outcome) => driver.settle(row, outcome),
  onFatal: (error) => {
    throw error
  },
})

const send = ({ id, statement: sent, signatures }: Attestation): void => {
  const slotKey = signatures.has(alice.address) ? getSlotKey(sent) : '-'
  print(`sent ${id} ${signatures.size} ${slotKey}`)
}
const engine = new Engine(createEngineSettings(settings))
const key = createLocalSigner(curve, alice)
const signer = new Signer(
  { signingHistory: memory, clock, logger },
  { ...NO_SIGNER_GUARDS, key, intervalMs: settings.intervalMs },
)
const { pool } = engine
const publish = (id: StatementId): void => {
  clock.after(0, () => {
    pendingRows.flush()
    const attestation = pool.get(id)?.toAttestation()
    if (attestation !== undefined) send(attestation)
  })
}
const driver = new EngineDriver(
  {
    ...NO_FINAL_ROUNDS,
    engine,
    signer,
    finalRoundAtStartup: undefined,
    clockMonitor: { getProblem: () => undefined },
    publisher: { announce: publish, resend: publish },
    coSigner: new CoSigner(
      {
        ...NO_RESTART_CHECK,
        signer,
        observations: {
          getNearest: async (pair, { observedAtMs }) => ({ pair, price: price(`${run + 2}`), observedAtMs }),
          list: () => [],
          recheck: () => undefined,
        },
        clock,
        pool,
        requestMissingProposals() {},
        getExpectedStatements: () => ({ signers: 1, pairs: Number.POSITIVE_INFINITY }),
        counters,
        logger,
      },
      settings,
    ),
    refuser: { refuse: () => Promise.resolve() },
    pendingRows,
    writer,
    evidence: { save: () => Promise.resolve() },
    clock,
    counters,
    events: new Emitter<NodeActivity>(logger),
    logger,
  },
  settings,
)

print(
  `owes ${disk.pendingRows
    .loadWaiting()
    .map(({ attestation }) => attestation.id)
    .join(' ')}`,
)
for (const row of pendingRows.restore(ALL_TIMES).rows) driver.restoreRow(row)
writer.start()
for (const attestation of signer.loadUnfinished(settings)) driver.handle({ kind: 'restored', attestation })
print('started')

// A pair that an earlier run has handled may print nothing. So each run ends with `minLines` pairs that no earlier run could reach.
const pairsOfRun = run < 0 ? [] : pairs.slice(Math.max(0, run * NEW_PAIRS_A_RUN - OVERLAP), (run + 1) * minLines)
for (const pair of pairsOfRun) {
  const receive = (attestation: Attestation): void => driver.handle({ kind: 'received', attestation, reemit: false })
  const observedAt = Date.now()
  const now = { pair, observedAt, price: price(`${run + 2}`) }
  const steadily = statement({ pair, observedAt: startedAtMs, proposer: carol.address })
  const proposing = driver.propose({ pair, price: now.price, observedAtMs: observedAt }, undefined)
  receive(attest(statement({ ...now, proposer: bob.address }), bob, dave))
  receive(attest(steadily, carol, bob))
  await nextTurn()
  receive(attest(steadily, dave))
  await proposing
  const made = memory.findSignedInSlot(statement({ ...now, proposer: alice.address }))
  const mine = memory.loadSince('test-network', statement(now).round).find(({ id }) => id === made)
  if (mine !== undefined) receive(attest(mine.statement, alice, bob, carol))
  await clock.sleep(1)
}
