import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readPaymentFiles } from '../../../../../src/addons/payments/read-files.ts'
import {
  listShownText,
  listUnread,
  readOutcomes,
  saveMapping,
} from '../../../../helpers/addons/payments/unread-text.ts'
import {
  type Parts,
  STYLES_PATH,
  createParts,
  createRelationships,
  createSheetXml,
  createTextRow,
  createWorkbookXml,
  packParts,
} from '../../../../helpers/addons/payments/workbooks.ts'

describe('the text around the rows', () => {
  it('includes titles, wordy headers, footnotes, dated notes and the labels of totals', async () => {
    for (const [table, shown] of [
      ['Cancelled;by Ada\nDate;ETH\n@1;1', 'titles-and-sheets "Cancelled by Ada"'],
      ['Date;Canceled ETH\n@1;1', 'titles-and-sheets "Canceled ETH"'],
      ['Stornodatum (UTC);Betrag in ETH\n@1;1', 'titles-and-sheets "Stornodatum (UTC)"'],
      ['Date;ETH;Note;;all unpaid\n@1;1', 'titles-and-sheets "all unpaid"'],
      ['Date;ETH\n@1;1\n\n* all returned', 'footnotes "* all returned"'],
      ['Date;ETH;Info\n@1;1;\n@2;;bounced', 'footnotes "bounced"'],
      ['Date;ETH\n@1;1\n@2;2\nTotal returned;3', 'footnotes "Total returned"'],
      ['Date;Amount;Coin\n@1;1;ETH\nAbove: returned\n@2;2;BTC', 'footnotes "Above: returned"'],
    ] as const) {
      assert.deepEqual(await listShownText(table), [shown])
    }
  })

  it('leaves out years, plain totals, repeated headers and the text of rows that are skipped', async () => {
    const table = '2026\nDate;ETH;Status\n@1;1;paid\nDate;ETH;Status\n@2;2;paid\nTotal;3;\n@3;4;failed'
    assert.equal(await readOutcomes(table), '1, no-amount, 2, no-payment, no-payment')
  })

  it('includes the names of files if there are several', async () => {
    const inputs = ['paid', 'bounced'].map((name, index) => ({
      name: `${name}.csv`,
      bytes: Buffer.from(`Date;ETH\n2026-11-01T10:00Z;-${index + 1}`),
    }))
    await assert.rejects(readPaymentFiles(inputs, { base: 'ETH', nowMs: Date.UTC(2027) }), { message: /"bounced"/ })
  })

  it('includes any text in a dated row without an amount, even a status that the mapping knows', async () => {
    for (const row of ['@3;0;annulé', '@3;;annulé', '@3;0 (annulé);', '@3 (annulé);0;']) {
      const table = `Date;ETH;Status\n@1;1;paid\n@2;2;annulé\n${row}`
      assert.match((await listShownText(table)).join(), /^footnotes ".*annulé/, row)
    }
    assert.equal(await readOutcomes('Date;Amount;Coin\n@1;1;ETH\n@2;0;XYZ'), '1, no-amount')
    assert.equal(await readOutcomes('Date;ETH\n@1;1\n@2;2\nTotal;=SUM(B2, B3)'), '1, 2, no-payment')
  })

  it('is shown again next month', async () => {
    const ignore = 'titles-and-sheets,headings,footnotes'
    for (const table of ['It bounced\nDate;ETH\n@1;1', 'Date;ETH\n@1;1\nIt bounced', 'Date;ETH\nbounced\n@1;1']) {
      const mapping = await saveMapping(table, { ignore })
      assert.match((await listShownText(table.replace('@1', '@5'), { mapping })).join(), /bounced/, table)
    }
  })
})

describe('a heading between the rows', () => {
  const TABLE = 'Date;ETH\nVentes\n@1;1\nDépenses\n@2;2\n@3;3'

  it('is shown with the lines above it, also as a subheading', async () => {
    const table = 'Date;ETH\nVentes\nBoutique\n@1;1\nAnnulations\nBoutique\n@2;2\nWeb\n@3;3'
    assert.deepEqual((await listUnread(table)).join().split(' | ').toSorted(), [
      'headings:annulations / boutique',
      'headings:annulations / web',
      'headings:ventes / boutique',
    ])
  })

  it('can be accepted, or decided row by row', async () => {
    assert.equal(await readOutcomes(TABLE, { ignore: 'headings' }), 'no-amount, 1, no-amount, 2, 3')
    assert.deepEqual(await listUnread(TABLE, { row: ['5=skip', '6=skip'] }), ['headings:ventes'])
  })

  it('is not shown again after a question about its direction, unless it says more', async () => {
    const table = 'Date;ETH\nDeposits\n@1;1\nWithdrawals November\n@2;2'
    assert.equal(await readOutcomes(table, { sent: 'withdrawals' }), 'no-amount, 1, no-amount, -2')
    const shown = await listShownText(table.replace('November', 'stopped'), { sent: 'withdrawals' })
    assert.deepEqual(shown, ['headings "Withdrawals stopped"'])
  })
})

function attach(contentByType: Readonly<Record<string, string>>): Parts {
  const types = Object.keys(contentByType)
  return {
    'xl/worksheets/_rels/sheet1.xml.rels': createRelationships(
      ...types.map((type) => [type, `../${type}.xml`] as const),
    ),
    ...Object.fromEntries(types.map((type) => [`xl/${type}.xml`, contentByType[type] ?? ''])),
  }
}

describe('what a workbook shows besides its cells', () => {
  const STYLES = `<styleSheet><numFmts><numFmt numFmtId="164" formatCode="@ &quot;void&quot;"/></numFmts>
    <fonts><font/><font><strike/></font></fonts>
    <cellXfs><xf/><xf fontId="1" applyFont="1"/><xf numFmtId="164"/></cellXfs></styleSheet>`
  const TIME = '<c t="inlineStr"><is><t>2026-11-01T10:00Z</t></is></c>'

  async function listText({ time = TIME, after = '', parts = {} as Parts, ignore = 'titles-and-sheets' }) {
    const rows = `${createTextRow('Date', 'ETH')}<row>${time}<c><v>1</v></c></row>`
    const workbook = await packParts(createParts(createSheetXml(rows, { after }), { [STYLES_PATH]: STYLES, ...parts }))
    return listShownText(workbook, { ignore })
  }

  it('includes the name of the sheet, unless that is the default one', async () => {
    const parts = createParts(createSheetXml(createTextRow('Date', 'ETH') + createTextRow('2026-11-01T10:00Z', '1')))
    assert.equal(
      await readOutcomes(await packParts({ ...parts, 'xl/workbook.xml': createWorkbookXml(['Sheet1']) })),
      '1',
    )
    assert.deepEqual(await listText({ ignore: '' }), ['titles-and-sheets "Sales"'])
  })

  it('includes comments on any cell, and a thread only once', async () => {
    const comments = `<comments><authors><author>Ada</author></authors><commentList>
      <comment ref="B2"><text><r><t>called </t></r><r><t>off</t></r></text></comment>
      <comment ref="F9"><text><t>all unpaid</t></text></comment></commentList></comments>`
    const stray = 'footnotes "all unpaid"'
    assert.deepEqual(await listText({ parts: attach({ comments }) }), [stray, 'cell-remarks "ETH: called off"'])
    const threadedComment =
      '<ThreadedComments><threadedComment ref="B2"><text>bounced</text></threadedComment></ThreadedComments>'
    assert.deepEqual(await listText({ parts: attach({ comments, threadedComment }) }), [
      stray,
      'cell-remarks "ETH: bounced"',
    ])
  })

  it('includes text boxes, even in a damaged drawing, and printed headers', async () => {
    const drawing = '<xdr:wsDr><xdr:txBody><a:p><a:t>all</a:t></a:p><a:p><a:t>void</a:t></a:p></xdr:txBody><xdr:pic'
    assert.deepEqual(await listText({ parts: attach({ drawing }) }), ['footnotes "all void"'])
    const after =
      '<headerFooter><oddHeader>&amp;C&amp;"Arial"&amp;12Draft</oddHeader><oddFooter>&amp;P</oddFooter></headerFooter>'
    assert.deepEqual(await listText({ after }), ['footnotes "Draft"'])
  })

  it('includes a cell that is struck out, even in part, and the words in a format', async () => {
    const partly = TIME.replace(/<t>.*<\/t>/, '<r><rPr><strike/></rPr><t>2026-11-01</t></r><r><t>T10:00Z</t></r>')
    for (const time of [TIME.replace('<c', '<c s="1"'), partly]) {
      assert.deepEqual(await listText({ time }), ['cell-remarks "Date: struck out"'])
    }
    assert.deepEqual(await listText({ time: TIME.replace('<c', '<c s="2"') }), [
      'cell-remarks "Date: its format says void"',
    ])
  })
})
