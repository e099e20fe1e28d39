import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeXlsx } from 'hucre/xlsx'
import type { PriceOptions } from '../../../../src/client/client.d.ts'
import { type Answers, QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { type PaymentFile, readPaymentFiles } from '../../../../src/addons/payments/read-files.ts'
import { listFileCautions } from '../../../../src/addons/payments/summary.ts'
import { openPayments } from '../../../../src/addons/payments/value-files.ts'
import { readAcceptingText } from '../../../helpers/addons/payments/payment-tables.ts'

const NOW = Date.parse('2026-12-21T12:00:00Z')
/** In the tables below, these letters stand for two times. */
const TIMES: Readonly<Record<string, string>> = { A: '2026-11-05T14:05:00Z', B: '2026-11-16T09:30:00Z' }

function open(
  contents: readonly (string | Uint8Array)[],
  answers: Answers = {},
  read = readAcceptingText,
): Promise<readonly PaymentFile[]> {
  const named = contents.map((content, index) => {
    const text = typeof content === 'string' && content.replace(/@([AB])/g, (_, name: string) => TIMES[name] ?? '')
    return { name: `file ${index}`, bytes: Buffer.from(text || content) }
  })
  return read(named, { base: 'ETH', nowMs: NOW, answers })
}

/** What becomes of each line: the letter of its time and its amount, or its kind. */
function summarizeLines(files: readonly PaymentFile[]): string {
  const lines = files.flatMap(({ sheets }) =>
    sheets.flatMap(({ payments, others }) => {
      const paid = payments.map(({ row, timeMs, amount }) => {
        const [name = timeMs] = Object.entries(TIMES).find(([, time]) => Date.parse(time) === timeMs) ?? []
        return { row, kind: `${name} ${amount}` }
      })
      return [...paid, ...others].toSorted((a, b) => a.row - b.row)
    }),
  )
  return lines.map(({ kind }) => kind).join(', ')
}

async function listQuestions(contents: readonly (string | Uint8Array)[]): Promise<readonly string[]> {
  const error = await open(contents, {}, readPaymentFiles).catch((thrown: unknown) => thrown)
  assert.ok(error instanceof QuestionError, 'nothing was asked')
  return error.questions.map(({ option }) => option)
}

const BOTH = 'A 0.85, B -0.3'

describe('an unambiguous table', () => {
  const cases: Readonly<Record<string, readonly [text: string, lines: string]>> = {
    'a flag for errors': ['Time,ETH,isError\n@A,0.85,false\n@B,2,true', 'A 0.85, no-payment'],
    'a flag for payments': ['Time,ETH,Paid?\n@A,0.85,yes\n@B,2,', 'A 0.85, no-payment'],
    'types under any heading': ['Time,ETH,What\n@A,0.85,received\n@B,0.3,sent', BOTH],
    'an empty column for what came in': ['Time,ETH received,ETH sent\n@B,,0.3', 'B -0.3'],
    'assets for both directions': [
      'Time,From symbol,To symbol,From amount,To amount\n@A,EUR,ETH,2000,0.85\n@B,ETH,EUR,0.3,700',
      BOTH,
    ],
    'sections for assets': [
      'Time,Name,Amount\nEther,,\n@A,a,0.85\nBitcoin,,\n@B,b,2',
      'no-amount, A 0.85, no-amount, other-asset',
    ],
    'a column for each asset': ['Time,stETH,ETH\n@A,,0.85\n@B,2,', 'A 0.85, no-amount'],
    'assets under any heading': ['Time,Amount,What\n@A,0.85,Ether\n@B,10,Cardano', 'A 0.85, other-asset'],
    'small amounts that nothing names': ['Time,Amount\n@A,0.85\n@B,1.25', 'A 0.85, B 1.25'],
    'Spanish columns for both directions': ['Fecha,Ingresos (ETH),Gastos (ETH)\n@A,0.85,\n@B,,0.3', BOTH],
    'a cancellation in Polish': ['Data,ETH,Status\n@A,0.85,ok\n@B,2,anulowano', 'A 0.85, no-payment'],
    'no amount in an open order': ['Time,ETH,Status\n@A,0.85,Paid\n@B,,Open', 'A 0.85, no-amount'],
    'a currency for its fees': ['Time,Amount,Currency,Fee,Currency\n@A,12,USDC,0.001,ETH', 'other-asset'],
    'a time zone in its title': ['All times are in UTC+8\nDate,ETH\n2026-11-05 22:05,0.85', 'A 0.85'],
    'time zones in a column': ['Date,Time zone,ETH\n2026-11-05 06:05,PST,0.85\n2026-11-16 10:30,Berlin,-0.3', BOTH],
    'dated balances and sums': [
      'Time,Name,ETH\n@A,Balance b/f,12.5\n@A,Ada,0.85\n@B,Ben,-0.3\n@B,November total,0.55',
      `no-payment, ${BOTH}, no-payment`,
    ],
  }
  for (const [name, [text, lines]] of Object.entries(cases)) {
    it(`is read with ${name}`, async () => assert.equal(summarizeLines(await open([text])), lines))
  }
})

describe('an ambiguous row', () => {
  const lines: Readonly<Record<string, string>> = {
    'a mistyped asset': '@B,Ben,2,EHT',
    'a forgotten amount': '@B,Ben,,ETH',
    'control characters in the asset': '@B,Ben,2,\x1b[31mETH\x1b[0m',
    'ditto marks': '@B,Ben,2,""""',
    'midnight for a time': '2026-11-17 00:00,Ben,2,ETH',
    'an error of a spreadsheet': '@B,Ben,#DIV/0!,ETH',
    'a word beside its amount': '@B,Ben,2 or so,',
    'a decimal comma between commas': '@B,Ben,1,5,ETH',
    'the sum of the others': '@B,November,0.55,ETH',
  }
  for (const [name, line] of Object.entries(lines)) {
    it(`is refused with ${name}`, async () => {
      const text = `Time,Name,Amount,Coin\n@A,Ada,0.85,ETH\n@B,Ben,-0.3,ETH\n${line}`
      assert.equal(summarizeLines(await open([text])), `${BOTH}, refused`)
    })
  }
})

describe('an ambiguous table', () => {
  const cases: Readonly<Record<string, readonly [text: string, answers: Answers, lines: string, option?: string]>> = {
    'a pending payment': ['Time,ETH,Status\n@A,0.85,Paid\n@B,2,Pending', { types: 'paid' }, 'A 0.85, no-payment'],
    'an empty state': ['Time,ETH,Status\n@A,0.85,Paid\n@B,2,', { types: 'paid' }, 'A 0.85, no-payment'],
    'a remark': ['Time,ETH,Note\n@A,0.85,\n@B,2,cancelled by Ben', { types: 'other' }, 'A 0.85, no-payment'],
    'a name with "total"': ['Time,ETH,Name\n@A,0.85,Total Energies', { types: 'with total' }, 'A 0.85'],
    'a failure at the end of a type': [
      'Time,ETH,Type\n@A,0.85,Deposit\n@B,2,Deposit failed',
      { types: 'deposit' },
      'A 0.85, no-payment',
    ],
    'a note between its lines': [
      'Time,Amount\n@A,0.85\nThe values in USD follow later\n@B,-0.3',
      { ignore: 'headings' },
      'A 0.85, no-amount, B -0.3',
    ],
    'both sides of a journal': [
      'Time,ETH,Account\n@A,0.85,wallet\n@A,-0.85,sales',
      { treat: ['sales=skip'] },
      'A 0.85, no-payment',
      'ignore',
    ],
    '"paid" beside "received"': ['Time,ETH,Type\n@A,0.85,received\n@B,0.3,paid', { sent: 'paid' }, BOTH],
    'what was bought and sold': ['Time,What,ETH\n@A,Bought,0.85\n@B,Sold,0.3', { sent: 'sold' }, BOTH],
    'a balance that falls': ['Time,ETH,Balance\n@A,0.85,0.85\n@B,0.3,0.55', { sent: 'falling' }, BOTH],
    'marks for debit and credit': ['Time,ETH,S/H\n@A,0.85,S\n@B,0.3,H', { sent: 'H' }, BOTH],
    'addresses only': ['Time,From,To,ETH\n@A,0xa,0xB,0.85\n@B,0xb,0xc,0.3', { sent: '0xB' }, BOTH],
    'a refund in a remark': ['Time,ETH,Note\n@A,0.85,\n@B,0.3,Refund to Ben Oak', { sent: 'refund' }, BOTH],
    'debit and credit': ['Time,Debit,Credit\n@A,0.85,\n@B,,0.3', { amount: 'Debit', out: 'Credit' }, BOTH],
    'the number of articles': ['Time,Qty,Total,Currency\n@A,2,0.85,ETH', { amount: 'Total' }, 'A 0.85'],
    'a running total': ['Time,Change,ETH\n@A,0.85,0.85\n@B,-0.3,0.55', { amount: 'Change' }, BOTH],
    'gwei beside the name of the asset': ['Time,Token,Value\n@A,ETH,850000000', { unit: 'gwei' }, 'A 0.85'],
    'whole numbers that can be dollars': ['Time,Amount\n@A,2240', { unit: 'ETH' }, 'A 2240'],
    'small amounts that can be dollars': ['Time,Amount\n@A,4.75\n@B,9.99', { unit: 'ETH' }, 'A 4.75, B 9.99'],
    'one amount that can be dollars': ['Time,Amount\n@A,0.85\n@B,450.00', { unit: 'ETH' }, 'A 0.85, B 450'],
    'states under any heading': [
      'Time,ETH,Fase\n@A,0.85,Pago\n@B,2,Aberto',
      { types: 'pago' },
      'A 0.85, no-payment',
      'ignore',
    ],
    'types in another language': [
      'Tarih,ETH,İşlem\n@A,0.85,Yatırma\n@B,0.3,Çekme\n@B,1,Yatırma',
      { sent: 'çekme' },
      `${BOTH}, B 1`,
      'ignore',
    ],
    'two dates': ['Date,Arrived,ETH\n@B,@A,0.85', { time: 'Arrived' }, 'A 0.85'],
  }
  for (const [name, [text, answers, lines, option]] of Object.entries(cases)) {
    it(`causes a question with ${name}`, async () => {
      assert.deepEqual(await listQuestions([text]), option === undefined ? Object.keys(answers) : [option])
      assert.equal(summarizeLines(await open([text], answers)), lines)
    })
  }

  it("causes a question if every row's time is noon", async () => {
    const lines = ['05', '06', '07'].map((day) => `2026-11-${day} 12:00,0.85`)
    assert.deepEqual(await listQuestions([['Date (UTC),ETH', ...lines].join('\n')]), ['rule'])
  })

  it('is rejected if an answer lists a value that no row has', async () => {
    const text = 'Time,ETH,Status\n@A,0.85,Paid\n@B,2,Pending'
    await assert.rejects(open([text], { types: 'paid,pendng' }), { message: /"pendng"/ })
  })
})

describe('several tables', () => {
  const header = ['Time', 'Amount']
  const november = { name: 'November', rows: [header, [TIMES['A'] ?? '', 0.85]] }

  it('apply an answer only to the tables that raised the question', async () => {
    const files = ['Time,Value\n@A,850000000000000000', 'Time,Amount\n@B,-0.3']
    assert.equal(summarizeLines(await open(files, { unit: 'wei', sent: 'none' })), BOTH)
  })

  it('keep the built-in types of a known export', async () => {
    const kraken =
      'txid,refid,time,type,subtype,aclass,asset,amount,fee,balance\nL,R,@A,deposit,,,ETH,0.85,0,1\nL,R,@B,trade,,,ETH,-0.3,0,1'
    const own = 'Time,Type,ETH\n@A,deposit,2\n@B,promise,3'
    assert.equal(summarizeLines(await open([kraken, own], { types: 'deposit' })), `${BOTH}, A 2, no-payment`)
  })

  it('are told apart by the names of their sheets', async () => {
    const rows = [header, [TIMES['B'] ?? '', 0.3]]
    const sheets = [november, ...['Withdrawals', 'BTC', 'Summary'].map((name) => ({ name, rows }))]
    const bytes = await writeXlsx({ sheets })
    assert.deepEqual(await listQuestions([bytes]), ['sent', 'sent'])
    const files = await open([bytes], { sent: 'Withdrawals:all,none' })
    assert.equal(summarizeLines(files), `${BOTH}, other-asset`)
    assert.equal(files.flatMap(listFileCautions).at(-1), 'file 0: not read: sheet "Summary"')
  })

  it('are rejected if a sheet with amounts cannot be read', async () => {
    const bytes = await writeXlsx({ sheets: [november, { name: 'December', rows: [header, ['first Monday', 2]] }] })
    await assert.rejects(open([bytes]), { message: /"December".*--sheet "November"/ })
    assert.equal(summarizeLines(await open([bytes], { sheet: 'November' })), 'A 0.85')
  })
})

describe('workbook cells', () => {
  it('keep their day and month if the order of the rows confirms them', async () => {
    const rows = [
      ['Date (UTC)', 'ETH'],
      [new Date(TIMES['A'] ?? ''), 0.85],
      ['16/11/2026 09:30', -0.3],
    ]
    assert.equal(summarizeLines(await open([await writeXlsx({ sheets: [{ name: 'Sales', rows }] })])), BOTH)
  })

  it('are not payments if their amount is struck out', async () => {
    const style = { font: { strikethrough: true } }
    const cells = new Map([
      ['1,1', { value: 'Ada', type: 'string', style }],
      ['2,2', { value: 2, type: 'number', style }],
    ] as const)
    const rows = [
      ['Time', 'Name', 'ETH'],
      [TIMES['A'] ?? '', 'Ada', 0.85],
      [TIMES['B'] ?? '', 'Ben', 2],
    ]
    const bytes = await writeXlsx({ sheets: [{ name: 'Sales', rows, cells }] })
    assert.equal(summarizeLines(await open([bytes])), 'A 0.85, no-payment')
  })

  it('have no time of day at midnight, and no unit in the accounting format', async () => {
    const [at, midnight] = [new Date(TIMES['A'] ?? ''), new Date('2026-11-16')]
    const cells = new Map([
      ['1,1', { value: 0.85, type: 'number', style: { numFmt: '_(* #,##0.00_);_(* (#,##0.00);_(* "-"??_)' } }],
      ['2,0', { value: midnight, type: 'date', style: { numFmt: 'yyyy-mm-dd hh:mm' } }],
    ] as const)
    const rows = [
      ['Date (UTC)', 'ETH'],
      [at, 0.85],
      [midnight, 2],
    ]
    assert.equal(
      summarizeLines(await open([await writeXlsx({ sheets: [{ name: 'Sales', rows, cells }] })])),
      'A 0.85, refused',
    )
  })
})

describe('the accounting currency', () => {
  it('selects a pair that the network signs, and otherwise requires official rates', async () => {
    const named = [{ name: 'a.csv', bytes: Buffer.from(`Time,ETH\n${TIMES['A']},1`) }]
    const request = { pairs: ['ETH-USD', 'ETH-EUR'], client: {} as PriceOptions, nowMs: NOW }
    assert.equal((await openPayments(named, { ...request, answers: { currency: 'eur' } })).pair, 'ETH-EUR')
    await assert.rejects(openPayments(named, { ...request, answers: { currency: 'GBP' } }), {
      message: /ETH-USD, ETH-EUR.*--rates/,
    })
  })
})
