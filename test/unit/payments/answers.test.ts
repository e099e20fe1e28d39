import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sumDecimals } from '../../../src/payments/cells/money.ts'
import type { Answers } from '../../../src/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../../src/payments/read-files.ts'

const NOW = Date.parse('2026-12-21T12:00:00Z')

/** Puts a column with times in front of the given columns. */
function createTable(header: string, ...rows: readonly string[]) {
  const lines = rows.map((row, index) => `2026-11-2${index} 14:0${index}:00,${row}`)
  return [`Date (UTC),${header}`, ...lines].join('\n')
}

/** Reads the tables as `1.csv`, `2.csv` and so on, and adds up their payments. */
async function getTotal(tables: readonly string[], answers: Answers) {
  const inputs = tables.map((text, index) => ({ name: `${index + 1}.csv`, bytes: Buffer.from(text) }))
  const files = await readPaymentFiles(inputs, { base: 'ETH', nowMs: NOW, answers })
  const payments = files.flatMap((file) => file.tables).flatMap((table) => table.payments)
  return sumDecimals(payments.map(({ amount }) => amount))
}

describe('answers that release 1.0 accepted for a column of placeholders', () => {
  const invoices = createTable('Amount,Asset,Invoice', '2,ETH,-', '1.1,ETH,-', '0.5,ETH,A17')

  it('skip the rows with a dash, although only another table raises the question', async () => {
    const statuses = createTable('Amount,Asset,Status', '0.02,ETH,completed', '0.03,ETH,pending')
    assert.equal(await getTotal([invoices, statuses], { types: 'a17,completed' }), '0.52')
  })

  it('restrict --sent all to that table', async () => {
    const receipts = createTable('Amount,Asset', '0.007,ETH')
    assert.equal(await getTotal([invoices, receipts], { types: '-,a17', sent: 'all' }), '-3.593')
    assert.equal(await getTotal([invoices, receipts], { treat: ['a17=signed'], sent: 'all' }), '-3.593')
  })

  it('leave a table alone if its dashes raised no question', async () => {
    const header = 'Type,Amount,Asset,Fee'
    const fees = createTable(header, 'deposit,0.3,ETH,-', 'withdrawal,-0.1,ETH,-', 'deposit,4,SOL,0.01')
    const gifts = createTable('Type,Amount,Asset', 'deposit,0.02,ETH', '-,0.04,ETH', 'gift,-0.03,ETH')
    assert.equal(await getTotal([fees, gifts], { types: 'deposit,-' }), '0.26')
  })
})
