import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DayAgreement } from '../../../../src/agreements/days/day-agreement.ts'
import { OpenDays } from '../../../../src/agreements/days/open-days.ts'
import { explainOverdueDay } from '../../../../src/agreements/days/overdue-days.ts'
import { encodeUtf8 } from '../../../../src/lib/text.ts'
import { MAX_ANCESTORS } from '../../../../src/protocol/days/day-json.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { keccak256 } from '../../../../src/protocol/keccak.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signDayChain } from '../../../helpers/protocol/signed-days.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { skipDayChecks } from '../../../helpers/no-guards.ts'

const DAY_MS = 86_400_000

async function readStatementsBetween(round: Round) {
  return [{ pair: 'ETH-USD', source: 'coinbase', round, ids: [] }]
}

const yieldIfDue = async (): Promise<void> => undefined

function createStatementId(round: Round, pair: string): StatementId {
  return toHex(keccak256(encodeUtf8(`${round} ${pair}`))) as StatementId
}

function createAgreement(): DayAgreement {
  return new DayAgreement({
    localSigner: alice.address,
    signed: new Map(),
    getSigners: () => ({ isSigner: () => true, requiredSignatures: 1 }),
    areEnoughCurrentSigners: () => true,
    isCurrentSigner: () => true,
  })
}

it('the record of a day is computed one quiet period and one minute after its last round', async () => {
  const { intervalMs, quietPeriodMs } = SETTINGS
  const today = (Date.UTC(2025, 0, 2) / DAY_MS) as DayNumber
  const completeMs = today * DAY_MS + intervalMs + quietPeriodMs + 60_000
  const clock = new ManualClock({ wallMs: completeMs - 1 })
  const agreement = createAgreement()
  const open = new OpenDays(
    {
      ...skipDayChecks(clock),
      clock,
      yieldIfDue,
      settings: createFixedSettings(SETTINGS),
      table: { readStatementsBetween },
      getSigningHistoryStartMs: () => 0,
    },
    agreement,
  )
  await open.compute(agreement.getOpenDays(today))
  assert.ok(open.days.every(({ record }) => record.day < today - 1))
  await clock.advance(1)
  await open.compute(agreement.getOpenDays(today))
  assert.equal(open.days.at(-1)?.record.day, today - 1)
})

it('the record of a day on which the pairs change matches the one that earlier releases sign', async () => {
  const day = (Date.UTC(2025, 0, 2) / DAY_MS) as DayNumber
  const [added, removed] = [day * 144 + 50, day * 144 + 100]
  const getPairsAt = (round: number): readonly string[] => {
    return round < added ? ['ETH-USD'] : round < removed ? ['ETH-USD', 'BTC-USD'] : ['BTC-USD']
  }
  const settings = {
    ...createFixedSettings(SETTINGS),
    at: (round: Round) => ({ ...SETTINGS, network: 'mixed', pairs: getPairsAt(round) }),
    network: 'mixed',
  }
  const table = {
    async readStatementsBetween(from: Round, before: Round) {
      const rounds = Array.from({ length: before - from }, (_, index) => (from + index) as Round)
      return rounds.flatMap((round) =>
        getPairsAt(round).map((pair) => ({ pair, source: 'coinbase', round, ids: [createStatementId(round, pair)] })),
      )
    },
  }
  const clock = new ManualClock({ wallMs: (day + 2) * DAY_MS })
  const open = new OpenDays(
    {
      ...skipDayChecks(clock),
      clock,
      settings,
      table,
      yieldIfDue,
      getSigningHistoryStartMs: () => 0,
    },
    createAgreement(),
  )
  await open.compute([day])
  // Releases 0.3 and 0.4 compute this same id.
  assert.deepEqual(
    open.days.map(({ id }) => id),
    ['0x51f7aa301460176701d79c8463c363e4d7de90e43d58d1d5bde3a687cf01ba24'],
  )
})

it('no record is computed with more ancestors than peers accept, and the operator is told why', async (t) => {
  const day = 100_000 as DayNumber
  const settings = createFixedSettings(SETTINGS)
  const agreement = createAgreement()
  const { record } = signDayChain([1])[0] ?? assert.fail()
  const ancestors = Array.from({ length: MAX_ANCESTORS + 1 }, () => record)
  t.mock.method(agreement.records, 'getAncestors', () => ancestors)
  const clock = new ManualClock({ wallMs: (day + 2) * DAY_MS })
  const table = { readStatementsBetween }
  const open = new OpenDays(
    { ...skipDayChecks(clock), clock, settings, table, yieldIfDue, getSigningHistoryStartMs: () => 0 },
    agreement,
  )

  await open.compute([day])
  assert.deepEqual([open.days, open.unsignedDays, open.isHistoryFull], [[], [day], true])
  const context = { agreement, settings, isAncestorMissing: false, isHistoryFull: true, unableSigner: undefined }
  assert.match(explainOverdueDay(day, context), /65,536 .*Start over/)

  ancestors.pop()
  await open.compute([day])
  assert.deepEqual([open.days[0]?.historyDays.length, open.isHistoryFull], [MAX_ANCESTORS, false])
})

it('a record is computed again if a late change adds a pair that has no price', async () => {
  const day = (Date.UTC(2025, 0, 1) / DAY_MS) as DayNumber
  const clock = new ManualClock({ wallMs: (day + 2) * DAY_MS })
  const pairs = ['ETH-USD']
  const settings = { ...createFixedSettings(SETTINGS), at: () => ({ ...SETTINGS, pairs }) }
  const components = { clock, settings, table: { readStatementsBetween }, yieldIfDue }
  const open = new OpenDays(
    { ...skipDayChecks(clock), ...components, getSigningHistoryStartMs: () => 0 },
    createAgreement(),
  )
  await open.compute([day])

  pairs.push('BTC-USD')
  await open.compute([day])
  assert.deepEqual(new Set(open.days[0]?.rounds.map(({ pair }) => pair)), new Set(pairs))
})

it('an overdue day on which all signers agree is not blamed on different records', () => {
  const settings = createFixedSettings({ ...SETTINGS, signers: createSettings([alice]).signers })
  const agreement = createAgreement()
  const { id, record, signatures } = signDayChain([1])[0] ?? assert.fail()
  const signature = signatures.get(alice.address) ?? assert.fail()
  agreement.addAnnouncement({ day: record.day, id, signer: alice.address, signature })
  const context = { agreement, settings, isAncestorMissing: false, isHistoryFull: false, unableSigner: undefined }
  assert.match(explainOverdueDay(record.day, context), /the same record/)
})

describe('a record is computed again', () => {
  const day = 20_000 as DayNumber
  const [firstId, otherId] = [createStatementId(1 as Round, 'ETH-USD'), createStatementId(2 as Round, 'ETH-USD')]

  /** Returns a function that computes the day's record from a table in which the day has a single statement. */
  function createComputer(agreement = createAgreement()) {
    const clock = new ManualClock({ wallMs: (day + 2) * DAY_MS })
    let ids: readonly StatementId[] = []
    const table = { readStatementsBetween: async (round: Round) => [{ pair: 'ETH-USD', round, ids }] }
    const components = { clock, settings: createFixedSettings(SETTINGS), table, yieldIfDue }
    const open = new OpenDays({ ...skipDayChecks(clock), ...components, getSigningHistoryStartMs: () => 0 }, agreement)
    return async (id: StatementId) => {
      ids = [id]
      await open.compute([day])
      return open.days[0] ?? assert.fail()
    }
  }

  it('if the statements of a round have changed, although the number of rounds with a price has not', async () => {
    const computeWith = createComputer()
    await computeWith(firstId)
    const { rounds } = await computeWith(otherId)
    assert.deepEqual(
      rounds.flatMap(({ ids }) => ids),
      [otherId],
    )
  })

  it('if an ancestor has arrived', async () => {
    const agreement = createAgreement()
    const computeWith = createComputer(agreement)
    await computeWith(firstId)
    agreement.records.restore(signDayChain([day - 10]))
    assert.deepEqual((await computeWith(firstId)).historyDays, [day - 10])
  })
})

describe('among days without prices', () => {
  const firstDay = 20_000 as DayNumber
  const days = [firstDay + 1, firstDay + 2] as DayNumber[]

  /** Computes the two days after a signed one twice, as happens while the signers disagree. */
  async function listComputedDays(intervalMs: number): Promise<readonly DayNumber[]> {
    const agreement = createAgreement()
    agreement.records.restore(signDayChain([firstDay]))
    const clock = new ManualClock({ wallMs: (firstDay + 7) * DAY_MS })
    const settings = createFixedSettings({ ...SETTINGS, intervalMs })
    const components = { clock, settings, table: { readStatementsBetween: async () => [] }, yieldIfDue }
    const open = new OpenDays({ ...skipDayChecks(clock), ...components, getSigningHistoryStartMs: () => 0 }, agreement)
    await open.compute(days)
    await open.compute(days)
    return open.days.map(({ record }) => record.day)
  }

  it('each has its own record', async () => {
    assert.deepEqual(await listComputedDays(DAY_MS), days)
  })

  it('one in which no round begins has none', async () => {
    assert.deepEqual(await listComputedDays(2 * DAY_MS), [firstDay + 2])
  })
})
