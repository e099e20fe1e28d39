import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeUnvaluedColumns } from '../../../../../src/addons/payments/mapping/unvalued-columns.ts'
import { readTable } from '../../../../helpers/addons/payments/payment-tables.ts'

async function readSheet(...args: Parameters<typeof readTable>) {
  return (await readTable(...args))[0]?.sheets[0] ?? assert.fail('no sheet')
}

const listQuotedNames = (messages: readonly string[]) =>
  Array.from(messages.join().matchAll(/"(.+?)"/g), ([, name]) => name)

describe('the note about columns that were not valued', () => {
  const cases: Readonly<Record<string, readonly [table: string, names: readonly string[]]>> = {
    interest: ['Time,Currency,Size,Proceeds\n@1,ETH,12.5,0.0001', ['Proceeds']],
    'rewards in rows without another amount': ['Time,Amount ETH,Block rewards\n@1,0.01,0\n@2,0,1', ['Block rewards']],
    'amounts with a decimal comma': ['Time;ETH;Extra\n@1;1,5;0,25', ['Extra']],
    'fractions under a header that is usually a count': ['Time,ETH,Blocks\n@1,1.5,0.05', ['Blocks']],
    'a fee in dollars': ['Time,ETH,Fee (USD)\n@1,1.5,3', ['Fee (USD)']],
    'every column of a long list': [
      'Time,ETH,Fee,Gas fee,Tip,Bonus,MEV,Rebate\n@1,1.5,0.1,0.2,0.3,0.4,0.5,0.6',
      ['Fee', 'Gas fee', 'Tip', 'Bonus', 'MEV', 'Rebate'],
    ],
    'no prices, values, balances, ids or zeros': [
      'Time,ETH,Price,Value USD,Balance,Order,Block,Tip\n@1,1.5,3000.5,4500.75,2.5,1001,77,0',
      [],
    ],
    'no fee that Ledger Live includes in the amount': [
      'Operation Date,Currency Ticker,Operation Type,Operation Amount,Operation Fees,Operation Hash,Account Name,Account id\n@1,ETH,OUT,2.0001,0.0001,0x1,Main,a',
      [],
    ],
  }
  for (const [name, [table, names]] of Object.entries(cases)) {
    it(`lists ${name}`, async () =>
      assert.deepEqual(listQuotedNames(describeUnvaluedColumns(await readSheet(table))), names))
  }

  it('is joined by one that explains a list of columns from the same table', async () => {
    const sheet = await readSheet('Time,Sales ETH,Other\n@1,1.5,2', { amount: 'Sales ETH,Other,Elsewhere' })
    assert.deepEqual(listQuotedNames(sheet.cautions), ['Other'])
  })
})
