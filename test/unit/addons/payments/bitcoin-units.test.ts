import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../../../src/addons/payments/read-files.ts'

async function readSheets(header: string, cells: string, base = 'BTC', answers = {}) {
  const bytes = Buffer.from(`Time,${header}\n2026-11-05T14:05:00Z,${cells}`)
  const options = { base, nowMs: Date.parse('2026-12-21T12:00:00Z'), answers }
  const files = await readPaymentFiles([{ name: 'payments.csv', bytes }], options)
  return files.flatMap(({ sheets }) => sheets)
}

async function readAmounts(header: string, cells: string, base = 'BTC') {
  const sheets = await readSheets(header, cells, base)
  return sheets.flatMap(({ payments }) => payments.map(({ amount }) => amount))
}

/** Counts the notes that refer to a flag. */
async function countNotes(flag: string, header: string, cells: string, answers = {}) {
  const sheets = await readSheets(header, cells, 'BTC', answers)
  return sheets.flatMap(({ cautions }) => cautions).filter((note) => note.includes(flag)).length
}

describe('millisatoshis', () => {
  for (const [header, cells] of [
    ['amount_msat', '2500000'],
    ['amountMsat', '2500000'],
    ['value_msat', '2500000'],
    ['Amount (msats)', '2500000'],
    ['Amount (millisatoshis)', '2500000'],
    ['amount_msat', '2500000msat'],
    ['Amount,Unit', '2500000,msat'],
    ['amount_milli_sat', '2500000'],
    ['amount_m_sat', '2500000'],
    ['amountMilliSats', '2500000'],
    ['Amount (milli-satoshi)', '2500000'],
    ['Amount (milli satoshis)', '2500000'],
    ['msat', '2500000'],
    ['amount_sat', '2500'],
    ['value_sat,value_msat', '2500,2500000'],
    ['Amount (BTC),amount_msat', '0.000025,2500000'],
    ['Amount,routed_msat', '0.000025,7000'],
  ] as const) {
    it(`are read from ${header}: ${cells}`, async () => {
      assert.deepEqual(await readAmounts(header, cells), ['0.000025'])
    })
  }

  it('are offered if a column without a unit has large numbers', async () => {
    const error = await readAmounts('Amount', '2500000').catch((caught: unknown) => caught)
    assert.ok(error instanceof QuestionError)
    assert.deepEqual(error.questions[0]?.answers, ['satoshi', 'msat', 'BTC'])
  })

  it('get a note if the chosen unit contradicts the header', async () => {
    assert.equal(await countNotes('--unit', 'amount_msat', '2500000', { unit: 'satoshi' }), 1)
    assert.equal(await countNotes('--unit', 'amount_msat', '2500000', { unit: 'millisatoshi' }), 0)
    assert.equal(await countNotes('--unit', 'Amount (BTC)', '2500000', { unit: 'satoshi' }), 0)
  })

  it('are not taken for the amount, nor ignored silently, if another column may have it', async () => {
    await assert.rejects(readAmounts('Total,routing_msat', '0.0025,1000'), QuestionError)
    assert.equal(await countNotes('--amount', 'Value,msatoshi', '1.52,2500000'), 1)
    assert.equal(await countNotes('--amount', 'Value,fee_msat', '1.52,2500000'), 0)
    assert.equal(await countNotes('--amount', 'Value,balance_msat', '1.52,2500000'), 0)
    assert.equal(await countNotes('--amount', 'BTC,msatoshi', '0.000025,2500000'), 0)
  })

  it('are not taken for ether', async () => {
    await assert.rejects(readAmounts('amount_msat', '2500', 'ETH'))
  })
})
