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
const ANSWERS = { sent: 'sortie', ignore: 'Sens', row: ['4=skip'] }

describe('a column that a saved mapping has not seen', () => {
  it('is the only subject of the question, and all answers still apply', async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    const december = 'Lieu;Date;ETH;Sens\nNice;@1;1;Entrée\nNice;@2;2;Sortie\nNice;@3;3;Entrée'
    assert.deepEqual(await listShownText(december, { mapping }), ['Lieu "Nice"'])
    assert.equal(await readOutcomes(december, { mapping, ignore: 'Lieu' }), '1, -2, no-payment')
    const extended = await saveMapping(december, { mapping, ignore: 'Lieu' })
    assert.equal(await readOutcomes(december, { mapping: extended }), '1, -2, no-payment')
  })

  it('raises the question even with only numbers, until it is answered, but not while it is empty', async () => {
    const mapping = await saveMapping(NOVEMBER, ANSWERS)
    const december = 'Date;ETH;Rendu;Sens\n@4;4;0.5;Entrée'
    const { partialMapping = '' } = await readError(december, { mapping })
    assert.deepEqual(await listShownText(december, { mapping: partialMapping }), ['Rendu "0.5"'])
    assert.equal(await readOutcomes(december.replace('0.5', ''), { mapping }), '4')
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

  it('is the only unread text of a known export, in every month', async () => {
    const header = 'txid,refid,time,type,subtype,aclass,asset,amount,fee,balance'
    const row = 'LA,RA,2026-11-01 10:00:00,deposit,,currency,XETH,1,0,1'
    const withNote = (note: string) => `${header},Info\n${row},${note}`
    const saved = await saveMapping(`${header}\n${row}`)
    const mapping = await saveMapping(withNote('Logo'), { mapping: saved, ignore: 'Info' })
    assert.equal(await readOutcomes(withNote('Logo'), { mapping }), '1')
    assert.deepEqual(await listShownText(withNote('repris'), { mapping }), ['Info "repris"'])
    assert.equal(await readOutcomes(`${header}\n${row}`, { mapping }), '1')
  })
})
