import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeXlsx } from 'hucre/xlsx'
import { formatMappingFile } from '../../../../../src/addons/payments/mapping/mapping-file.ts'
import { TREATMENTS } from '../../../../../src/addons/payments/mapping/mapping.ts'
import { applyMapping } from '../../../../../src/addons/payments/mapping/apply-mapping.ts'
import type { Answers, QuestionError } from '../../../../../src/addons/payments/mapping/questions.ts'
import { createMappingFile } from '../../../../../src/addons/payments/read-files.ts'
import { changeTreatment, groupRows } from '../../../../../src/addons/payments/mapping/review.ts'
import { listFileCautions } from '../../../../../src/addons/payments/summary.ts'
import { createParts, createSheetXml, createTextRow, packParts } from '../../../../helpers/addons/payments/workbooks.ts'
import { parsePaymentTimeZone } from '../../../../../src/addons/payments/cells/time-zones.ts'
import {
  readOutcomes,
  readQuestions,
  readTable,
  saveMapping,
} from '../../../../helpers/addons/payments/payment-tables.ts'

const PLAIN = 'Time,Amount\n@1,0.85\n@2,0.3'

describe('a proposed mapping without open questions', () => {
  const cases: Readonly<Record<string, readonly [table: string, outcomes: string]>> = {
    'an occasional note that mentions another asset': [
      'Time,Amount,Note\n@1,0.85,\n@2,0.3,BTC conference',
      '0.85, 0.3',
    ],
    'assets after their amounts': ['Buy,Cur.,Sell,Cur.,Time\n0.85,ETH,900,USD,@1\n400,USD,0.3,ETH,@2', '0.85, -0.3'],
    'assets before their amounts': ['Cur.,Buy,Cur.,Sell,Time\nETH,0.85,USD,900,@1\nUSD,400,ETH,0.3,@2', '0.85, -0.3'],
  }
  for (const [title, [table, outcomes]] of Object.entries(cases)) {
    it(`is applied to ${title}`, async () => assert.equal(await readOutcomes(table), outcomes))
  }

  it('reads times that end with the year', async () => {
    const [file] = await readTable('Time,ETH\nTue Sep 01 12:00:00 EDT 2026,0.85', { timezone: 'UTC' })
    assert.equal(file?.sheets[0]?.payments[0]?.timeMs, Date.parse('2026-09-01T16:00:00Z'))
  })
})

describe('content that casts doubt on a default', () => {
  const cases: Readonly<
    Record<string, readonly [table: string, answers: Answers, outcomes: string, fileName?: string]>
  > = {
    'pairs of other assets': ['Time,What,Amount\n@1,SOL_USDT,3.5', { asset: 'What' }, 'other-asset'],
    'unfamiliar tickers': ['Time,What,Amount\n@1,ZRX,3.5\n@2,KNC,1', { asset: 'What' }, 'other-asset, other-asset'],
    'a ticker in the header': ['Time,Amount (ADA)\n@1,3.5', { unit: 'ADA' }, 'other-asset'],
    'a file name': [PLAIN, { sent: 'all' }, '-0.85, -0.3', 'withdrawals-2026.csv'],
    'a title': [`Withdrawal history\n${PLAIN}`, { sent: 'withdrawal' }, '-0.85, -0.3'],
    'a fee and an address': ['Time,Coin,Amount,Fee,Address\n@1,ETH,2,0.001,0xa', { sent: 'all' }, '-2'],
    'a column about withdrawals': ['Time,Amount,Withdrawal ID\n@1,0.5,a', { sent: 'all' }, '-0.5'],
    'a second asset': ['Time,Coin,Token,Amount\n@1,ETH,BETH,0.5', { sent: 'all' }, '-0.5'],
    'nothing but payouts': ['Time,Type,ETH\n@1,Payout,0.5', { sent: 'none' }, '0.5'],
    'a pair that is priced in ether': [
      'Time,Pair,Side,Quantity,Cost\n@1,ETH/USD,buy,2,5000\n@2,UNI/ETH,buy,100,0.25\n@3,UNIETH,sell,-50,0.125',
      { otherSide: 'Cost' },
      '2, -0.25, 0.125',
    ],
    'ether in a note': ['Time,Coin,Amount,Note\n@1,USDC,-900,Converted to 0.3 ETH', { otherSide: 'Note' }, '0.3'],
    'a note that is beside the point': [
      'Time,Coin,Amount,Note\n@1,USDC,900,Instead of 0.3 ETH',
      { otherSide: 'none' },
      'other-asset',
    ],
  }
  for (const [title, [table, answers, outcomes, name = 'a.csv']] of Object.entries(cases)) {
    it(`causes one question, which a saved mapping doesn't repeat: ${title}`, async () => {
      const questions = await readQuestions(table, { name })
      assert.deepEqual(
        questions.map(({ option }) => option),
        Object.keys(answers),
      )
      assert.equal(await readOutcomes(table, { name, ...answers }), outcomes)
      assert.equal(
        await readOutcomes(table, { name, mapping: await saveMapping(table, { name, ...answers }) }),
        outcomes,
      )
    })
  }

  it('is absent from a plain table, whose direction is stated', async () => {
    const [file] = await readTable(PLAIN)
    assert.match(listFileCautions(file ?? assert.fail()).join(), /taken as received.*--sent all/)
    assert.equal(await readOutcomes(PLAIN, { sent: 'all' }), '-0.85, -0.3')
  })

  it('is settled by a recognized asset column, or by --amount', async () => {
    assert.equal(await readOutcomes('Time,What,Amount\n@1,ETH_USDT,2\n@2,SOL_USDT,3.5'), '2, other-asset')
    assert.equal(await readOutcomes('Time,Via,Amount\n@1,ZRX,2', { amount: 'Amount' }), '2')
  })

  it("doesn't include ordinary words in upper case", async () => {
    for (const note of ['ALL GOOD', 'TOP UP', 'YES', '20 USD']) {
      assert.equal(await readOutcomes(`Time,Amount (NET),Note\n@1,0.85,${note}`), '0.85')
    }
  })

  it("doesn't include a token's network or the currency of a fee", async () => {
    assert.equal(
      await readOutcomes('Time,Coin,Amount,Network,Fee\n@1,ETH,-2,ETH,0\n@2,USDC,9,ETH,0.001 ETH'),
      '-2, other-asset',
    )
  })
})

describe('an ambiguous word', () => {
  const cases: Readonly<Record<string, readonly [table: string, answers: readonly string[]]>> = {
    'next to an amount': ['Time,ETH\n@1,2\n@2,refund 0.1 ETH', ['3=in']],
    'in the header of a yes-or-no column': ['Time,ETH,Refund?\n@1,2,no\n@2,0.1,yes', ['out=in']],
    'as both the type and the amount, but only one': [
      'Time,Type,ETH\n@1,deposit,2\n@2,refund,refund 0.1 ETH',
      ['refund=in'],
    ],
    'as the only type': ['Time,Type,ETH\n@1,Verkauf,2', ['verkauf=in']],
    'that a clear column confirms': ['Time,Type,Direction,ETH\n@1,buy,in,2\n@2,sell,out,0.1', []],
    'in a table with signs': ['Time,Type,ETH\n@1,buy,2\n@2,sell,-0.1', []],
  }
  for (const [title, [table, answers]] of Object.entries(cases)) {
    it(`causes ${answers.length > 0 ? 'a' : 'no'} question ${title}`, async () => {
      const questions = await readTable(table).then(
        () => [],
        (error: QuestionError) => error.questions,
      )
      assert.deepEqual(
        questions.map((question) => question.answers[0]),
        answers,
      )
    })
  }

  const refund = 'Time,ETH\n@1,2\n@2,refund 0.1 ETH'

  it('next to an amount causes a question with any mapping that has no answer for its row', async () => {
    assert.equal((await readQuestions(refund, { mapping: await saveMapping('Time,ETH\n@1,2') }))[0]?.option, 'row')

    const mapping = await saveMapping(refund, { row: ['3=in'] })
    assert.equal(await readOutcomes(refund, { mapping }), '2, 0.1')
    assert.equal((await readQuestions('Time,ETH\n@3,refund 0.2 ETH', { mapping }))[0]?.option, 'row')
  })
})

describe('an offered answer', () => {
  it('identifies a column by its letter if another column has the same header', async () => {
    const table = 'Time,Amount,Quantity,Amount\n@1,0.85,0.3,n/a'
    assert.deepEqual((await readQuestions(table))[0]?.answers, ['column B', 'Quantity'])
  })

  it('keeps the other side that a mapping already reads', async () => {
    const header = 'Time,Pair,Amount,Cost,Note\n@1,UNI/ETH,-100,0.25,'
    const mapping = await saveMapping(header, { otherSide: 'Cost' })
    const table = `${header}\n@2,UNI/USD,5,40,Instead of 0.3 ETH`
    const otherSide = (await readQuestions(table, { mapping }))[0]?.answers.at(-1)
    assert.equal(await readOutcomes(table, { mapping, otherSide }), '0.25, other-asset')
  })
})

describe('a saved mapping', () => {
  const header = 'Date;Kind;Name;Amount;Coin'
  const november = `${header}\n01/11/2026 10:00;Tip;Ada;1,250;ETH2\n02/11/2026 10:00;Rent;Ben;0,500;ETH\n03/11/2026 10:00;Rent;Cleo;9;ETH`
  const answers: Answers = {
    dates: 'day-first',
    timezone: '+01:00',
    decimal: 'comma',
    alias: ['ETH2=ETH'],
    treat: ['tip=in', 'rent=out'],
    row: ['4=skip'],
  }

  it("reads next month's file without options, and asks only about new values", async () => {
    const mapping = await saveMapping(november, answers)
    const december = `Report\n${header}\n01/12/2026 10:00;Rent;Ben;1,500;ETH\n02/12/2026 10:00;Tip;Dora;2;ETH2`
    const [file] = await readTable(december, { mapping })
    assert.deepEqual(
      file?.sheets[0]?.payments.map(({ amount, timeMs }) => [amount, new Date(timeMs).toISOString()]),
      [
        ['-1.5', '2026-12-01T09:00:00.000Z'],
        ['2', '2026-12-02T09:00:00.000Z'],
      ],
    )
    const extended = `${december}\n03/12/2026 10:00;Deposit;Eve;4;ETH`
    assert.deepEqual(
      (await readQuestions(extended, { mapping })).map((question) => question.answers[0]),
      ['deposit=in'],
    )
    assert.equal(await readOutcomes(extended, { mapping, treat: ['deposit=in'] }), '-1.5, 2, 4')
  })

  it('moves an override along with its row', async () => {
    const mapping = await saveMapping(november, answers)
    const [, ...rows] = november.split('\n')
    assert.equal(await readOutcomes([header, ...rows.toReversed()].join('\n'), { mapping }), 'no-payment, -0.5, 1.25')
  })

  it('still notices totals, remarks and a file of the opposite direction', async () => {
    const mapping = await saveMapping('Time,Note,ETH\n@1,,1', { name: 'withdrawals.csv', sent: 'all' })
    assert.equal(
      await readOutcomes('Time,Note,ETH\n@1,,1\n@2,,2\n,Total,3', { mapping, name: 'withdrawals.csv' }),
      '-1, -2, no-payment',
    )
    assert.equal(
      (await readQuestions('Time,Note,ETH\n@1,cancelled,1', { mapping, name: 'withdrawals.csv' }))[0]?.option,
      'types',
    )
    assert.equal((await readQuestions('Time,Note,ETH\n@1,,1', { mapping, name: 'deposits.csv' }))[0]?.option, 'treat')
  })

  it('can be written by hand, or completed after a question', async () => {
    const table = 'When,Left,Right,Kind\n@1,1,5,Gift\n@2,2,7,constructor'
    const types = [{ column: 'Kind', values: { Gift: 'out', constructor: 'skip' } }]
    const mapping = JSON.stringify({ version: 1, tables: [{ time: 'When', amounts: [{ column: 'Right' }], types }] })
    assert.equal(await readOutcomes(table, { mapping }), '-5, no-payment')
    const { partialMapping } = (await readTable(table, { amount: 'Left' }).catch(
      (error: unknown) => error,
    )) as QuestionError
    const mappingFile = partialMapping ?? assert.fail()
    assert.equal(await readOutcomes(table, { mapping: mappingFile.replaceAll('null', '"in"') }), '1, 2')
  })

  it('is rejected if it is malformed or was made for other columns', async () => {
    const mapping = await saveMapping(PLAIN)
    const errors = [
      ['{', /not JSON/],
      [mapping.replace('"aliases"', '"alias"'), /tables\[0\]\.alias is an unknown field/],
      [JSON.stringify({ version: 2, tables: [{ amounts: [{ column: 'ETH' }] }] }), /tables\[0\] needs "time"/],
      [JSON.stringify({ version: 2, tables: [{ time: 'Time' }] }), /a column to value/],
      [mapping.replace('"version": 2', '"version": 3'), /version is 3/],
      [mapping.replace('"aliases": {}', '"aliases": { "constructor": 1 }'), /aliases\.constructor is 1/],
      [mapping.replace('"rows": []', '"rows": [{ "row": 2, "amount": 1 }]'), /rows\[0\]\.amount must be a string/],
      [await saveMapping('Time,ETH\n@1,1'), /other columns/],
    ] as const
    for (const [text, message] of errors)
      await assert.rejects(async () => readTable(PLAIN, { mapping: text }), { message })
  })

  it('keeps leaving out a sheet, but reads new ones', async () => {
    const mapping = await saveMapping(await createSheets('May', 'Plan'), { sheet: 'May' })
    assert.equal(await readOutcomes(await createSheets('May', 'Plan', 'June'), { mapping }), '1, 3')
  })
})

/** Creates a workbook whose first sheet has a payment of 1 ETH, the second one of 2 ETH, and so on. */
function createSheets(...names: readonly string[]): Promise<Uint8Array> {
  const sheets = names.map((name, index) => ({
    name,
    rows: [
      ['Time', 'ETH'],
      [`2026-11-0${index + 1}T10:00Z`, index + 1],
    ],
  }))
  return writeXlsx({ sheets })
}

describe('a refused row', () => {
  const rows: Readonly<Record<string, readonly [row: string, answers: Answers, outcome: string]>> = {
    'an unclear asset': ['@3,Ben,2,EHT', { alias: ['EHT=ETH'] }, '2'],
    'an unclear asset that is another one': ['@3,Ben,2,ETH3', { alias: ['ETH3=other'] }, 'other-asset'],
    'no asset': ['@3,Ben,2,', { row: ['4=2'] }, '2'],
    'no amount': ['@3,Ben,,ETH', { row: ['4=-2'] }, '-2'],
    'a broken amount': ['@3,Ben,#REF!,ETH', { row: ['4=skip'] }, 'no-payment'],
    'a split amount': ['@3,Ben,1,5,ETH', { row: ['4=1.5'], ignore: 'E' }, '1.5'],
    'no time': [',Ben,2,ETH', { row: ['4=2026-11-03T10:00Z'] }, '2'],
    'a future time': ['2062-11-03T10:00Z,Ben,2,ETH', { row: ['4=2026-11-03 10:00 +01:00'] }, '2'],
    'the sum of the others': ['@3,Ben,0.55,ETH', { row: ['4=count'] }, '0.55'],
  }
  for (const [title, [row, answers, outcome]] of Object.entries(rows)) {
    it(`is resolved by the mapping if it has ${title}`, async () => {
      const table = `Time,Name,Amount,Coin\n@1,Ada,0.85,ETH\n@2,Ada,-0.3,ETH\n${row}`
      assert.equal(await readOutcomes(table), '0.85, -0.3, refused')
      assert.equal(await readOutcomes(table, { mapping: await saveMapping(table) }), '0.85, -0.3, refused')
      assert.equal(await readOutcomes(table, { mapping: await saveMapping(table, answers) }), `0.85, -0.3, ${outcome}`)
    })
  }

  it('is not caused by a trailing empty cell', async () => {
    assert.equal(await readOutcomes('Time,ETH,Id\n@1,0.85,7,\n@2,2,8,'), '0.85, 2')
  })

  it('cannot be resolved by a mistyped option', async () => {
    for (const answers of [
      { row: ['9=skip'] },
      { row: ['2=skipp'] },
      { row: ['b.csv:2=skip'] },
      { treat: ['gift=in'] },
      { alias: ['ETH2'] },
    ]) {
      await assert.rejects(readTable(PLAIN, answers), { name: 'SpreadsheetError' })
    }
  })
})

describe('the review', () => {
  const table = `Time,Type,Status,Amount,Coin
@1,Deposit,Paid,1,ETH
@2,Deposit,Paid,2,ETH
@3,Withdrawal,Paid,0.5,ETH
@4,Deposit,Failed,7,ETH
@5,Deposit,Paid,900,USDC
,Total,,3.5,ETH`

  it('has one group per asset, type and status', async () => {
    const groups = (await readTable(table))[0]?.sheets.flatMap(groupRows) ?? []
    assert.deepEqual(
      groups.map(({ asset, label, rows, sum, treatment }) => [asset, label, rows.length, sum, treatment].join(' | ')),
      [
        'ETH | deposit, paid | 2 | 3 | as signed',
        'ETH | withdrawal, paid | 1 | -0.5 | out',
        'ETH | deposit, failed | 1 | 7 | skip',
        'ETH | total | 1 | 3.5 | skip',
        'USDC | deposit, paid | 1 | 900 | other asset',
      ],
    )
  })

  it('changes exactly the chosen group, also after saving', async () => {
    const [file = assert.fail()] = await readTable(table.replace(',Total,', '@6,Total,'))
    const [read = assert.fail()] = file.sheets
    for (const group of groupRows(read).filter(({ asset }) => asset === 'ETH')) {
      for (const treatment of TREATMENTS.filter((other) => other !== 'as signed')) {
        const changed = applyMapping(read, changeTreatment(group, treatment))
        const [reread] = await readTable(table.replace(',Total,', '@6,Total,'), {
          mapping: formatMappingFile(createMappingFile([{ ...file, sheets: [changed] }])),
        })
        const payments = reread?.sheets[0]?.payments ?? []
        const isInGroup = ({ row }: { row: number }): boolean => group.rows.includes(row)
        const signs = payments.filter(isInGroup).map(({ amount }) => (amount.startsWith('-') ? 'out' : 'in'))
        assert.deepEqual(signs, treatment === 'skip' ? [] : group.rows.map(() => treatment))
        const listOthers = (list: typeof payments) =>
          list.filter((payment) => !isInGroup(payment)).map(({ row, amount }) => [row, amount])
        assert.deepEqual(listOthers(payments), listOthers(read.payments))
      }
    }
  })
})

describe('limits', () => {
  it('apply to payments, not to empty rows or other assets', async () => {
    const table = `Time,Amount,Coin\n@1,0.85,ETH\n${'@2,5,USDC\n'.repeat(10_001)}${',,\n'.repeat(300_000)}`
    assert.equal((await readTable(table))[0]?.sheets[0]?.payments.length, 1)
  })

  it('are reported for rows and bytes', async () => {
    await assert.rejects(readTable(`Time,ETH\n${'a,1\n'.repeat(200_000)}`), { message: /more than 200,000 rows/ })
    await assert.rejects(readTable(new Uint8Array(50_000_001)), { message: /more than 50 MB/ })
  })

  it('ignore formatted cells', async () => {
    const bytes = createWorkbook('<row r="1048576"><c r="XFD1048576" s="0"/></row>')
    assert.equal(await readOutcomes(await bytes), '2')
    const tooLong = createWorkbook('<row r="300000"><c r="A300000"><v>1</v></c></row>')
    await assert.rejects(readTable(await tooLong), { message: /more than 200,000 rows/ })
  })
})

/** Creates a workbook with one payment, and adds raw XML to its sheet. */
async function createWorkbook(rowsXml: string): Promise<Uint8Array> {
  const table = createTextRow('Time', 'ETH') + createTextRow('2026-11-01T10:00Z', '2')
  return packParts(createParts(createSheetXml(table + rowsXml)))
}

describe('fixed offsets', () => {
  it('are accepted as users type them', () => {
    const typed = ['+01:00', '-5', 'UTC+0530', '+00:00', 'Asia/Tokyo', '+25:00', 'CET']
    assert.deepEqual(typed.map(parsePaymentTimeZone), [
      '+01:00',
      '-05:00',
      '+05:30',
      'UTC',
      'Asia/Tokyo',
      undefined,
      undefined,
    ])
  })

  it('are read from a header or from the option', async () => {
    for (const [header, timezone] of [
      ['Date (+01:00)', undefined],
      ['Date (+01:00)', 'UTC'],
      ['Date', '+01:00'],
    ] as const) {
      const [file] = await readTable(`${header},ETH\n2026-07-01 14:05,1`, { timezone })
      assert.equal(file?.sheets[0]?.payments[0]?.timeMs, Date.parse('2026-07-01T13:05Z'))
    }
  })
})
