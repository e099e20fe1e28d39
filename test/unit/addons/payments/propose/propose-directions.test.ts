import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeXlsx } from 'hucre/xlsx'
import { sumDecimals } from '../../../../../src/addons/payments/cells/money.ts'
import { parseMappingFile } from '../../../../../src/addons/payments/mapping/mapping-file.ts'
import { QuestionError } from '../../../../../src/addons/payments/mapping/questions.ts'
import { type ReadOptions } from '../../../../../src/addons/payments/read-files.ts'
import { readAcceptingText, readOutcomes, readTable } from '../../../../helpers/addons/payments/payment-tables.ts'

const TIME = '2026-11-05T14:05:00Z'

/** Returns the total, or the answers that the questions offer. */
async function read(files: Readonly<Record<string, string | Uint8Array>>, options: Partial<ReadOptions> = {}) {
  const inputs = Object.entries(files).map(([name, content]) => ({ name, bytes: Buffer.from(content) }))
  try {
    const opened = await readAcceptingText(inputs, { base: 'ETH', nowMs: Date.parse('2026-12-21'), ...options })
    const payments = opened.flatMap(({ sheets }) => sheets).flatMap((sheet) => sheet.payments)
    return sumDecimals(payments.map(({ amount }) => amount))
  } catch (error) {
    if (!(error instanceof QuestionError)) throw error
    return error.questions.flatMap(({ answers }) => answers)
  }
}

function createTable(amount: number): string {
  return `Time,ETH\n${TIME},${amount}`
}

describe('tables without signs', () => {
  const files = { 'income.csv': createTable(1.5), 'wages.csv': createTable(0.3) }

  it('raise a question each if they are added up', async () => {
    assert.deepEqual(await read(files), ['income.csv:all', 'income.csv:none', 'wages.csv:all', 'wages.csv:none'])
    assert.equal(await read(files, { answers: { sent: 'income.csv:none,wages.csv:all' } }), '1.2')
  })

  it('need only one answer for twelve months', async () => {
    const sheets = Array.from({ length: 12 }, (_, month) => ({
      name: `Month ${month + 1}`,
      rows: [
        ['Time', 'ETH'],
        [TIME, month + 1],
      ],
    }))
    assert.equal(await read({ 'year.xlsx': await writeXlsx({ sheets }) }, { answers: { sent: 'none' } }), '78')
  })

  it('are taken as they stand if the other sheets have no payments', async () => {
    const sheets = [
      { name: 'Cover', rows: [['Our payments']] },
      {
        name: 'November',
        rows: [
          ['Time', 'ETH'],
          [TIME, 2],
        ],
      },
      { name: 'December', rows: [['Time', 'ETH']] },
    ]
    assert.equal(await read({ 'year.xlsx': await writeXlsx({ sheets }) }), '2')
  })

  it('follow their own answer instead of the general one', async () => {
    assert.equal(await read(files, { answers: { sent: 'none,wages.csv:all' } }), '1.2')
    for (const name of ['withdrawals.csv', 'wages.csv']) {
      const withPurchases = { [name]: createTable(1), 'purchases.csv': createTable(4) }
      assert.equal(await read(withPurchases, { answers: { sent: 'all,purchases.csv:none' } }), '3', name)
    }
  })

  it('need no answer with a mapping that has no direction, as release 1.19 saved it', async () => {
    const tables = [{ header: ['Time', 'ETH'], time: 'Time', amounts: [{ column: 'ETH' }] }]
    const mappingFile = parseMappingFile('old.json', JSON.stringify({ version: 1, tables }))
    assert.equal(await read(files, { mappingFile }), '1.8')
  })
})

describe('a type that can stand for either direction', () => {
  const trades = `Time,Type,ETH\n${TIME},buy,1\n${TIME},sell,1.5`

  it('raises a question', async () => {
    assert.deepEqual(await read({ 'nfts.csv': trades }), ['buy=in', 'buy=out', 'sell=in', 'sell=out'])
    assert.equal(await read({ 'nfts.csv': trades }, { answers: { treat: ['buy=out', 'sell=in'] } }), '0.5')

    const pool = { 'pool.csv': `Time,Type,ETH\n${TIME},reward,0.5\n${TIME},payout,0.3` }
    assert.deepEqual(await read(pool), ['payout=in', 'payout=out'])
    assert.equal(await read(pool, { answers: { treat: ['payout=in'] } }), '0.8')
  })

  it('stays open in a mapping that is saved before the answer', async () => {
    const { partialMapping: mapping } = (await readTable(trades).catch((error: unknown) => error)) as QuestionError
    await assert.rejects(readOutcomes(trades, { mapping: mapping ?? assert.fail() }), { code: 'open-questions' })
  })

  it('raises no question if the payments are not added up', async () => {
    assert.equal(await read({ 'nfts.csv': trades }, { needsDirections: false }), '-0.5')
  })
})
