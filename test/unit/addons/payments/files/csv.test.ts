import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readCsv } from '../../../../../src/addons/payments/files/csv.ts'

/** Adds a cell to the first row, and returns the decoded copy. */
async function writeCopy(bytes: Uint8Array, text: string, encoding?: string): Promise<string> {
  const file = readCsv(bytes, encoding)
  const copy = await file.write(new Map([[file.grids[0] ?? assert.fail(), new Map([[0, [{ text }]]])]]))
  return new TextDecoder(encoding).decode(copy).trim()
}

describe('the copy of a CSV file', () => {
  it('has an apostrophe before text that a spreadsheet would run, but not before amounts', async () => {
    for (const cell of ['=Weiß', '=1+2', '+Weiß', '-Weiß']) {
      assert.equal(await writeCopy(Buffer.from(`a;${cell}`), 'b'), `a;'${cell};b`)
    }
    for (const cell of ['-0.5', '-0.5 ETH', '-€20', '-', '@ada', '+01:00', '="0012"']) {
      assert.equal(await writeCopy(Buffer.from(`a;${cell}`), 'b'), `a;${cell};b`)
    }
  })

  it("has its added text in the file's code page, if that has the characters", async () => {
    const bytes = Buffer.from('a;b')
    assert.equal(await writeCopy(bytes, 'État €', 'windows-1252'), 'a;b;État €')
    assert.equal(await writeCopy(bytes, '状態', 'shift_jis'), 'a;b;状態')
    assert.equal(await writeCopy(bytes, 'État 状態', 'windows-1252'), 'a;b;?tat ?')
  })
})
