import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  readOutcomes,
  readQuestions,
  readTable,
  saveMapping,
} from '../../../../helpers/addons/payments/payment-tables.ts'

const TRADES = `Date,Side,Coin,Amount,Price,Currency,Total
@1,Buy,LINK,50.5,0.005,ETH,0.2525
@2,Sell,LINK,20.5,0.006,ETH,0.1230`

const SIDES = ['buy=in', 'sell=out']

const listChoices = async (...args: Parameters<typeof readQuestions>) =>
  (await readQuestions(...args)).map(({ option, answers }) => `${option}: ${answers.join()}`)

describe('trades of another coin that are priced in ether', () => {
  it('lead to the right amounts through their questions', async () => {
    assert.deepEqual(await listChoices(TRADES), ['asset: Coin,Currency'])
    assert.deepEqual(await listChoices(TRADES, { asset: 'Coin' }), ['otherSide: Total,none'])
    assert.equal(await readOutcomes(TRADES, { asset: 'Coin', otherSide: 'Total', treat: SIDES }), '-0.2525, 0.123')
  })

  for (const quote of ['Quote', 'Price Currency']) {
    it(`are not left out if "${quote}" has the currency of the price`, async () => {
      const table = `Date,Side,Base,${quote},Amount,Price,Total\n@1,Buy,LINK,ETH,50.5,0.005,0.2525\n@2,Buy,ETH,USD,1.5,3000,4500`
      assert.deepEqual(await listChoices(table, { asset: 'Base' }), ['otherSide: Total,none'])
      assert.equal(await readOutcomes(table, { asset: 'Base', otherSide: 'Total', treat: ['buy=in'] }), '-0.2525, 1.5')
    })
  }

  it("never offer the coin's quantity as an amount of ether", async () => {
    assert.deepEqual(await listChoices(TRADES, { asset: 'Coin', amount: 'Total' }), ['otherSide: none'])
  })

  it('get a note if a saved mapping reads the quantities as ether', async () => {
    const [file] = await readTable(TRADES, { mapping: await saveMapping(TRADES, { asset: 'Currency', treat: SIDES }) })
    assert.match(file?.sheets[0]?.cautions.join() ?? '', /--asset/)
  })

  const layouts = {
    'Currency,Amount,Price,Coin': ['ETH,50.5,0.005,LINK', 'Coin,Currency'],
    'Base,Quote,Amount,Price': ['LINK,ETH,50.5,0.005', 'Base,Quote'],
    'Token,Amount,Currency,Total': ['Chainlink,50.5,ETH,0.2525', 'Token,Currency'],
    'Pair,Amount,Price,Currency': ['LINK/ETH,50.5,0.005,ETH', 'Pair,Currency'],
    'Pair,Currency,Amount,Price,Total': ['LINK/ETH,ETH,50.5,0.005,0.2525', 'Pair,Currency'],
    'Security,Amount,Price,Currency': ['PENDLE,50.5,0.005,ETH', 'Security,Currency'],
    'Coin,Amount,Price,Currency': ['MNT,50.5,0.005,ETH', 'Coin,Currency'],
    'Asset,Amount,Price,Currency': ['Basic Attention Token,50.5,0.005,ETH', 'Asset,Currency'],
    'Description,Amount,Price,Currency,Total': ['Chainlink,50.5,0.005,ETH,0.2525', 'Description,Currency'],
    'Name,Amount,Price,Currency,Fee,Total': ['API3,50.5,0.005,ETH,0.01,0.2625', 'Name,Currency'],
    'Security,Amount,Cost,Currency': ['LINK,50.5,0.2525,ETH', 'Security,Currency'],
    'Coin,Currency,Amount,Price': ['ETH,USD,1.5,3000\n@2,LINK,ETH,50.5,0.005', 'Coin,Currency'],
  }
  for (const [header, [row, choices]] of Object.entries(layouts)) {
    it(`cause a question with the columns ${header}`, async () => {
      assert.deepEqual(await listChoices(`Date,${header}\n@1,${row}`), [`asset: ${choices}`])
    })
  }
})

describe('an amount of ether causes no question about its asset', () => {
  const layouts = {
    'Market,Currency,Amount,Price': 'SPOT,ETH,1.5,3000',
    'Market,Coin,Amount,Price': 'NYSE,ETH,1.5,3000',
    'Asset Type,Currency,Amount,Price': 'COIN,ETH,1.5,3000',
    'Asset ID,Currency,Amount,Price': 'abc,ETH,1.5,3000',
    'Pair,Currency,Amount,Price': 'LINK/ETH,ETH,1.5,0.005',
    'Invoice currency,Currency,Amount,Rate': 'USDC,ETH,1.5,3000',
    'Currency,Total,Coin,Amount': 'USDT,4500,ETH,1.5',
    'Crypto Wallet,Currency,Amount,Price': 'Ledger,ETH,1.5,3',
    'Product,Amount,Currency,Rate': 'PRO,1.5,ETH,3000',
    'Item,Amount,Currency,Price': 'PRO,1.5,ETH,1.5',
    'Token Name,Amount,Currency,Value': 'Bored Ape,1.5,ETH,4500',
    'Pair,Amount,Currency,Price': 'LINK/ETH,1.5,ETH,0.005',
    'Name,Amount,Currency,Fee,Total': 'KPMG,1.5,ETH,0.1,1.4',
    'Token,Amount,Currency,Value': 'BAYC,1.5,ETH,0.00',
    'Description,Amount,Currency,Rate,Total': 'Consulting,1.5,ETH,0.99,1.5',
    'Token,Amount,Currency': 'BAYC,1.5,ETH',
  }
  for (const [header, row] of Object.entries(layouts)) {
    it(`with the columns ${header}`, async () =>
      assert.equal(await readOutcomes(`Date,${header}\n@1,${row}`, { sent: 'none' }), '1.5'))
  }

  it("if the user has chosen the trade's total", async () => {
    assert.equal(await readOutcomes(TRADES, { amount: 'Total', treat: ['buy=out', 'sell=in'] }), '-0.2525, 0.123')
    const table = 'Date,Coin,Quantity,Price,Amount,Currency\n@1,LINK,50.5,0.005,0.2525,ETH'
    assert.equal(await readOutcomes(table, { amount: 'Amount', sent: 'all' }), '-0.2525')
  })
})

describe("a shop's items and quantities", () => {
  it('cause only the question about the amount', async () => {
    const table = 'Date,Item,Qty,Price,Total,Currency\n@1,Mug,3,0.01,0.03,ETH\n@2,Sticker,3000,0.0001,0.3,ETH'
    assert.deepEqual(await listChoices(table), ['amount: Qty,Total,Price'])
    assert.equal(await readOutcomes(table, { amount: 'Total', ignore: 'Item' }), '0.03, 0.3')
  })
})

describe("a column with the symbol of the chain's own coin", () => {
  it('causes a question if another column names the token', async () => {
    const table = 'Date,Token,Amount,Chain symbol\n@1,USDC,40.5,ETH'
    assert.deepEqual(await listChoices(table), ['asset: Token,Chain symbol'])
    assert.equal(await readOutcomes(`${table}\n@2,ETH,1.5,ETH`, { asset: 'Token' }), 'other-asset, 1.5')
  })

  it('causes that question even if it is closer to the amounts', async () => {
    const table = 'Token,Date,Amount,Chain symbol\nUSDC,@1,40.5,ETH\nETH,@2,1.5,ETH'
    assert.deepEqual(await listChoices(table), ['asset: Token,Chain symbol'])
  })

  it('is the asset column if there is no other', async () => {
    assert.equal(await readOutcomes('Date,Amount,Chain symbol\n@1,1.5,ETH\n@2,2.5,SOL'), '1.5, other-asset')
  })
})
