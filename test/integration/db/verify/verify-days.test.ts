import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import type { PostgresPriceTable } from '../../../../src/db/write/price-table.ts'
import { createRowReader } from '../../../../src/db/verify/row-reader.ts'
import { getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import {
  type DayNumber,
  ANCESTOR_DELAY_DAYS,
  type RoundContent,
  getDayOfRound,
  getFirstRoundOfDay,
} from '../../../../src/protocol/days/day-record.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import type { SignedVersion } from '../../../../src/protocol/members/version-chain.ts'
import { type DayProblem, type RecordOptions, loadSignedRecords } from '../../../../src/db/verify/signed-records.ts'
import { type DayVerificationOptions, verifyDays } from '../../../../src/db/verify/verify-days.ts'
import { trustVersions } from '../../../../src/protocol/trust/trust.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  price,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { startApi } from '../../../helpers/api/test-api.ts'
import { TEST_CHAIN, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'

const NETWORK = 'test-network'
const { curve: CURVE } = getSecp256k1()
const SETTINGS = { network: NETWORK, intervalMs: INTERVAL_MS }
const SIGNERS = [alice, bob, carol]
const FORMER = [testSigner(21), testSigner(22), testSigner(23)]
const FIRST = getDayOfRound(priceRow().attestation.statement.round, SETTINGS)
const DAYS = Array.from({ length: 12 }, (_, index) => (FIRST + index) as DayNumber)

/** Alice's and Bob's price at noon of a day. */
function createDayRows(day: DayNumber): readonly [PriceRow, PriceRow] {
  const observedAt = OBSERVED_AT + (day - FIRST + 0.5) * 86_400_000
  return [priceRow({ observedAt }), priceRow({ observedAt, proposer: bob.address, price: price('3022') })]
}

/** An empty round, and the one with these rows. */
function toRoundContents(rows: readonly PriceRow[]): readonly RoundContent[] {
  const { round, pair } = (rows[0] as PriceRow).attestation.statement
  const empty = { pair, round: (round - 1) as Round, ids: [] }
  return [empty, { pair, round, ids: rows.map(({ attestation }) => attestation.id) }]
}

/** The records of {@link DAYS}, but for one. */
function signDays({
  unsigned,
  getSigners = () => SIGNERS,
}: {
  readonly unsigned?: DayNumber
  readonly getSigners?: (day: DayNumber) => readonly TestSigner[]
} = {}): readonly StoredDay[] {
  const records: StoredDay[] = []
  for (const day of DAYS) {
    const history = records.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    if (day !== unsigned)
      records.push(signDay(day, toRoundContents(createDayRows(day)), { history, signers: getSigners(day) }))
  }
  return records
}

async function createDatabaseWith(t: TestContext, records: readonly StoredDay[]): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write(DAYS.flatMap(createDayRows))
  for (const record of records) await save(table, record)
  return database
}

async function save(table: PostgresPriceTable, day: StoredDay): Promise<void> {
  const { record } = day
  const rounds = {
    from: getFirstRoundOfDay(record.day, SETTINGS),
    before: getFirstRoundOfDay(record.day + 1, SETTINGS),
  }
  await table.days.saveDay(day, rounds)
}

/** Changes the table as its owner can. */
async function manipulate(database: TestDatabase, sql: string): Promise<void> {
  await database.query(`SET session_replication_role = replica; ${sql}`)
}

async function verify(database: TestDatabase, options: Partial<DayVerificationOptions & RecordOptions> = {}) {
  const reader = createRowReader({ logger: new RecordingLogger() }, { url: database.url })
  const problems: DayProblem[] = []
  try {
    const signers = SIGNERS.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    const { expected = { signers, minimumSigners: 3 }, range = {}, changedRows = new Set() } = options
    const source = reader.days
    const records = (await loadSignedRecords({ source, curve: CURVE, expected })) ?? assert.fail()
    const onProblem = (problem: DayProblem): unknown => problems.push(problem)
    const networks = await Promise.all(
      records.map((networkRecords) =>
        verifyDays(networkRecords, { source, range, changedRows, untrustedRows: changedRows, onProblem }),
      ),
    )
    const found = problems.map(({ code, day, content }) => [
      code,
      day - FIRST,
      ...(content === undefined ? [] : [content.ids]),
    ])
    return { networks, found, problems }
  } finally {
    await reader.close()
  }
}

const getDayIds = (day: DayNumber) => createDayRows(day).map(({ attestation }) => attestation.id)
const getDay = (index: number) => (FIRST + index) as DayNumber

function signNthDay(index: number, history: readonly StoredDay[]): StoredDay {
  return signDay(getDay(index), toRoundContents(createDayRows(getDay(index))), { history })
}

/** From the day after the last one on, a quorum takes four. */
const FOURTH_SIGNER = {
  members: [...SIGNERS, testSigner(24)].map(({ address }) => ({ signer: address, name: '' })),
  minimum: 4,
  firstRound: getFirstRoundOfDay(getDay(12), SETTINGS),
}

describe('verifying signed days', () => {
  it('accepts a proven record whose inferred list omits its void ancestors', async (t) => {
    const proven = signNthDay(0, [signNthDay(-8, [])])
    const database = await createDatabaseWith(t, [{ ...proven, historyDays: [] }, signNthDay(8, [proven])])
    assert.deepEqual((await verify(database)).found, [])
  })

  it('finds no problem in an unmodified table, and counts late rows and unsigned days', async (t) => {
    const database = await createDatabaseWith(t, signDays({ unsigned: getDay(5) }))
    const late = priceRow({ ...createDayRows(getDay(2))[0].attestation.statement, proposer: carol.address })
    await openPriceTable(database).write([late])
    const { networks, problems } = await verify(database)
    assert.deepEqual(problems, [])
    assert.deepEqual((await verify(database, { expected: trustVersions(TEST_CHAIN) })).found, [])
    const fourSigners = nextVersion(TEST_CHAIN[0] as SignedVersion, FOURTH_SIGNER, SIGNERS)
    const later = await verify(database, { expected: trustVersions([...TEST_CHAIN, fourSigners]) })
    assert.deepEqual(later.found, [['false-record', 11]])
    const signed = DAYS.filter((day) => day !== getDay(5))
    const { pair, round } = late.attestation.statement
    const leftOutRounds = [{ pair, round, ids: [late.attestation.id], startMs: round * INTERVAL_MS, hasPrice: true }]
    assert.deepEqual(networks, [
      { network: NETWORK, signed, compared: signed, unsigned: [getDay(5)], lateRows: 1, leftOutRounds },
    ])
  })

  it('reports the rounds whose rows were deleted, added, replaced, changed or hidden', async (t) => {
    const database = await createDatabaseWith(t, signDays())
    const added = priceRow({ ...createDayRows(getDay(1))[0].attestation.statement, proposer: carol.address })
    const [[deleted], [changed], [hidden]] = [getDayIds(getDay(3)), getDayIds(getDay(4)), getDayIds(getDay(6))]
    await openPriceTable(database).write([added])
    await manipulate(
      database,
      `DELETE FROM excluded_statements;
       DELETE FROM prices WHERE id = '${deleted}';
       UPDATE prices SET price = price + 1 WHERE id = '${changed}';
       INSERT INTO excluded_statements SELECT id, network, round FROM prices WHERE id = '${hidden}'`,
    )
    const options = { changedRows: new Set([changed as string]) }
    const { found, problems } = await verify(database, options)
    assert.deepEqual(found, [
      ['added-rows', 1, [added.attestation.id]],
      ['missing-rows', 3, [deleted]],
      ['changed-rows', 4, [changed]],
      ['excluded-rows', 6, [hidden]],
    ])
    const { pair, round } = createDayRows(getDay(3))[0].attestation.statement
    assert.deepEqual(problems[1]?.content, { pair, round, ids: [deleted], startMs: round * INTERVAL_MS })
    const fromMs = round * INTERVAL_MS
    assert.deepEqual((await verify(database, { range: { fromMs, toMs: fromMs + 1 } })).found, [found[1]])
  })

  it('detects a deleted or changed record, even if later records were adjusted to match', async (t) => {
    const records = signDays()
    const deleted = await createDatabaseWith(t, records)
    await manipulate(deleted, `DELETE FROM signed_days WHERE day = ${getDay(2)}`)
    assert.deepEqual((await verify(deleted)).found, [['missing-record', 2]])
    await manipulate(
      deleted,
      `UPDATE signed_days SET history_days = (history_days::jsonb - 2) WHERE day >= ${getDay(10)}`,
    )
    assert.deepEqual((await verify(deleted)).found, [['false-record', 10]])

    const changed = await createDatabaseWith(t, records)
    await manipulate(
      changed,
      `UPDATE signed_days SET rounds = rounds - 1 WHERE day = ${getDay(1)};
       UPDATE signed_days SET signatures = signatures - 0 WHERE day = ${getDay(9)};
       UPDATE signed_days SET end_round = end_round - 1 WHERE day = ${getDay(11)}`,
    )
    assert.deepEqual((await verify(changed)).found, [
      ['false-record', 9],
      ['false-record', 11],
      ['false-record', 1],
    ])
  })

  it('rejects days that former signers signed after they left', async (t) => {
    const left = getFirstRoundOfDay(getDay(4), SETTINGS)
    const signers = [
      ...FORMER.map(({ address }) => ({ address, fromRound: undefined, toRound: (left - 1) as Round })),
      ...SIGNERS.map(({ address }) => ({ address, fromRound: left, toRound: undefined })),
    ]
    const options = { expected: { signers, minimumSigners: 3 } }
    const getSigners = (day: DayNumber) => (day < getDay(3) ? FORMER : SIGNERS)
    const database = await createDatabaseWith(t, signDays({ unsigned: getDay(2), getSigners }))
    assert.deepEqual((await verify(database, options)).found, [])

    const forge = (day: DayNumber) =>
      save(openPriceTable(database), signDay(day, toRoundContents([createDayRows(day)[1]]), { signers: FORMER }))
    await forge(getDay(2))
    assert.deepEqual((await verify(database, options)).found, [['false-record', 2]])
    await manipulate(database, `DELETE FROM signed_days WHERE day IN (${getDay(1)}, ${getDay(2)})`)
    await forge(getDay(1))
    const { found, problems } = await verify(database, options)
    assert.deepEqual(found, [['false-record', 9]])
    assert.match(problems[0]?.message ?? '', /up to 2025-01-02: .* replaced/)
  })

  it('accepts records by former signers only if a record by current signers contains them', async (t) => {
    const getSigners = (day: DayNumber) => (day < getDay(3) ? FORMER : SIGNERS)
    const database = await createDatabaseWith(t, signDays({ getSigners }))
    assert.deepEqual((await verify(database)).found, [])

    // The newest ones are deleted, and retired keys sign one in their place.
    await manipulate(database, `DELETE FROM signed_days WHERE day > ${getDay(1)}`)
    await save(
      openPriceTable(database),
      signDay(getDay(9), toRoundContents(createDayRows(getDay(9))), { signers: FORMER }),
    )
    const { found, problems } = await verify(database)
    assert.deepEqual(
      found,
      [0, 1, 9].map((day) => ['false-record', day]),
    )
    assert.match(problems[0]?.message ?? '', /^the record of a day is signed by 0 trusted signers, .* no record /)
  })

  it('accepts rows by former signers only if a signed day contains them', async (t) => {
    const [signed, unsigned] = [getDay(0), getDay(1)].map((day) => {
      const { observedAt } = createDayRows(day)[0].attestation.statement
      return priceRow({ observedAt, proposer: FORMER[0]?.address ?? assert.fail() }, FORMER)
    }) as [PriceRow, PriceRow]
    const first = signDay(getDay(0), toRoundContents([signed]), { signers: FORMER })
    const database = await createDatabaseWith(t, [])
    await manipulate(database, 'DELETE FROM prices')
    const table = openPriceTable(database)
    await table.write([signed, unsigned, ...createDayRows(getDay(8))])
    for (const day of [first, signDay(getDay(8), toRoundContents(createDayRows(getDay(8))), { history: [first] })])
      await save(table, day)
    const directory = await temporaryDirectory(t)
    const signers = SIGNERS.map(({ address }) => address).join()
    const args = ['verify', '--signers', signers, '--threshold', '3', '--json']
    const { exitCode, stdout } = await runCli(args, { directory, env: { GP_DATABASEURL: database.url } })
    const lines = stdout.trimEnd().split('\n')
    const found = lines.map((line) => JSON.parse(line)).map(({ kind, id }) => [kind, id])
    assert.deepEqual(found, [
      ['false-row', unsigned.attestation.id],
      ['summary', undefined],
    ])
    assert.equal(exitCode, 1)
  })

  it('summarizes the oldest days if they have no rows, and still lists each round that is missing later', async (t) => {
    const database = await createDatabaseWith(t, signDays())
    const deleted = [0, 1, 2, 5].flatMap((index) => getDayIds(getDay(index)))
    await manipulate(database, `DELETE FROM prices WHERE id IN ('${deleted.join("', '")}')`)
    const directory = await temporaryDirectory(t)
    const cli = (...args: string[]) =>
      runCli(['verify', '--signers', 'anyone', ...args], { directory, env: { GP_DATABASEURL: database.url } })
    const { exitCode, stdout } = await cli()
    const [hole, removed, summary] = stdout.split('\n')
    assert.match(hole ?? '', / at 2025-01-06T12:00:00Z: 2 rows missing$/)
    assert.equal(removed, 'test-network: days before 2025-01-04 are not in this table (3 signed days)')
    assert.match(summary ?? '', /: 2 findings above$/)
    assert.equal(stdout.match(/gossip-price merge/g)?.length, 2, 'the advice for each finding names the command')
    assert.equal(exitCode, 1)

    const json = await cli('--json')
    assert.equal(json.stdout.match(/"code":"missing-rows"/g)?.length, 4, 'programs still get every round')
    assert.equal((await cli('--from', '2025-01-04')).exitCode, 1)
    assert.equal((await cli('--from', '2025-01-07')).exitCode, 0)
  })

  it('detects that the newest records and their rows were deleted, by comparing with a node', async (t) => {
    const records = signDays()
    const database = await createDatabaseWith(t, records)
    await manipulate(
      database,
      `DELETE FROM signed_days WHERE day > ${getDay(8)}; DELETE FROM prices WHERE round >= ${getFirstRoundOfDay(getDay(9), SETTINGS)}`,
    )
    const directory = await temporaryDirectory(t)
    const cli = (...args: string[]) =>
      runCli(['verify', '--signers', 'anyone', ...args], { directory, env: { GP_DATABASEURL: database.url } })
    const alone = await cli()
    assert.deepEqual([alone.exitCode, alone.stderr], [0, ''])
    assert.match(alone.stdout, /^test-network has 9 signed days, covering 2025-01-01 to 2025-01-09$/m)
    assert.match(alone.stdout, /--url to compare them with a node$/m)

    const { server, node } = await startApi(t)
    node.days = records.slice(0, 9)
    const equal = await cli('--url', server.url)
    assert.deepEqual([equal.exitCode, equal.stderr], [0, ''])
    node.days = records
    assert.match((await cli('--url', server.url)).stdout, /restore missing day records/)
    const { exitCode, stdout } = await cli('--url', server.url, '--json')
    assert.equal(exitCode, 1)
    const lines = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
    assert.deepEqual(
      lines.map(({ kind, code, day }) => [kind, code, day]),
      [
        ...['2025-01-10', '2025-01-11', '2025-01-12'].map((day) => ['signed-day', 'missing-record', day]),
        ['summary', undefined, undefined],
      ],
    )
    const { true: isTrue, dayFaults, signedDays } = lines.at(-1)
    assert.deepEqual([isTrue, dayFaults], [false, 3])
    assert.deepEqual(signedDays, [
      {
        network: NETWORK,
        signed: 9,
        first: '2025-01-01',
        newest: '2025-01-09',
        unsigned: 0,
        lateRows: 0,
        leftOutRounds: [],
        stamped: 0,
      },
    ])
  })
})
