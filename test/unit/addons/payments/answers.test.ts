import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sumDecimals } from '../../../../src/addons/payments/cells/money.ts'
import { type Answers, QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { readAcceptingText } from '../../../helpers/addons/payments/payment-tables.ts'

const NOW = Date.parse('2026-12-21T12:00:00Z')

/** Puts a column with times in front of the given columns. */
function createTable(header: string, ...rows: readonly string[]) {
  const lines = rows.map((row, index) => `2026-11-2${index} 14:0${index}:00,${row}`)
  return [`Date (UTC),${header}`, ...lines].join('\n')
}

/** Reads the tables as `1.csv`, `2.csv` and so on, and adds up their payments. */
async function getTotal(tables: readonly string[], answers: Answers) {
  const inputs = tables.map((text, index) => ({ name: `${index + 1}.csv`, bytes: Buffer.from(text) }))
  const files = await readAcceptingText(inputs, { base: 'ETH', nowMs: NOW, answers })
  const payments = files.flatMap((file) => file.sheets).flatMap((sheet) => sheet.payments)
  return sumDecimals(payments.map(({ amount }) => amount))
}

describe('a plain --sent all', () => {
  const receipts = createTable('Amount,Asset', '0.007,ETH')

  it('applies to a table that looks like withdrawals, and still asks about one that is merely added to it', async () => {
    const withdrawals = createTable('Amount,Asset,Withdrawal id', '2,ETH,17')
    assert.ok((await listChoices([withdrawals, receipts], { sent: 'all' })).includes('sent all,2.csv:none'))
    assert.equal(await getTotal([withdrawals, receipts], { sent: 'all,2.csv:none' }), '-1.993')
  })

  it('leaves a table with signs alone if another table has raised the question', async () => {
    assert.equal(await getTotal([createTable('Amount,Asset', '2,ETH', '-1,ETH'), receipts], { sent: 'all' }), '0.993')
  })
})

/** Lists each choice of the open questions as `option answer`. */
async function listChoices(tables: readonly string[], answers: Answers = {}) {
  const error = await getTotal(tables, answers).catch((cause: unknown) => cause)
  assert.ok(error instanceof QuestionError)
  const choices: string[] = []
  for (const question of error.questions) {
    for (const answer of question.answers) choices.push(`${question.option} ${answer}`)
    for (const { option, answer } of question.alternatives ?? []) choices.push(`${option} ${answer}`)
  }
  return choices
}

describe('a question about the unit or the asset', () => {
  it('offers the other columns if the amounts look like money', async () => {
    const table = createTable('Balance change,Amount,Asset', '2,6100.50,ETH', '-0.5,1500.20,ETH')
    assert.deepEqual(await listChoices([table]), ['unit ETH', 'amount Balance change'])
    await assert.rejects(getTotal([table], {}), { message: /--unit ETH or --amount "Balance change"$/ })
    assert.equal(await getTotal([table], { amount: 'Balance change' }), '1.5')
  })

  it('offers to skip a single amount that looks like money', async () => {
    const table = createTable('Amount', '0.2', '0.5', '1500.20')
    assert.deepEqual(await listChoices([table]), ['unit ETH', 'row 4=skip'])
    assert.equal(await getTotal([table], { row: ['4=skip'] }), '0.7')
  })

  it('offers the unit if a column only seems to name assets', async () => {
    const tables = [createTable('Amount,Desk', '2,OTC', '0.5,OTC'), createTable('Amount,Asset', '0.1,ETH')]
    assert.deepEqual(await listChoices(tables), ['asset 1.csv:Desk', 'unit 1.csv:ETH'])
    assert.equal(await getTotal(tables, { unit: '1.csv:ETH', sent: 'none' }), '2.6')
  })

  it('lets each table have its own unit', async () => {
    const tables = [createTable('Amount', '1500000000000000000'), createTable('Amount', '250000000')]
    assert.ok((await listChoices(tables)).includes('unit 1.csv:wei'))
    assert.ok((await listChoices(tables, { unit: '1.csv:wei' })).includes('unit 1.csv:wei,2.csv:gwei'))
    assert.equal(await getTotal(tables, { unit: '1.csv:wei,2.csv:gwei', sent: 'none' }), '1.75')
  })
})
