import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sumDecimals } from '../../../../../src/addons/payments/cells/money.ts'
import type { Answers } from '../../../../../src/addons/payments/mapping/questions.ts'
import { readAcceptingText, readTables } from '../../../../helpers/addons/payments/payment-tables.ts'

const ETHERSCAN =
  'Txhash,Blockno,UnixTimestamp,DateTime (UTC),From,To,ContractAddress,Value_IN(ETH),Value_OUT(ETH),CurrentValue @ $3000/Eth,TxnFee(ETH),TxnFee(USD),Historical $Price/Eth,Status,ErrCode,Method'
const LEDGER_LIVE =
  'Operation Date,Status,Currency Ticker,Operation Type,Operation Amount,Operation Fees,Operation Hash,Account Name,Account xpub,Countervalue Ticker,Countervalue at Operation Date,Countervalue at CSV Export'
const KRAKEN = 'txid,refid,time,type,aclass,asset,amount,fee,balance'
const KRAKEN_WITH_WALLET = 'txid,refid,time,type,subtype,aclass,asset,wallet,amount,fee,balance'
const KRAKEN_TRADES = 'txid,ordertxid,pair,time,type,ordertype,price,cost,fee,vol,margin,misc,ledgers'
const BINANCE_TRADES = 'Date(UTC),Market,Type,Price,Amount,Total,Fee,Fee Coin'
const TREZOR = 'Timestamp,Date,Time,Type,Transaction ID,Fee,Fee unit,Address,Label,Amount,Amount unit,Fiat (USD),Other'

const HASH = `0x${'a'.repeat(64)}`
const OTHER_HASH = `0x${'b'.repeat(64)}`
const FILL = '@1,ETHUSDT,BUY,3000,0.5,1500,0,USDT'
const BY_DAY = { rule: 'close' } as const

const table = (...lines: readonly string[]) => lines.join('\n')

/** Creates a shop's table, with one sale of 0.1 ETH on each of these days of November. */
function createSales(idHeader: string, days: readonly number[]): string {
  return table(`Date,${idHeader},ETH`, ...days.map((day, index) => `2026-11-0${day},${idHeader}-${index}-1,0.1`))
}

/** Returns the total amount, followed by each refused row and each warning about duplicates. */
async function summarize(tables: readonly string[], answers?: Answers): Promise<string> {
  const sheets = await readTables(tables, answers)
  const total = sumDecimals(sheets.flatMap(({ payments }) => payments.map(({ amount }) => amount)))
  const parts = [total]
  for (const { name, others, duplicateWarnings = [] } of sheets) {
    for (const { kind, row } of others) if (kind === 'refused') parts.push(`refused ${name}:${row + 1}`)
    for (const { code, rows } of duplicateWarnings) parts.push(`${code} ${name}:${rows.map((row) => row + 1).join()}`)
  }
  return parts.join('; ')
}

type Cases = Readonly<Record<string, readonly [tables: readonly string[], summary: string, answers?: Answers]>>

function check(cases: Cases): void {
  for (const [name, [tables, summary, answers]] of Object.entries(cases)) {
    it(name, async () => assert.equal(await summarize(tables, answers), summary))
  }
}

describe('a transaction in two exports of a known program counts once', () => {
  check({
    "if Etherscan's current value, method and spelling of addresses have changed": [
      [
        table(ETHERSCAN, '0x1,1,1793887500,@5,0xa,0xb,,2,0,6000,0.001,3,2900,,,0x12'),
        table(
          ETHERSCAN.replace('3000', '3100'),
          '0x1,1,1793887500,@5,0xA,0xB,,2,0,6200,0.001,3.1,2900,,,Deposit',
          '0x2,2,1793887512,@5,0xA,0xB,,2,0,6200,0.001,3.1,2900,,,Deposit',
        ),
      ],
      '4',
    ],
    "if Ledger Live's current value has changed": [
      [6000, 6200].map((value) => table(LEDGER_LIVE, `@1,Confirmed,ETH,IN,2,0,0x1,Main,0xa,USD,5900,${value}`)),
      '2',
    ],
    'if Kraken has added a column and fractions of a second': [
      [
        table(KRAKEN, 'L,R,2026-11-01 14:05:12,deposit,currency,XETH,2,0,2'),
        table(KRAKEN_WITH_WALLET, 'L,R,2026-11-01 14:05:12.4321,deposit,,currency,ETH,spot / main,2.0000,0,2'),
      ],
      '2',
    ],
    'if it has no id, and only its time zone differs': [
      [
        table(BINANCE_TRADES, '2026-11-01 14:05:00,ETHUSDT,BUY,3000,0.5,1500,0,USDT'),
        table(BINANCE_TRADES.replace('UTC', 'UTC+7'), '2026-11-01 21:05:00,ETHUSDT,BUY,3000,0.5,1500,0,USDT'),
      ],
      '0.5',
    ],
  })

  const swap = (label: string) =>
    table(TREZOR, '1793887500,,,SENT,0x1,0.01,ETH,0xa,,2,ETH,,', `1793887500,,,SENT,0x1,,,0xb,${label},7,ETH,,`)
  check({
    'if it is refused, so that the user decides only once': [[swap(''), swap('Swap')], '-2; refused a.csv:3'],
    'if the user has corrected its amount and time': [
      [6000, 6200].map((value) => table(LEDGER_LIVE, `@1,Confirmed,ETH,IN,2,0,0x1,Main,0xa,USD,5900,${value}`)),
      '1.9',
      { row: ['a.csv:2=1.9', 'a.csv:2=2026-11-02 10:00'] },
    ],
    'if the user has decided it': [[swap(''), swap('Swap')], '5', { row: ['a.csv:3=in'] }],
    'or causes a warning if the user has decided it in both': [
      [swap(''), swap('Swap')],
      '12; possible-duplicates b.csv:3',
      { row: ['a.csv:3=in', 'b.csv:3=in'] },
    ],
  })
})

describe('a row that is identical to one in an earlier table', () => {
  const [once, twice] = [table(BINANCE_TRADES, FILL), table(BINANCE_TRADES, FILL, FILL)]
  const withId = (count: number) => table('Time,Hash,ETH', ...Array.from({ length: count }, () => '@1,0x1,2'))
  const salary = 'Date,ETH\n2026-11-01,2'
  check({
    'is skipped': [[twice, twice], '1'],
    'counts if the headers state different time zones': [
      ['Time (UTC),ETH\n2026-11-01 14:05,2', 'Time (UTC+7),ETH\n2026-11-01 14:05,2'],
      '4',
    ],
    'counts if the earlier table has fewer copies': [[once, twice], '1'],
    'counts only as often as the fullest table has it': [[once, twice, twice, once], '1'],
    'counts if the user says so': [[once, once], '1', { row: ['b.csv:2=count'] }],
    'counts if the user has skipped the earlier one': [[once, once], '0.5', { row: ['a.csv:2=skip'] }],
    'is skipped if the user has skipped the same extra copy earlier': [
      [twice, twice],
      '0.5',
      { row: ['a.csv:3=skip'] },
    ],
    'is refused if it is an extra copy with the same id': [[withId(1), withId(2)], '2; refused b.csv:3'],
    'is refused only once if both tables have that extra copy': [[withId(2), withId(2)], '2; refused a.csv:3'],
    'causes a warning if it has neither a time of day nor an id': [
      [salary, salary, salary],
      '2; skipped-duplicates b.csv:2; skipped-duplicates c.csv:2',
      BY_DAY,
    ],
    'causes that warning if its only id is a row number': [
      ['ID,Date,ETH\n1,2026-11-01,2', 'ID,Date,ETH\n1,2026-11-01,2'],
      '2; skipped-duplicates b.csv:2',
      BY_DAY,
    ],
    'causes no warning once the user has decided': [
      [salary, salary, salary],
      '4',
      { ...BY_DAY, row: ['b.csv:2=count', 'c.csv:2=skip'] },
    ],
    'causes no warning if it has an invoice number': [
      ['Date,Invoice,ETH\n2026-11-01,A7,2', 'Date,Invoice,ETH\n2026-11-01,A7,2'],
      '2',
      BY_DAY,
    ],
  })
})

describe('a skipped row with only a date causes a warning', () => {
  for (const reference of ['Salary', 'Salary 11/2026', '2026-11', 'Q4-2026', 'Nov-2026']) {
    it(`although its reference is ${reference}`, async () => {
      const salary = `Date,Reference,ETH\n2026-11-01,${reference},2`
      assert.equal(await summarize([salary, salary], { ...BY_DAY, amount: 'ETH' }), '2; skipped-duplicates b.csv:2')
    })
  }
})

describe('an export and its renamed copy', () => {
  it('count once, although only one name has the time zone', async () => {
    const bytes = Buffer.from('Time,ETH\n2026-11-01 14:05,2')
    const inputs = ['history(UTC+7).csv', 'november.csv'].map((name) => ({ name, bytes }))
    const files = await readAcceptingText(inputs, {
      base: 'ETH',
      nowMs: Date.parse('2026-12-21'),
      answers: { timezone: 'UTC', sent: 'none' },
    })
    assert.deepEqual(
      files.map(({ sheets }) => sheets[0]?.payments.length),
      [1, 0],
    )
  })
})

describe('a row that is pasted twice into one table', () => {
  it('counts, with a note', async () => {
    const [sheet] = await readTables(['Time,ETH\n@1,-2\n@1,-2'])
    assert.equal(sheet?.payments.length, 2)
    assert.match(sheet.cautions.join(), /row 3/)
  })
})

describe('a payment that an earlier table may contain in another form counts, with a warning', () => {
  const ledger = table(
    KRAKEN,
    'LA,TA,2026-11-25 11:05:12,trade,currency,XETH,1.5,0,1.5',
    'LB,RB,2026-11-26 12:05:12,withdrawal,currency,XETH,-0.25,0,1.25',
  )
  const trades = table(KRAKEN_TRADES, 'TA,OA,XETHZEUR,2026-11-25 11:05:12.4321,buy,market,2200,3300,5,1.5,0,,LA')
  const shop = 'Time,Order,ETH\n2026-11-01 14:05,A7,2'
  check({
    'for a ledger and its trades': [[ledger, trades], '2.75; possible-duplicates b.csv:2'],
    'until the user skips it': [[ledger, trades], '1.25', { row: ['b.csv:2=skip'] }],
    'until the user skips the earlier one': [[ledger, trades], '1.25', { row: ['a.csv:2=skip'] }],
    'until the user confirms it': [[ledger, trades], '2.75', { row: ['b.csv:2=count'] }],
    'for a shop and its wallet': [[shop, 'Time,Hash,ETH\n2026-11-01 14:09,0x1,2'], '4; possible-duplicates b.csv:2'],
    'for a shop and a wallet that passes the payment on': [
      [shop, 'Time,Hash,ETH\n2026-11-01 14:09,0x1,2\n2026-11-01 14:30,0x2,-2'],
      '2; possible-duplicates b.csv:2',
    ],
    'for a purchase and a sale that are both in two tables': [
      ['Time,ETH\n@1,2\n@1,-2', 'Time,Amount ETH,Note\n@1,2,a\n@1,-2,b'],
      '0; possible-duplicates b.csv:2,3',
    ],
    'for a shop with a fixed price and dates without times, and its wallet': [
      ['Date,Order,ETH\n2026-11-01,A7,2\n2026-11-02,A8,2', 'Time,ETH\n@1,2\n@2,2'],
      '8; possible-duplicates b.csv:2,3',
      BY_DAY,
    ],
    "for an unknown program's exports that differ in today's value and their row numbers": [
      [
        'ID,Time,Customer,ETH,Today USD\n1,@1,Ada,3,9000\n2,@2,Ben,2,6000',
        'ID,Time,Customer,ETH,Today USD\n1,@2,Ben,2,6200',
      ],
      '7; possible-duplicates b.csv:2',
    ],
    'for invoices and their wallet, if neither has times': [
      [
        createSales('Invoice', [1, 2]),
        table('Date,From,ETH', ...[1, 2].map((day) => `2026-11-0${day},${HASH.slice(0, 42)},0.1`)),
      ],
      '0.4; possible-duplicates b.csv:2,3',
      BY_DAY,
    ],
    'for one hash at very different times': [
      [`Time,Order,Hash,ETH\n@1,1007,${HASH},2`, `Time,Txid,ETH\n@3,${HASH},2`],
      '4; possible-duplicates b.csv:2',
    ],
    'for one order number with an edited note': [
      ['Thanks', 'Thank you'].map((note) => `Date,Order,Note,ETH\n2026-11-01,1007,${note},2`),
      '4; possible-duplicates b.csv:2',
      BY_DAY,
    ],
    'for a shop with a fixed price, and a wallet with one more such payment, if neither has times': [
      [
        createSales('Order', [1, 2, 3, 4, 5]),
        table('Date,ETH', ...[1, 2, 3, 3, 4, 5].map((day) => `2026-11-0${day},0.1`)),
      ],
      '1.1; possible-duplicates b.csv:2,3,4,6,7',
      BY_DAY,
    ],
    "for one transaction that pays two of a tax program's groups": [
      ['A', 'B'].map((group) =>
        table('Type,Buy,Cur.,Sell,Cur.,Exchange,Group,Comment,Date,Tx-ID', `Deposit,2,ETH,,,Ledger,${group},,@1,0x1`),
      ),
      '4; possible-duplicates b.csv:2',
    ],
    'for an account that was renamed between two exports': [
      ['Main', 'Savings'].map((name) => table(LEDGER_LIVE, `@1,Confirmed,ETH,IN,2,0,0x1,${name},0xa,USD,1,1`)),
      '4; possible-duplicates b.csv:2',
    ],
    'for one transaction whose recipients have different headers': [
      [`Time,Hash,Employee,ETH\n@1,${HASH},Ada,2`, `Time,Hash,Contractor,ETH\n@1,${HASH},Ben,2`],
      '4; possible-duplicates b.csv:2',
    ],
    'for one transaction with a missing recipient': [
      [`Time,Hash,Employee,ETH\n@1,${HASH},Ada,2`, `Time,Hash,Employee,ETH\n@1,${HASH},,2`],
      '4; possible-duplicates b.csv:2',
    ],
    'for two wallets whose rows differ only in their balance': [
      [5, 9].map((balance) => `Time,Hash,ETH,Balance\n@1,${HASH},2,${balance}`),
      '4; possible-duplicates b.csv:2',
    ],
  })
})

describe('equal payments in two tables both count, without a warning', () => {
  check({
    'if one transaction pays two employees': [
      [1001, 2001].map((employee) => `Time,Hash,Employee,ETH\n@1,${HASH},${employee},2`),
      '4',
    ],
    'if one transaction pays two accounts of a known wallet': [
      ['One,0xa', 'Two,0xb'].map((account) => table(LEDGER_LIVE, `@1,Confirmed,ETH,IN,2,0,0x1,${account},USD,1,1`)),
      '4',
    ],
    'if the ids restart at 1 in each file': [
      ['Ada', 'Ben'].map((name) => `Transaction ID,Time,Customer,ETH\n1,@1,${name},2`),
      '4',
    ],
    'if their hashes differ': [[`Time,Hash,ETH\n@1,${HASH},2`, `Time,Txid,Amount ETH\n@1,${OTHER_HASH},2`], '4'],
    'if two shops sell at one fixed price, and have dates without times': [
      [createSales('Order', [1, 1, 2, 3, 3, 4]), createSales('Buyer', [1, 2, 2, 3, 4, 4])],
      '1.2',
      BY_DAY,
    ],
    'if two such shops sell on exactly the same days': [
      [createSales('Order', [1, 2, 3]), createSales('Buyer', [1, 2, 3])],
      '0.6',
      BY_DAY,
    ],
    'if they are the salaries of named employees': [
      ['Ada', 'Ben'].map((name) => `Date,Note,ETH\n2026-10-30,${name} in October,2\n2026-11-30,${name} in November,2`),
      '8',
      BY_DAY,
    ],
    'if monthly tables repeat a subscription': [
      ['10', '11'].map((month) => `Date,Customer,ETH\n2026-${month}-01,Ada,2`),
      '4',
      BY_DAY,
    ],
    'if a payment is forwarded to another wallet': [
      ['Time,ETH\n2026-11-01 14:05,2\n2026-11-01 14:20,-2', 'Time,ETH\n2026-11-01 14:21,2'],
      '2',
    ],
    'if the wallet that it is forwarded to comes first': [
      ['Time,ETH\n2026-11-01 14:21,2', 'Time,ETH\n2026-11-01 14:05,2\n2026-11-01 14:20,-2'],
      '2',
    ],
    'if they are more than an hour apart': [['Time,ETH\n2026-11-01 14:05,2', 'Time,ETH\n2026-11-01 15:06,2'], '4'],
  })
})
