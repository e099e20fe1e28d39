import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { type CellValue, readXlsx, writeXlsx } from 'hucre/xlsx'
import { formatCell } from '../../../../../src/addons/payments/files/grid.ts'
import { type NamedBytes, openSpreadsheet } from '../../../../../src/addons/payments/files/open-spreadsheet.ts'
import type { Answers } from '../../../../../src/addons/payments/mapping/questions.ts'
import { createSealer, parseProofCode, unseal } from '../../../../../src/addons/payments/proof/binding.ts'
import { compareSheets, reportDamagedProof } from '../../../../../src/addons/payments/proof/compare-sheets.ts'
import { dropReplacedSheets, matchSheets } from '../../../../../src/addons/payments/proof/match-sheets.ts'
import { openPayments, valueFiles } from '../../../../../src/addons/payments/value-files.ts'
import type { PriceOptions } from '../../../../../src/client/client.d.ts'
import type { PriceList } from '../../../../../src/protocol/proofs/price-list.ts'
import { verifyMomentsProof } from '../../../../../src/protocol/proofs/verify-moments.ts'
import {
  SHEET_PATH,
  packParts,
  replaceNumberFormat,
  unpackParts,
} from '../../../../helpers/addons/payments/workbooks.ts'
import { ignoreUnreadColumns } from '../../../../helpers/addons/payments/payment-tables.ts'
import { simulateNodes } from '../../../../helpers/client/simulated-nodes.ts'
import { createArchiveFiles, createSampleDays } from '../../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'

/** 2025-03-31. */
const FIRST_DAY = 20_178
const NOW = (FIRST_DAY + 5) * 86_400_000
const archive = createArchiveFiles(createSampleDays({ first: FIRST_DAY, count: 5 }))
const signers = [alice, bob, carol].map(({ address }) => address)
const client = { nodes: ['http://node'], signers, network: 'test-network' } as PriceOptions

type Content = string | Uint8Array

function toFiles(contents: readonly Content[]): readonly NamedBytes[] {
  return contents.map((content, index) => ({ name: `table ${index + 1}`, bytes: Buffer.from(content) }))
}

async function value(t: TestContext, contents: readonly Content[], answers: Answers = {}, rates?: NamedBytes) {
  const run = simulateNodes(t, { node: { files: archive } }, NOW)
  const request = { answers: { ...answers, currency: rates && 'EUR' }, rates, client, pairs: [], nowMs: NOW }
  const opened = await ignoreUnreadColumns(async (ignore) =>
    openPayments(toFiles(contents), { ...request, answers: { ...request.answers, ...ignore } }),
  )
  const { valued, contents: tables } = await run(valueFiles(opened, request))
  t.mock.reset()
  t.mock.timers.reset()
  const [bytes = assert.fail()] = tables
  const list = verifyMomentsProof(JSON.parse(JSON.stringify(valued.proof)))
  return { tables, bytes, text: Buffer.from(bytes).toString(), list, valued }
}

async function getVerdict(content: Content, list: PriceList) {
  const { isRight, doubt } = await compareSheets(toFiles([content]), list)
  if (isRight) return 'matches'
  return doubt === undefined ? 'invalid' : 'not proven'
}

const TABLE = `Payments of Acme,2025
Date (UTC),Name,ETH,Status
01/04/2025 10:05:12,Ada,1.2,paid
02/04/2025 10:05:30,Ben,103.7,paid
03/04/2025 10:05:00,Cleo,7,failed
Checked by Dora
`
const RATES = { name: 'Kurse März.csv', bytes: Buffer.from('Date,USD\n2025-04-02,1.125\n2025-04-01,1.125\n') }

function createRows(amount: number): CellValue[][] {
  return [
    ['Time', 'ETH'],
    ['2025-04-01T10:05Z', amount],
  ]
}

function createTable(asset: string): string {
  return `Time,Amount,Asset\n2025-04-01T10:05Z,2,${asset}\n`
}

function addColumn(text: string, header: string, cell: string): string {
  return text.replace('Rate source', `$&,${header}`).replaceAll('.csv', `$&,${cell}`)
}

describe('the verdict on an edited table', () => {
  it('is only a match if the table still means the same', async (t) => {
    const { text, list, valued } = await value(t, [TABLE], { dates: 'day-first' }, RATES)
    const { value: secondValue } = valued.payments[1] ?? assert.fail()
    const { total, converted } = valued
    const edits = {
      matches: {
        nothing: text,
        'a name': text.replace('Ada', ''),
        'a new column of remarks': addColumn(text, 'Audit', 'seen'),
        'a more precise amount': text.replace(',1.2,', ',1.20,'),
        'correct totals': `${text},Total,104.9,,,,${total},,,${converted?.total}`,
        'a label next to the correct total': `${text},,,,,Total,${total}`,
        'an unambiguous date': text.replace('01/04/2025', '2025-04-01'),
      },
      'not proven': {
        'a value with a thousands separator': text.replace(secondValue, `"${secondValue.replace('.', ',')}0"`),
        'an amount with a thousands separator': text.replace(',1.2,', ',"1,200",'),
        'a rate with a thousands separator': text.replace(',1.125,', ',"1,125",'),
        'a unit': text.replace(',1.2,', ',1.2 BTC,'),
        'a time zone': text.replace('10:05:12', '10:05:12 EST'),
        'a time zone in parentheses': text.replace('10:05:12', '10:05:12 (New York)'),
        'seconds set to zero': text.replace('10:05:12', '10:05:00'),
        'the currency in the headers': text.replace(/\bUSD\b/g, 'GBP'),
        'the asset in the header': text.replace(',ETH,', ',BTC,'),
        'the header of the codes': text.replace('Proof code', 'Prüfcode'),
        'another header': text.replace(',Name,', ',Refunded to,'),
        'day and month in every row': text.replace(/^(\d\d)\/(\d\d)/gm, '$2/$1'),
        'a new column of numbers': addColumn(text, 'Final value', '999'),
        'a new column without a header': addColumn(text, '', '999'),
        'a new column of currencies': addColumn(text, 'Currency', 'GBP'),
        'a title': text.replace('Payments', 'Refunds'),
        'a number in the title': text.replace('Acme,2025', 'Acme,2024'),
        'a new title': `Values in thousands\n${text}`,
        'a new footnote': `${text}Values in thousands`,
        'a false total in a column of names': `${text},Total 999,,,,,${total}`,
        'a false total amount next to the right value': `${text},Total,999,,,,${total}`,
        'a price in a row without one': text.replace('failed,,', 'failed,,999'),
        'a value as the code of a row without one': text.replace('failed,', 'failed,999'),
        'a value as the reason of a row without one': text.replace('says failed', 'paid 999 USD'),
        'a false total in the column of price ids': `${text},,,,,,,,Total 999`,
        'a footnote in the column of price ids': `${text},,,,,,,,in thousands`,
        'a footnote in the column of prices': `${text},,,,,Values in GBP`,
      },
      invalid: {
        'an amount': text.replace(',1.2,', ',12,'),
        'a day': text.replace('01/04/2025', '05/04/2025'),
        'a false total': `${text},Total,,,,,999`,
        'a false converted total': `${text},Total,,,,,${total},,,999`,
        'a converted value in a row without one': text.replace('says failed",', '$&999'),
        'a payment above the header': `01/04/2025 10:00,Eve,5,paid,,,999\n${text}`,
      },
    }
    for (const [verdict, tables] of Object.entries(edits)) {
      for (const [edit, table] of Object.entries(tables)) assert.equal(await getVerdict(table, list), verdict, edit)
    }
  })

  it('is not proven if a number has become approximate or exact, or has got a second sign', async (t) => {
    const table =
      'Time,ETH\n2025-04-01T10:05Z,5.17\n2025-04-01T11:05Z,-0.25\n2025-04-01T12:05Z,ca. 2.5\n2025-04-01T13:05Z,3.5 ETH\n'
    const { text, list } = await value(t, [table])
    const edit = (from: string, to: string) => getVerdict(text.replace(`Z,${from},`, `Z,${to},`), list)

    for (const amount of ['~5.17', 'about 5.17', '5.17+'])
      assert.equal(await edit('5.17', amount), 'not proven', amount)
    for (const amount of ['--0.25', '-0.25-', '+-0.25', '(-0.25)', '−−0.25'])
      assert.equal(await edit('-0.25', amount), 'not proven', amount)
    assert.equal(await edit('ca. 2.5', '2.5'), 'not proven')
    assert.equal(await edit('3.5 ETH', '3.5+ ETH'), 'not proven')

    // The last one leaves the sheet without a common decimal mark.
    for (const amount of ['(0.25)', '0.25-', '−0.25', '-2.5E-01', '"-0,25"'])
      assert.equal(await edit('-0.25', amount), 'matches', amount)
  })

  it("is not proven if a workbook's format shows another number", async (t) => {
    const { bytes, list } = await value(t, [await writeXlsx({ sheets: [{ name: 'Shop', rows: createRows(2) }] })])
    assert.equal(await getVerdict(await replaceNumberFormat(bytes, '0.00', '#,##0.00'), list), 'matches')
    assert.equal(await getVerdict(await replaceNumberFormat(bytes, '0.00', '"1"0.00'), list), 'not proven')
  })

  it('is not proven if a format disguises any cell that is compared, also in a row without a value', async (t) => {
    const rows = [
      ['Sales'],
      ['Time', 'ETH', 'Status', 'Name'],
      ['2025-04-01T10:05Z', 2, 'paid', 'Ada'],
      ['2025-04-02T10:05Z', 0.5, 'cancelled', 'Ben'],
      ['Checked'],
    ]
    const getVerdictWith = async (key: string, format: string) => {
      const cells = new Map([[key, { style: { numFmt: '0.0000' } }]])
      const { bytes, list } = await value(t, [await writeXlsx({ sheets: [{ name: 'Shop', rows, cells }] })])
      return getVerdict(await replaceNumberFormat(bytes, '0.0000', format), list)
    }
    for (const key of ['0,0', '1,3', '2,2', '3,2', '4,0']) {
      assert.equal(await getVerdictWith(key, ';;;"paid"'), 'not proven', key)
    }
    assert.equal(await getVerdictWith('3,1', '"1"0.0'), 'not proven')
    assert.equal(await getVerdictWith('3,1', '0.0%'), 'not proven')
    assert.equal(await getVerdictWith('3,1', '0.0'), 'matches')
    assert.equal(await getVerdictWith('3,3', ';;;"Cleo"'), 'matches')
  })

  it('is not proven if a format shows another total', async (t) => {
    const { bytes, list, valued } = await value(t, [
      await writeXlsx({ sheets: [{ name: 'Shop', rows: createRows(2) }] }),
    ])
    const [{ rows } = assert.fail()] = (await readXlsx(bytes)).sheets
    const column = rows[0]?.findIndex((name) => typeof name === 'string' && name.startsWith('Value')) ?? -1
    const totalRow = ['Total', ...Array.from({ length: column - 1 }, () => null), Number(valued.total)]
    const getVerdictWith = async (numFmt: string) => {
      const cells = new Map([[`${rows.length},${column}`, { style: { numFmt } }]])
      return getVerdict(await writeXlsx({ sheets: [{ name: 'Shop', rows: [...rows, totalRow], cells }] }), list)
    }
    assert.deepEqual([await getVerdictWith('0.00'), await getVerdictWith('"1"0.00')], ['matches', 'not proven'])
  })

  it('is not proven if a format hides a proof code', async (t) => {
    const { bytes, list } = await value(t, [await writeXlsx({ sheets: [{ name: 'Shop', rows: createRows(2) }] })])
    const [{ rows } = assert.fail()] = (await readXlsx(bytes)).sheets
    const getVerdictWith = async (numFmt: string) =>
      getVerdict(
        await writeXlsx({ sheets: [{ name: 'Shop', rows, cells: new Map([['1,2', { style: { numFmt } }]]) }] }),
        list,
      )
    assert.deepEqual([await getVerdictWith('@'), await getVerdictWith(';;;')], ['matches', 'not proven'])
  })

  it("matches if the author's status column shows percentages, but not if the amounts do", async (t) => {
    const rows = [
      ['Time', 'ETH', 'Paid'],
      ['2025-04-01T10:05Z', 2, 1],
    ]
    const getVerdictWithPercentIn = async (key: string) => {
      const cells = new Map([[key, { style: { numFmt: '0%' } }]])
      const workbook = await writeXlsx({ sheets: [{ name: 'Shop', rows, cells }] })
      const { bytes, list } = await value(t, [workbook], { amount: 'ETH' })
      return getVerdict(bytes, list)
    }
    assert.equal(await getVerdictWithPercentIn('1,2'), 'matches')
    assert.equal(await getVerdictWithPercentIn('1,1'), 'not proven')
  })

  it('is not proven if the sheets or rows of a workbook were rearranged', async (t) => {
    const original = [
      { name: 'Shop', rows: createRows(1) },
      { name: 'Club', rows: createRows(2) },
      { name: 'Summary', rows: [['Total', 3]] },
    ]
    const { bytes, list } = await value(t, [await writeXlsx({ sheets: original })], { sent: 'none' })
    const sheets = (await readXlsx(bytes)).sheets.map(({ name, rows }) => ({ name, rows }))
    const [shop = assert.fail(), club = assert.fail()] = sheets
    assert.equal(await getVerdict(bytes, list), 'matches')
    assert.equal(await getVerdict(await writeXlsx({ sheets }), list), 'matches')

    const parts = await unpackParts(bytes)
    const hiddenRow = parts[SHEET_PATH]?.replace('<row r="2"', '$& hidden="1"') ?? ''
    const struckOut = new Map([['1,0', { value: shop.rows[1]?.[0] ?? null, style: { font: { strikethrough: true } } }]])
    const edits = {
      'swapped names': writeXlsx({
        sheets: [
          { ...shop, name: 'Club' },
          { ...club, name: 'Shop' },
        ],
      }),
      'a moved payment': writeXlsx({ sheets: [{ ...shop, rows: [...shop.rows, ...club.rows.slice(1)] }] }),
      'a new sheet': writeXlsx({ sheets: [...sheets, { name: 'Final', rows: createRows(9) }] }),
      'a hidden sheet': writeXlsx({ sheets: [shop, { ...club, hidden: true }] }),
      'a struck-out time': writeXlsx({ sheets: [{ ...shop, cells: struckOut }, club] }),
      'a hidden row': packParts({ ...parts, [SHEET_PATH]: hiddenRow }),
    }
    for (const [edit, table] of Object.entries(edits))
      assert.equal(await getVerdict(await table, list), 'not proven', edit)
  })

  it('blames the proof if its list of payments is damaged', async (t) => {
    const { text, list } = await value(t, [TABLE], { dates: 'day-first' })
    const damages = [
      { payments: list.payments?.slice(4) },
      { payments: undefined },
      { ledger: 'AAAA' },
      { payments: 'AAAA', ledger: 'AAAA' },
      { payments: undefined, ledger: undefined },
      { payments: undefined, checksum: undefined },
      { payments: 'AA A', ledger: 'AAA', checksum: undefined },
    ]
    assert.equal(reportDamagedProof(list), undefined)
    assert.equal(reportDamagedProof({ ...list, checksum: undefined }), undefined)
    for (const damage of damages) {
      const damaged = { ...list, ...damage }
      assert.match(reportDamagedProof(damaged)?.doubt ?? '', /proof/)
      const { comparisons, unmatched } = await matchSheets(toFiles([text]), [damaged])
      assert.match(comparisons.get(damaged)?.doubt ?? '', /proof/)
      assert.deepEqual(unmatched, [])
    }
  })
})

describe('an untouched table', () => {
  it('matches in the encoding that its proof names', async (t) => {
    const table =
      'Date (UTC);Client;Montant ETH;Statut\n2025-04-01 11:05;Hélène Frédéric;1;payé\n2025-04-02 13:05;Luc;4;annulé\n'
    const { bytes, list } = await value(t, [Buffer.from(table, 'latin1')], { encoding: 'windows-1252' }, RATES)
    assert.equal(await getVerdict(bytes, list), 'matches')
    assert.equal(await getVerdict(Buffer.from(bytes).toString('latin1'), list), 'matches')
  })

  it('shows a corrected amount or time, and so does its verdict', async (t) => {
    const { text, list } = await value(t, [TABLE], { dates: 'day-first', row: ['3=1.125', '4=2025-04-02 12:00'] })
    assert.match(text, /,Correction\n.*,amount set to 1\.125\n.*,time set to 2025-04-02 12:00\n/)
    const { isRight, sentence } = await compareSheets(toFiles([text]), list)
    assert.deepEqual([isRight, /row 3 .*1\.125.* row 4 /.test(sentence)], [true, true])
    assert.equal(await getVerdict(text.replace('amount set to 1.125', ''), list), 'invalid')
  })

  it('matches even if it has neither a header nor a valued row', async (t) => {
    const [ether, tokens] = ['ETH', 'USDC'].map((asset) => [
      ['2025-04-01T10:05Z', 2, asset],
      ['2025-04-01T11:05Z', 3, asset],
    ]) as [CellValue[][], CellValue[][]]
    const { tables, list } = await value(t, [ether.join('\n'), tokens.join('\n')])
    const { comparisons, unmatched } = await matchSheets(toFiles(tables), [list])
    assert.deepEqual([comparisons.get(list)?.isRight, unmatched], [true, []])

    const edited = tables.map((table) => Buffer.from(table).toString().replace(',3,USDC', ',4,USDC'))
    assert.ok((await compareSheets(toFiles(edited), list)).rows.some(({ state }) => state === 'changed'))

    const sheets = [
      { name: 'Ether', rows: ether },
      { name: 'Tokens', rows: tokens },
    ]
    const workbook = await value(t, [await writeXlsx({ sheets })])
    assert.equal(await getVerdict(workbook.bytes, workbook.list), 'matches')
  })

  it('is matched with its proof even if it has no valued row', async (t) => {
    const first = await value(t, [createTable('ETH')])
    const second = await value(t, [createTable('ETH'), `Tokens\n${createTable('USDC')}`])
    const tables = toFiles([...first.tables, ...second.tables])
    const { comparisons, unmatched } = await matchSheets(tables, [first.list, second.list])
    assert.deepEqual([Array.from(comparisons.values(), ({ isRight }) => isRight), unmatched], [[true, true], []])

    const copy = { name: 'a copy', bytes: second.bytes }
    assert.deepEqual(await dropReplacedSheets(tables, [copy]), tables.toSpliced(1, 1))
  })
})

it('a proof keeps no cells of an ignored column, which the user may delete before sharing the table', async (t) => {
  const table = 'Time,ETH,Recipient\n2025-04-01T10:05Z,1,Margaret\n2025-04-02T10:05Z,2,Theodore\n'
  const { text, list } = await value(t, [table], { ignore: 'Recipient' })
  const sharedText = text.replaceAll(/,(?:Recipient|Margaret|Theodore)/g, '')
  const comparison = await compareSheets(toFiles([sharedText]), list)
  assert.equal(comparison.isRight, true)
  assert.doesNotMatch(JSON.stringify(comparison), /margaret|theodore/i)
})

/** Empties the cell A2, which refers to the workbook's first string. */
async function emptyCell(workbook: Uint8Array, replacement: string): Promise<Uint8Array> {
  const parts = await unpackParts(workbook)
  const sheet = parts[SHEET_PATH]?.replace(/<c r="A2".*?(?:\/>|<\/c>)/, replacement) ?? assert.fail()
  return packParts({ ...parts, [SHEET_PATH]: sheet })
}

describe('an empty shared string', () => {
  const rows = [
    ['Status', 'Date (UTC)', 'ETH'],
    ['Status', '2025-04-01 10:05', 1],
  ]

  it('is read as an empty cell', async () => {
    for (const end of ['/>', '></c>', '><v/></c>', '><v></v></c>', '><v> </v></c>']) {
      const bytes = await emptyCell(
        await writeXlsx({ sheets: [{ name: 'Sheet1', rows }] }),
        `<c r="A2" s="0" t="s"${end}`,
      )
      const { grids } = await openSpreadsheet({ name: 'a.xlsx', bytes })
      assert.equal(formatCell(grids[0]?.rows[1]?.[0]), '', end)
    }
  })

  it("only matches a proof that has the workbook's first string there if an earlier release has made it", async (t) => {
    const { bytes, list } = await value(t, [await writeXlsx({ sheets: [{ name: 'Sheet1', rows }] })], {
      types: 'status',
    })
    const emptied = await emptyCell(bytes, '<c r="A2" s="0" t="s"/>')
    assert.equal(await getVerdict(emptied, list), 'invalid')

    const parts = await unpackParts(emptied)
    const { key } = parseProofCode(/1-[A-Z2-7]{26}/.exec(parts[SHEET_PATH] ?? '')?.[0]) ?? assert.fail()
    const payments = unseal('payments', list.payments, key) ?? assert.fail()
    const [sheet = assert.fail()] = unseal('ledger', list.ledger, key) ?? []
    const { mapping, amountColumns, rows: unvaluedRows } = sheet
    const sealer = createSealer()
    const earlierList = {
      ...list,
      ...sealer.seal({ payments, ledger: [{ mapping, amountColumns, rows: unvaluedRows }] }),
    }
    const earlierSheet = parts[SHEET_PATH]?.replace(`1-${key}`, sealer.createCode(0)) ?? assert.fail()
    const earlierTable = await packParts({ ...parts, [SHEET_PATH]: earlierSheet })

    const { isRight, sentence } = await compareSheets(toFiles([earlierTable]), earlierList)
    assert.deepEqual([isRight, sentence.includes('empty cells')], [true, true])
    assert.equal(await getVerdict(await emptyCell(earlierTable, '<c r="A2"></c>'), earlierList), 'invalid')
  })
})
