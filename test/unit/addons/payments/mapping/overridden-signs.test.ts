import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { listCautions, saveMapping } from '../../../../helpers/addons/payments/unread-text.ts'

const TABLE = 'Date;ETH;Canal\n@1;1.5;web\n@2;-0.5;web'

describe('an answer that turns a negative amount into income', () => {
  it('gets a warning, also from a saved mapping', async () => {
    for (const answer of [{ treat: ['canal:web=in'] }, { row: ['3=in'] }, { row: ['3=0.4'] }, { row: ['3=+0.4'] }]) {
      const options = { ...answer, showsText: false }
      assert.match(await listCautions(TABLE, options), /row 3 .*minus sign/)
      assert.match(
        await listCautions(TABLE, {
          mapping: await saveMapping(TABLE, options),
          ...('treat' in answer && answer),
          showsText: false,
        }),
        /row 3 .*minus sign/,
      )
    }
  })

  it('is not seen in an answer that keeps the sign, or in the refund of an expense', async () => {
    for (const row of ['2=in', '3=out', '3=-0.4', '3=skip']) {
      assert.doesNotMatch(await listCautions(TABLE, { row: [row], showsText: false }), /minus sign/)
    }
    const amounts = [{ column: 'ETH', direction: 'reversed' }]
    const mapping = JSON.stringify({ version: 1, tables: [{ time: 'Date', amounts }] })
    assert.doesNotMatch(await listCautions(TABLE, { mapping, showsText: false }), /minus sign/)
  })
})
