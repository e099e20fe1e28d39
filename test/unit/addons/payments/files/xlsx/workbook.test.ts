import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type AddedCell, type Spreadsheet, formatCell } from '../../../../../../src/addons/payments/files/grid.ts'
import { openSpreadsheet } from '../../../../../../src/addons/payments/files/open-spreadsheet.ts'
import { locateParts } from '../../../../../../src/addons/payments/files/xlsx/parts.ts'
import { applyEdits } from '../../../../../../src/addons/payments/files/xlsx/xml.ts'
import { InvalidDataError } from '../../../../../../src/lib/errors.ts'
import {
  NAMESPACE,
  type Parts,
  SHEET_PATH,
  STYLES_PATH,
  createParts,
  createRelationships,
  createSheetXml,
  createTextRow,
  createWorkbookXml,
  packParts,
  unpackParts,
} from '../../../../../helpers/addons/payments/workbooks.ts'

const ROW = '<row r="1"><c r="A1"><v>1</v></c></row>'
const TIME = '2026-11-05 14:05:06'
const CELLS = [{ decimal: '2.50' }, { time: TIME }]
const UNREADABLE = { code: 'unusable-input', message: /^a\.xlsx: .*not a readable/ }

interface Copy {
  readonly parts: Parts
  readonly sheet: string
  /** The cells of each row, separated by `|`. */
  readonly rows: readonly string[]
}

async function open(bytes: Uint8Array, isValued = false): Promise<Spreadsheet> {
  return openSpreadsheet({ name: 'a.xlsx', bytes }, { isValued })
}

async function readRows(parts: Parts) {
  return (await open(await packParts(parts))).grids[0]?.rows
}

/** Adds cells to the first rows of the first sheet, and reads the result. */
async function writeCopy(original: Parts, added: readonly (readonly AddedCell[])[] = [CELLS]): Promise<Copy> {
  const file = await open(await packParts(original))
  const bytes = await file.write(new Map([[file.grids[0] ?? assert.fail(), new Map(added.entries())]]))
  const parts = await unpackParts(bytes)
  const rows = (await open(bytes)).grids[0]?.rows.map((cells) => cells.map(formatCell).join('|')) ?? []
  return { parts, sheet: parts[SHEET_PATH] ?? '', rows }
}

function createMergedParts(rows: string, range: string): Parts {
  return createParts(createSheetXml(rows, { after: `<mergeCells><mergeCell ref="${range}"/></mergeCells>` }))
}

describe('the copy of a workbook', () => {
  it('keeps all other parts, and the rest of the sheet, byte for byte', async () => {
    const cell = `<c r='A1' s="1"><f>TODAY()</f><v>46331</v></c >`
    const after = `<!-- <row r="1"/> --><sheetProtection password="CC1A" sheet="1"/><autoFilter ref="A1:A9"/>
      <conditionalFormatting sqref="A1"><cfRule type="top10" rank="1" text="a>b"/></conditionalFormatting>
      <headerFooter><oddHeader>\xc3\xa9 \xe9<![CDATA[</sheetData>]]></oddHeader></headerFooter>`
    const original = createParts(`\xef\xbb\xbf${createSheetXml(`<row r="1">${cell}</row>`, { after })}`, {
      'xl/pivotTables/pivotTable7.xml': '<pivotTableDefinition cacheId="9"/>',
      'xl/queryTables/queryTable1.xml': '<queryTable/>',
      'xl/ctrlProps/ctrlProp1.xml': '<formControlPr objectType="CheckBox"/>',
      'xl/media/größe.emf': '\0\xff\x80',
      'xl/empty.bin': '',
    })
    const { parts, sheet, rows } = await writeCopy(original)
    assert.deepEqual(rows, [`2026-11-05|2.5|${TIME}`])
    assert.deepEqual(parts, { ...original, [SHEET_PATH]: sheet, [STYLES_PATH]: parts[STYLES_PATH] })
    assert.ok(sheet.startsWith('\xef\xbb\xbf<?xml version="1.0"?><worksheet'))
    assert.ok(sheet.includes(`${cell}<c r="B1"`))
    assert.ok(sheet.endsWith(`</sheetData>${after}</worksheet>`))
  })

  it('keeps regional date formats, and gives new formats unused ids', async () => {
    const styles = '<xf numFmtId="0"/><xf numFmtId="14"/>'
    const conditional = '<dxfs><dxf><numFmt numFmtId="164" formatCode="0%"/></dxf></dxfs>'
    const stylesheet = `<styleSheet><numFmts count="0"/><cellXfs count="2">${styles}</cellXfs>${conditional}</styleSheet>`
    const original = createParts(createSheetXml(ROW), { [STYLES_PATH]: stylesheet })
    const { parts } = await writeCopy(original, [[{ decimal: '2.50' }, { decimal: '-13.75' }]])
    assert.equal(
      parts[STYLES_PATH],
      '<styleSheet><numFmts count="1"><numFmt numFmtId="165" formatCode="0.00"/></numFmts>' +
        `<cellXfs count="3">${styles}<xf numFmtId="165" applyNumberFormat="1"/></cellXfs>${conditional}</styleSheet>`,
    )
  })

  it('keeps a chart on its own tab, and the 1904 date system', async () => {
    const { parts, rows } = await writeCopy(
      createParts(createSheetXml(ROW), {
        'xl/workbook.xml': createWorkbookXml(['Chart', 'Sales'], '<workbookPr date1904="1"/>'),
        'xl/_rels/workbook.xml.rels': createRelationships(
          ['chartsheet', 'chart.xml'],
          ['worksheet', `/${SHEET_PATH}`],
          ['styles', `../${STYLES_PATH}`],
        ),
        'xl/chart.xml': '<chartsheet/>',
      }),
    )
    assert.deepEqual([rows, parts['xl/chart.xml']], [[`1|2.5|${TIME}`], '<chartsheet/>'])
  })

  it('has its new columns after formulas without a result', async () => {
    const row = '<row r="1"><c r="A1"><v>1</v></c><c r="B1"><f t="array" ref="B1:C1">RAND()</f></c></row>'
    assert.deepEqual((await writeCopy(createParts(createSheetXml(row)))).rows, [`1|=RAND()||2.5|${TIME}`])
  })

  it('has its new columns after merged cells, but only if those would cover them', async () => {
    assert.deepEqual((await writeCopy(createMergedParts(ROW, 'A1:B1'))).rows, [`1||2.5|${TIME}`])
    assert.deepEqual((await writeCopy(createMergedParts(ROW, 'D1:E1'))).rows, [`1|2.5|${TIME}`])
    const withBanner = createMergedParts(ROW + createTextRow('May'), 'A2:XFD2')
    const { rows } = await writeCopy(withBanner, [CELLS, [undefined, { text: 'no amount' }]])
    assert.equal(rows[0], `1|2.5|${TIME}`)
  })

  it('is refused if there is no room for the new columns', async () => {
    const noRoom = { code: 'unusable-input', message: /^a\.xlsx: .*"Sales".*no room/ }
    await assert.rejects(writeCopy(createMergedParts(ROW, 'A1:XFD1')), noRoom)
    await assert.rejects(writeCopy(createMergedParts(`${ROW}<row r="999"><c><v>1</v></c></row>`, 'A1:XAA1')), noRoom)
  })

  it('has its rows and cells in order, and a dimension that includes them', async () => {
    const rows = '<row r="1" spans="1:5"><c r="A1"><v>1</v></c><c r="C1" s="1"/><c r="E1" s="1"/></row><row r="3"/>'
    const original = createParts(createSheetXml(rows, { before: '<dimension ref="A1:E1"/>' }))
    const { sheet } = await writeCopy(original, [CELLS, CELLS, CELLS])
    assert.equal(sheet.match(/(?<= (?:r|ref|spans)=")[^"]+/g)?.join(' '), 'A1:E3 1 A1 B1 C1 E1 2 B2 C2 3 B3 C3')
  })

  it('has new columns that are visible and wide enough, even if all columns had a format', async () => {
    const before = '<cols><col min="1" max="16384" width="9" hidden="1"/></cols>'
    const { sheet } = await writeCopy(createParts(createSheetXml(ROW, { before })))
    assert.deepEqual(sheet.match(/<col [^>]*>/g), [
      '<col min="1" max="1" width="9" hidden="1"/>',
      '<col min="2" max="2" width="9" customWidth="1"/>',
      '<col min="3" max="3" width="26" customWidth="1"/>',
      '<col min="4" max="16384" width="9" hidden="1"/>',
    ])
  })

  it("uses the sheet's namespace prefix, and needs neither addresses nor styles", async () => {
    const xml = `<x:worksheet xmlns:x="${NAMESPACE}"><x:sheetData><x:row><x:c><x:v>1</x:v></x:c><x:c/></x:row></x:sheetData></x:worksheet>`
    for (const styles of ['', '<cellXfs><xf/><mc:AlternateContent/></cellXfs>']) {
      const { sheet, rows } = await writeCopy(createParts(xml, { [STYLES_PATH]: `<styleSheet>${styles}</styleSheet>` }))
      assert.deepEqual(rows, [`1|2.5|${TIME}`])
      assert.doesNotMatch(sheet, /<(?!\/?x:)/)
    }
  })

  it('has its new cells in the existing row if only the cells have addresses', async () => {
    const original = createParts(createSheetXml('<row><c r="A2"><v>1</v></c></row>'))
    const { sheet } = await writeCopy(original, [CELLS, CELLS])
    assert.equal(sheet.match(/<row|(?<=<c r=")\w+/g)?.join(' '), '<row B1 C1 <row A2 B2 C2')
  })

  it('contains added text as text', async () => {
    const texts = ['=1+1', '</t></is><f>A1</f>&amp;', '_x0041_', 'é😀\x01', '007']
    const { sheet, rows } = await writeCopy(createParts(createSheetXml(ROW)), [texts.map((text) => ({ text }))])
    assert.deepEqual(rows, [`1|${texts.join('|')}`])
    assert.doesNotMatch(sheet, /<f>|&#1;/)
  })
})

/** Returns the parts of a workbook whose first cell refers to a shared string. Only the string at index 0 exists. */
function createPartsWithString(index: string): Parts {
  return createParts(createSheetXml(`<row><c t="s"><v>${index}</v></c><c s="1"><v>46000</v></c></row>`), {
    'xl/_rels/workbook.xml.rels': createRelationships(
      ['worksheet', 'worksheets/sheet1.xml'],
      ['styles', 'styles.xml'],
      ['sharedStrings', 'sharedStrings.xml'],
    ),
    'xl/sharedStrings.xml': '<sst><si><t>failed</t></si></sst>',
  })
}

describe('reading a workbook', () => {
  it('finds its parts regardless of case, and the copy keeps their paths', async () => {
    const entries = Object.entries(createPartsWithString('0'))
    const original = Object.fromEntries(entries.map(([path, content]) => [path.toUpperCase(), content]))
    const { parts, rows } = await writeCopy(original)
    assert.deepEqual(rows, [`failed|2025-12-09|2.5|${TIME}`])
    assert.deepEqual(Object.keys(parts), Object.keys(original))
  })

  it('accepts a part without a checksum', async () => {
    const bytes = await packParts(createParts(createSheetXml(ROW)), { compress: true })
    const checksumOffset = bytes.lastIndexOf('PK\x01\x02') + 16
    bytes.writeUInt32LE(0, checksumOffset)
    assert.deepEqual((await open(bytes)).grids[0]?.rows, [[1]])
  })

  it('repeats merged text, also if ranges overlap, but creates no cells outside of the table', async () => {
    const merges = ['A1:A2', 'A1:A3', 'Z1:Z3'].map((range) => `<mergeCell ref="${range}"/>`).join('')
    const rows = ['a', 'b', 'c', 'd'].map((text) => createTextRow(text)).join('')
    const bytes = await packParts(createParts(createSheetXml(rows, { after: `<mergeCells>${merges}</mergeCells>` })))
    assert.deepEqual((await open(bytes)).grids[0]?.rows, [['a'], ['a'], ['a'], ['d']])
  })

  it('has no folders among its parts, although its archive lists them', async () => {
    const parts = createParts(createSheetXml(ROW))
    assert.deepEqual(await unpackParts(await packParts({ 'xl/': '', ...parts })), parts)
  })
})

describe('a workbook is refused', () => {
  it('if its archive has no main part', () => {
    assert.throws(() => locateParts(new Map()), InvalidDataError)
  })

  it('if the text of a cell is missing, or two parts could contain it', async () => {
    const { 'xl/sharedStrings.xml': strings = '', ...withoutStrings } = createPartsWithString('0')
    for (const parts of [withoutStrings, ...['1', '-1', 'x'].map(createPartsWithString)]) {
      await assert.rejects(open(await packParts(parts)), { code: 'unusable-input', message: /text .* is missing/ })
    }
    const twice = { ...withoutStrings, 'xl/SharedStrings.xml': strings, 'XL/sharedStrings.xml': strings }
    await assert.rejects(open(await packParts(twice)), UNREADABLE)
  })

  it('if any part is too large, or differs from its size or checksum', async () => {
    const original = await packParts(createParts(createSheetXml(ROW), { 'xl/image.png': 'x'.repeat(999) }), {
      compress: true,
    })
    /** Changes a field of the last part in the archive's directory. */
    function change(field: 'checksum' | 'size', value: number): Buffer {
      const bytes = Buffer.from(original)
      bytes.writeUInt32LE(value, bytes.lastIndexOf('PK\x01\x02') + { checksum: 16, size: 24 }[field])
      return bytes
    }
    await assert.rejects(open(change('size', 250_000_000)), { message: /250 MB/ })
    await assert.rejects(open(change('size', 500_000_000), true), { message: /500 MB/ })
    await assert.rejects(open(change('size', 0)), UNREADABLE)
    await assert.rejects(open(change('size', 10)), UNREADABLE)
    await assert.rejects(open(change('checksum', 1)), UNREADABLE)
  })

  it('if a sheet is too large, whatever its path is and however its cells are addressed', async () => {
    for (const [row, message] of [
      ['<row r="200001"><c><v>1</v></c></row>', /200,000 rows/],
      ["<row><c r='XFD306'><v>1</v></c></row>", /5,000,000 cells/],
    ] as const) {
      const parts = createParts('', {
        'xl/_rels/workbook.xml.rels': createRelationships(['worksheet', 'data']),
        'xl/data': createSheetXml(row),
      })
      await assert.rejects(open(await packParts(parts)), { message })
    }
  })

  it('if a sheet is cut short, nested too deeply, missing or used twice', async () => {
    const xml = createSheetXml(ROW)
    const sheet = ['worksheet', `/${SHEET_PATH}`] as const
    for (const parts of [
      createParts(xml.slice(0, xml.indexOf('</sheetData>'))),
      createParts(createSheetXml(ROW, { after: '<a>'.repeat(100) + '</a>'.repeat(100) })),
      createParts(xml, { 'xl/_rels/workbook.xml.rels': createRelationships() }),
      createParts(xml, {
        'xl/workbook.xml': createWorkbookXml(['A', 'B']),
        'xl/_rels/workbook.xml.rels': createRelationships(sheet, sheet),
      }),
    ]) {
      await assert.rejects(open(await packParts(parts)), UNREADABLE)
    }
  })
})

// The proofs of earlier releases only match their tables if the workbook library keeps reading cells in the same way.
describe('the cells of a workbook', () => {
  it('keep the time zone of an ISO date', async () => {
    const time = '2026-11-05T14:05:06+09:00'
    const parts = createParts(createSheetXml(`<row r="1"><c r="A1" t="d"><v>${time}</v></c></row>`))
    assert.deepEqual(await readRows(parts), [[time]])
  })

  it('include a filled-down formula without a result, so that its payment is not skipped', async () => {
    const first = '<row r="1"><c r="A1"><f t="shared" ref="A1:A2" si="0">1+1</f></c></row>'
    const second = '<row r="2"><c r="A2"><f t="shared" si="0"/></c></row>'
    assert.deepEqual(await readRows(createParts(createSheetXml(first + second))), [[2], ['=']])
  })

  it('include a formula without a result whose cell has a type, unless its result is empty', async () => {
    const cells = ['<c t="str"><f>T(A9)</f></c>', '<c t="b"><f>N(A9)</f></c>', '<c t="str"><f>T(A9)</f><v></v></c>']
    const [row = []] = (await readRows(createParts(createSheetXml(`<row>${cells.join('')}</row>`)))) ?? []
    assert.deepEqual(row.map(formatCell).filter(Boolean), ['=T(A9)', '=N(A9)'])
  })

  it('are recognized as hidden in a row without an address', async () => {
    const rows = createTextRow('a') + createTextRow('b').replace('<row>', '<row hidden="1">')
    const [grid] = (await open(await packParts(createParts(createSheetXml(rows))))).grids
    assert.deepEqual([grid?.findRemovalReason?.(0, 0), grid?.findRemovalReason?.(1, 0)], [undefined, 'hidden'])
  })
})

/** Its styles 1 to 4 are a time, a struck-out font, a currency and an accounting format with a second unit. */
const STYLES = `<styleSheet><numFmts><numFmt numFmtId="164" formatCode="[$$-409]0.00"/>
  <numFmt numFmtId="165" formatCode="_$0.00*x &quot;ETH&quot;;0.00 &quot;BTC&quot;"/></numFmts><fonts><font/><font><strike/></font></fonts>
  <cellXfs><xf/><xf numFmtId="22"/><xf fontId="1" applyFont="1"/><xf numFmtId="164"/><xf numFmtId="165"/></cellXfs></styleSheet>`

async function readGrid(cells: string, otherParts: Parts = {}) {
  const parts = createParts(createSheetXml(`<row>${cells}</row>`), { [STYLES_PATH]: STYLES, ...otherParts })
  return (await open(await packParts(parts))).grids[0] ?? assert.fail()
}

describe('a cell of a workbook', () => {
  it('has the unit that its format shows for positive numbers', async () => {
    const { rows, findFormat } = await readGrid('<c s="3"><v>2</v></c><c s="4"><v>3</v></c><c><v>4</v></c>')
    assert.deepEqual([rows[0]?.map(formatCell), findFormat?.(0, 0)], [['$ 2', 'ETH 3', '4'], '[$$-409]0.00'])
  })

  it('has its time rounded to the second that a spreadsheet shows, and its text without invisible characters', async () => {
    const { rows } = await readGrid(
      '<c s="1"><v>46331.499999</v></c><c t="inlineStr"><is><t> pa&#8203;id </t></is></c>',
    )
    assert.deepEqual(rows[0]?.map(formatCell), ['2026-11-05 12:00:00', 'paid'])
  })

  it('has the result of a simple formula, but never a guess', async () => {
    const formulas = ['-A1/2+3*$A$1', 'A1/0', 'B9+1', 'A1*', 'SUM(A1)']
    const { rows } = await readGrid(`<c><v>4</v></c>${formulas.map((formula) => `<c><f>${formula}</f></c>`).join('')}`)
    assert.deepEqual(rows[0], [4, 10, ...formulas.slice(1).map((formula) => `=${formula}`)])
  })

  it('is recognized as struck out, and its sheet as hidden in either way', async () => {
    for (const state of ['hidden', 'veryHidden']) {
      const workbook = createWorkbookXml(['Sales']).replace('<sheet ', `<sheet state="${state}" `)
      const grid = await readGrid('<c s="2"><v>1</v></c>', { 'xl/workbook.xml': workbook })
      assert.deepEqual([grid.isHidden, grid.findRemovalReason?.(0, 0)], [true, 'struck out'])
    }
  })

  it('is repeated in a merged range if it is a date, but not if it is an amount', async () => {
    const rows = createTextRow('20261105', '2 ETH', 'a') + createTextRow('', '', 'b')
    const after = '<mergeCells><mergeCell ref="A1:A2"/><mergeCell ref="B1:B2"/></mergeCells>'
    const merged = await readRows(createParts(createSheetXml(rows, { after })))
    assert.deepEqual(merged?.[1]?.map(formatCell), ['20261105', '', 'b'])
  })

  it('is not read if it only has a format, far beyond the content', async () => {
    const far = '<row r="1500"><c r="BZ1500" s="1"/></row>'
    const rows = (await readRows(createParts(createSheetXml(ROW + far)))) ?? []
    assert.ok(rows.length <= 1_001 && rows.every((cells) => cells.length <= 21))
  })

  it('is found although a macro has left a tab without a sheet', async () => {
    const workbook = createWorkbookXml(['Sales']).replace(
      '<sheets>',
      '<sheets><sheet name="Macro" sheetId="7" r:id=""/>',
    )
    assert.deepEqual((await readGrid('<c><v>1</v></c>', { 'xl/workbook.xml': workbook })).rows, [[1]])
  })

  it('makes its workbook unreadable if its address is malformed', async () => {
    await assert.rejects(readGrid('<c r="1A"><v>1</v></c>'), UNREADABLE)
  })
})

describe('the XML of a sheet', () => {
  it('stays as it was if it gets no cells, and so do the styles if it only gets text', async () => {
    const original = createParts(createSheetXml(ROW))
    assert.deepEqual((await writeCopy(original, [])).parts, original)
    assert.equal((await writeCopy(original, [[{ text: 'a' }]])).parts[STYLES_PATH], original[STYLES_PATH])
  })

  it('has no content in a cell with an empty value', async () => {
    const row = '<row r="1"><c r="A1"><v>1</v></c><c r="B1"><v></v></c></row>'
    assert.deepEqual((await writeCopy(createParts(createSheetXml(row)))).rows, [`1|2.5|${TIME}`])
  })

  it('may have twice as many cells in a valued copy', async () => {
    const bytes = await packParts(createParts(createSheetXml('<row><c r="XFD611"><v>1</v></c></row>')))
    await assert.rejects(open(bytes, true), { message: /10,000,000 cells/ })
  })

  it('has a merged date repeated in empty cells below its last content', async () => {
    assert.deepEqual(
      await readRows(createMergedParts(`${createTextRow('a')}<row r="2"><c r="A2" s="1"/></row>`, 'A1:A2')),
      [['a'], ['a']],
    )
  })

  it('is not edited in two places that overlap', () => {
    const edit = { start: 0, end: 2, text: '' }
    assert.throws(() => applyEdits('<a/>', [edit, { ...edit, start: 1 }]), /overlap/)
  })

  it('gets no columns if it has no list of rows', async () => {
    await assert.rejects(writeCopy(createParts(`<worksheet xmlns="${NAMESPACE}"/>`)), { message: /list of rows/ })
  })

  it('keeps one list of column formats, and no added column gets narrower or very wide', async () => {
    const before = '<cols><col min="1" max="1" width="7"/></cols><cols><col min="2" max="2" width="40"/></cols>'
    const { sheet } = await writeCopy(createParts(createSheetXml(ROW, { before })), [
      [{ text: 'a' }, { text: 'b'.repeat(99) }],
    ])
    assert.deepEqual(sheet.match(/<cols>|(?<=width=")\d+/g), ['<cols>', '7', '40', '50'])
  })
})
