import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../../../src/core/consensus/price-rows.ts'
import type { StoredDay } from '../../../../../src/protocol/days/day-json.ts'
import { type DayNumber, getFirstRoundOfDay } from '../../../../../src/protocol/days/day-record.ts'
import { listSignatures } from '../../../../../src/protocol/statement.ts'
import { createClosesPage } from '../../../../../src/addons/receipts/write-file.ts'
import { edit, getVerdict } from '../../../../helpers/addons/receipts/check-files.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { signDay } from '../../../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testSigner,
} from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const DAY_MS = 86_400_000
const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }
const [FORMER, PRESENT] = [
  [alice, bob, carol],
  [dave, testSigner(5), testSigner(6)],
] as const
const [PRESENT_LIST, FORMER_LIST] = [PRESENT, FORMER].map((signers) => signers.map(({ address }) => address).join())

function parseDayNumber(date: string): DayNumber {
  return (Date.parse(date) / DAY_MS) as DayNumber
}

/** The last price of a day, and one before it. */
function createDayRows(day: DayNumber, signers: readonly TestSigner[], pair = 'ETH-USD'): readonly PriceRow[] {
  const proposer = signers[0]?.address ?? alice.address
  return [12, 23].map((hour) => priceRow({ pair, proposer, observedAt: day * DAY_MS + hour * 3_600_000 }, signers))
}

/**
 * A database whose signers of January 2024 have left. Of both years, the first day is signed, the second has no price of
 * ETH-USD, and the third is not signed.
 */
async function start(t: TestContext) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  const history: StoredDay[] = []
  for (const [date, signers] of [
    ['2024-01-01', FORMER],
    ['2025-01-01', PRESENT],
  ] as const) {
    const [first, second, third] = [0, 1, 2].map((index) => (parseDayNumber(date) + index) as DayNumber) as [
      DayNumber,
      DayNumber,
      DayNumber,
    ]
    const signed = [createDayRows(first, signers), createDayRows(second, signers, 'BTC-USD')]
    await table.write([...signed.flat(), ...createDayRows(third, signers)])
    for (const [index, day] of [first, second].entries()) {
      const rounds = (signed[index] ?? []).map(({ attestation: { id, statement } }) => {
        return { pair: statement.pair, round: statement.round, ids: [id] }
      })
      const record = signDay(day, rounds, {
        signers,
        history: history.filter((signedDay) => signedDay.record.day < day - 8),
      })
      history.push(record)
      await table.days.saveDay(record, {
        from: getFirstRoundOfDay(day, SETTINGS),
        before: getFirstRoundOfDay(day + 1, SETTINGS),
      })
    }
  }
  const directory = await temporaryDirectory(t)
  const cli = (...args: string[]) => runCli(args, { directory, env: { GP_DATABASEURL: database.url } })
  return { cli, directory }
}

describe('an auditor with a list of the current signers', () => {
  it('verifies a year-old receipt whose signers have all left', async (t) => {
    const { cli } = await start(t)
    const [row] = createDayRows(parseDayNumber('2024-01-01'), FORMER)
    const receipt = (await cli('prove', row?.attestation.id ?? '', '--html')).stdout.trim()
    assert.equal(receipt, 'eth-usd-2024-01-01T12-00Z.html')
    const valid = await cli('verify', receipt, '--signers', PRESENT_LIST ?? '')
    assert.deepEqual([valid.exitCode, valid.stderr], [0, ''])
    assert.match(valid.stdout, / by 3 of your signers; without an independent timestamp/)
    assert.equal((await cli('verify', receipt, '--signers', FORMER_LIST ?? '')).exitCode, 0)
  })

  it('verifies the daily closes of a range', async (t) => {
    const { cli, directory } = await start(t)
    const range = ['--from', '2024-01-01', '--to', '2024-01-04', '--pair', 'ETH-USD']
    const written = await cli('prices', '--html', ...range)
    assert.deepEqual([written.exitCode, written.stdout], [0, 'eth-usd-2024-01-01-to-2024-01-02.html\n'])
    assert.match(written.stderr, / 2024-01-03: the file ends with 2024-01-02$/m)
    const name = written.stdout.trim()
    const valid = await cli('verify', name, '--signers', PRESENT_LIST ?? '', '--json')
    const { closes, notes } = JSON.parse(valid.stdout)
    assert.deepEqual([valid.exitCode, closes.length, closes[0].observedTime], [0, 1, '2024-01-01T23:00:00.000Z'])
    assert.deepEqual(notes, ['no price: 2024-01-02'])

    assert.equal((await cli('verify', name, '--signers', alice.address)).exitCode, 1)
    const html = await readFile(join(directory, name), 'utf8')
    for (const [text, other] of [
      ['>3021.455<', '>3121.455<'],
      ['>3,021.455<', '>3,121.455<'],
      ['>2024-01-01<', '>2024-01-03<'],
      ['>no price<', '>3021.455<'],
      ['"price":"3021.455"', '"price":"3121.455"'],
    ] as const) {
      assert.match(await getVerdict(edit(html, text, other)), /^invalid/, text)
    }
  })

  it('sees which days a file does not prove, and gets an error for ranges that cannot be written', async (t) => {
    const { cli, directory } = await start(t)
    const name = (await cli('prices', '--year', '2025', '--html', '--pair', 'ETH-USD')).stdout.trim()
    const html = await readFile(join(directory, name), 'utf8')
    const proof = / id="closes">([^<]*)</.exec(html)?.[1] ?? ''
    const { days, ...others } = JSON.parse(proof)
    // Another price of the day, with its own signatures.
    const [noon] = createDayRows(parseDayNumber('2025-01-01'), PRESENT)
    const { statement, signatures } = noon?.attestation ?? assert.fail()
    const close = { ...days[0].close, round: statement.round, observedAt: statement.observedAt }
    const changed = [{ day: days[0].day, close, signatures: listSignatures(signatures) }, ...days.slice(1)]
    const forged = createClosesPage({ ...others, days: changed }, { nowMs: 0 })
    await writeFile(join(directory, 'noon.html'), forged)
    const { exitCode, stdout } = await cli('verify', 'noon.html', '--signers', PRESENT_LIST ?? '')
    assert.equal(exitCode, 2)
    assert.match(stdout, /^noon\.html: NOT PROVEN: [^;]*: 2025-01-01;/)
    const refused: readonly (readonly [reason: RegExp, ...args: string[]])[] = [
      [/choose one:/],
      [/signed days are in UTC/, '--pair', 'ETH-USD', '--timezone', 'Europe/Berlin'],
      [/has ended/, '--pair', 'ETH-USD', '--year', '2999'],
      [/must be dates/, '--pair', 'ETH-USD', '--from', '2024-01-01T12:00:00Z'],
    ]
    for (const [reason, ...args] of refused) {
      const result = await cli('prices', '--html', ...args)
      assert.deepEqual([result.exitCode, result.stdout], [1, ''])
      assert.match(result.stderr, reason)
    }
  })
})
