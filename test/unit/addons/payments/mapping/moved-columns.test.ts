import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  listShownText,
  readError,
  readOutcomes,
  readTable,
  saveMapping,
} from '../../../../helpers/addons/payments/unread-text.ts'

const NOVEMBER = 'Date;ETH;Sens\n@1;1;Entrée\n@2;2;Sortie\n@3;3;Entrée'
const ANSWERS = { types: 'entrée,sortie', sent: 'sortie', row: ['4=skip'] }

function createEntry(header: readonly string[], direction?: string): object {
  return { header, time: header[0], amounts: [{ column: header[1], direction }] }
}

describe('a column that a saved mapping has not seen', () => {
  it('is the only subject of the question, and all answers still apply', async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    const december = 'Lieu;Date;ETH;Sens\nNice;@1;1;Entrée\nNice;@2;2;Sortie\nNice;@3;3;Entrée'
    assert.deepEqual(await listShownText(december, { mapping }), ['Lieu "Nice"'])
    assert.equal(await readOutcomes(december, { mapping, ignore: 'Lieu' }), '1, -2, no-payment')
    const extended = await saveMapping(december, { mapping, ignore: 'Lieu' })
    assert.equal(await readOutcomes(december, { mapping: extended, ignore: 'Lieu' }), '1, -2, no-payment')
  })

  it('raises the question even with only numbers, until it is answered, but not while it is empty', async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    const december = 'Date;ETH;Rendu;Sens\n@4;4;0.5;Entrée'
    assert.equal((await readError(december, { mapping })).partialMapping, undefined)
    assert.deepEqual(await listShownText(december, { mapping }), ['Rendu "0.5"'])
    assert.equal(await readOutcomes(december.replace('0.5', ''), { mapping }), '4')
  })

  it('raises a question if it has the amounts of other rows, which can then count as sent', async () => {
    const mapping = await saveMapping('Date;ETH\n@1;1')
    const december = 'Date;ETH;Uscite\n@4;4;\n@5;;1'
    const { questions } = await readError(december, { mapping })
    assert.deepEqual(
      questions.map(({ option, answers }) => [option, answers]),
      [['out', ['Uscite', 'none']]],
    )
    assert.equal(await readOutcomes(december, { mapping, out: 'none' }), '4, no-amount')
    const extended = await saveMapping(december, { mapping, out: 'Uscite' })
    assert.equal(await readOutcomes(december, { mapping: extended }), '4, -1')
  })

  it('raises it with a mapping of an earlier release too', async () => {
    const table = { header: ['Date', 'ETH'], time: 'Date', amounts: [{ column: 'ETH' }] }
    const mapping = JSON.stringify({ version: 1, tables: [table] })
    assert.deepEqual(await listShownText('Date;ETH;État\n@1;1;refusé', { mapping }), ['État "refusé"'])
  })

  it('moves the columns that the mapping refers to by their letter', async () => {
    const mapping = await saveMapping('Date;ETH;ETH\n@1;1;7', { amount: 'C' })
    assert.equal(await readOutcomes('Nr;Date;ETH;ETH\n5;@1;2;8', { mapping, ignore: 'Nr' }), '8')
  })

  it("doesn't make a mapping fit a table that is missing one of its columns", async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    await assert.rejects(readTable('Date;ETH;Lieu\n@1;1;Nice', { mapping }), { code: 'unusable-input' })
  })

  it('leaves a table to a mapping with its exact header, or to a known export', async () => {
    const tables = [
      createEntry(['Date', 'ETH']),
      createEntry(['Date', 'ETH', 'Nr'], 'out'),
      createEntry(['time', 'amount']),
    ]
    const mapping = JSON.stringify({ version: 1, tables })
    assert.equal(await readOutcomes('Date;ETH;Nr\n@1;1;5', { mapping }), '-1')
    const kraken = 'txid,refid,time,type,subtype,aclass,asset,amount,fee,balance\nLA,RA,@1,deposit,,currency,XETH,1,0,1'
    await assert.rejects(readTable(kraken, { mapping }), { code: 'unusable-input' })
  })

  it("keeps a known export's rules for single rows", async () => {
    const header =
      'Timestamp,Transaction Type,Asset,Quantity Transacted,Spot Price Currency,Spot Price at Transaction,Subtotal,Total (inclusive of fees and/or spread),Fees and/or Spread,Notes'
    const row = '@1,Convert,ETH,1,USD,1,1,1,0,Converted 1 ETH to 1 ETH2'
    const mapping = await saveMapping(`${header}\n${row}`)
    assert.equal(await readOutcomes(`${header},Info\n${row},`, { mapping }), 'no-payment')
  })

  it('is the only unread text of a known export, in every month', async () => {
    const header = 'txid,refid,time,type,subtype,aclass,asset,amount,fee,balance'
    const row = 'LA,RA,2026-11-01 10:00:00,deposit,,currency,XETH,1,0,1'
    const withNote = (note: string) => `${header},Info\n${row},${note}`
    const saved = await saveMapping(`${header}\n${row}`)
    const mapping = await saveMapping(withNote('Logo'), { mapping: saved, ignore: 'Info' })
    assert.deepEqual(await listShownText(withNote('repris'), { mapping }), ['Info "repris"'])
    assert.equal(await readOutcomes(`${header}\n${row}`, { mapping }), '1')
  })
})

describe('columns that have swapped places', () => {
  it('keep their types and the decisions about single rows', async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    const december = 'Sens;Date;ETH\nEntrée;@1;1\nSortie;@2;2\nEntrée;@3;3'
    assert.equal(await readOutcomes(december, { mapping }), '1, -2, no-payment')
  })

  it('take a repeated header with them', async () => {
    const amounts = [
      { column: 'Buy', asset: 'column C' },
      { column: 'Sell', asset: 'column E', direction: 'out' },
    ]
    const table = { header: ['Date', 'Buy', 'Coin', 'Sell', 'Coin'], time: 'Date', amounts }
    const mapping = JSON.stringify({ version: 1, tables: [table] })
    assert.equal(await readOutcomes('Date;Sell;Coin;Buy;Coin\n@1;2;ETH;5;LINK', { mapping, showsText: false }), '-2')
    await assert.rejects(readTable('Date;Coin;Sell;Coin;Buy\n@1;ETH;2;LINK;5', { mapping }), { code: 'unusable-input' })
  })

  it('leave a table to the mapping with its order', async () => {
    const tables = [createEntry(['Date', 'ETH', 'Nr', 'Id']), createEntry(['Date', 'ETH', 'Id', 'Nr'], 'out')]
    const mapping = JSON.stringify({ version: 1, tables })
    assert.equal(await readOutcomes('Date;ETH;Id;Nr\n@1;1;5;6', { mapping }), '-1')
  })
})
