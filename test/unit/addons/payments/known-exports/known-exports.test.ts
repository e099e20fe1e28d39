import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KNOWN_EXPORTS, findKnownExport } from '../../../../../src/addons/payments/known-exports/known-exports.ts'
import { TREATMENTS } from '../../../../../src/addons/payments/mapping/mapping.ts'
import { readOutcomes, readQuestions, readTable } from '../../../../helpers/addons/payments/payment-tables.ts'

const COINBASE =
  'ID,Timestamp,Transaction Type,Asset,Quantity Transacted,Price Currency,Price at Transaction,Subtotal,Total (inclusive of fees and/or spread),Fees and/or Spread,Notes'
const CRYPTO_COM =
  'Timestamp (UTC),Transaction Description,Currency,Amount,To Currency,To Amount,Native Currency,Native Amount,Native Amount (in USD),Transaction Kind'
const ETHERSCAN =
  'Txhash,Blockno,UnixTimestamp,DateTime (UTC),From,To,ContractAddress,Value_IN(ETH),Value_OUT(ETH),CurrentValue @ $3000/Eth,TxnFee(ETH),TxnFee(USD),Historical $Price/Eth,Status,ErrCode,Method'
const KRAKEN = 'txid,refid,time,type,subtype,aclass,asset,amount,fee,balance'
const KRAKEN_TRADES = 'txid,ordertxid,pair,time,type,ordertype,price,cost,fee,vol,margin,misc,ledgers'
const FILLS = 'portfolio,trade id,product,side,created at,size,size unit,price,fee,total,price/fee/total unit'
const BITTREX =
  'Uuid,Exchange,TimeStamp,OrderType,Limit,Quantity,QuantityRemaining,Commission,Price,PricePerUnit,IsConditional,Condition,ConditionTarget,ImmediateOrCancel,Closed'
const BINANCE_TRADES = 'Date(UTC),Market,Type,Price,Amount,Total,Fee,Fee Coin'
const BINANCE_FILLS = 'Date(UTC),Pair,Side,Price,Executed,Amount,Fee'
const BINANCE_TRANSFERS = 'Date(UTC),Coin,Network,Amount,TransactionFee,Address,TXID,SourceAddress,PaymentID,Status'
const KOINLY_BULK =
  'ID (read-only),Parent ID (read-only),Date (UTC),Type,Tag,From Wallet (read-only),From Wallet ID,From Amount,From Currency,To Wallet (read-only),To Wallet ID,To Amount,To Currency,Fee Amount,Fee Currency,Net Worth Amount,Net Worth Currency,Fee Worth Amount,Fee Worth Currency,Net Value (read-only),Fee Value (read-only),Value Currency (read-only),Deleted,From Source (read-only),To Source (read-only),Negative Balances (read-only),Missing Rates (read-only),Missing Cost Basis (read-only),Synced To Accounting At (UTC read-only),TxSrc,TxDest,TxHash,Description'
const TREZOR = 'Timestamp,Date,Time,Type,Transaction ID,Fee,Fee unit,Address,Label,Amount,Amount unit,Fiat (USD),Other'
const TREZOR_SWAP = `${TREZOR}\n1793887500,,,SENT,0x1,0.01,ETH,0xa,,21000,USDC,,\n1793887500,,,SENT,0x1,,,0xb,,7,ETH,,`

/** Each layout with one row of 2 ETH, and the amount that the row is worth. */
const LAYOUTS: readonly (readonly [header: string, row: string, amount: string])[] = [
  [COINBASE, 'a,@1,Receive,ETH,2,USD,$1,$1,$1,$0,', '2'],
  [COINBASE.slice(3), '@1,Send,ETH,-2,USD,$1,$1,$1,$0,', '-2'],
  [
    'Timestamp,Transaction Type,Asset,Quantity Transacted,Spot Price Currency,Spot Price at Transaction,Subtotal,Total (inclusive of fees and/or spread),Fees and/or Spread,Notes',
    '@1,Send,ETH,2,USD,1,1,1,0,',
    '-2',
  ],
  [
    'Timestamp,Transaction Type,Asset,Quantity Transacted,Spot Price Currency,Spot Price at Transaction,Subtotal,Total (inclusive of fees),Fees,Notes',
    '@1,Buy,ETH,2,USD,1,1,1,0,',
    '2',
  ],
  [
    'Timestamp,Transaction Type,Asset,Quantity Transacted,GBP Spot Price at Transaction,GBP Subtotal,GBP Total (inclusive of fees),GBP Fees,Notes',
    '@1,Sell,ETH,2,1,1,1,0,',
    '-2',
  ],
  [
    'Timestamp,Type,ETH,Subtotal,Fees,Total,Currency,Price Per Coin,Payment Method,ID,Share',
    '@1,Sell,2,1,0,1,USD,1,Bank,a,',
    '-2',
  ],
  [
    'Timestamp,Balance,Amount,Currency,To,Notes,Instantly Exchanged,Transfer Total,Transfer Total Currency,Transfer Fee,Transfer Fee Currency,Transfer Payment Method,Transfer ID,Order Price,Order Currency,Order BTC,Order Tracking Code,Order Custom Parameter,Order Paid Out,Recurring Payment ID,Coinbase ID,Hash',
    '@1,0,-2,ETH,0xa,,false,,,,,,,,,,,,,,a,b',
    '-2',
  ],
  [FILLS, 'default,1,ETH-USD,SELL,@1,2,ETH,1,0,2,USD', '-2'],
  [
    'portfolio,type,time,amount,balance,amount/balance unit,transfer id,trade id,order id',
    'default,match,@1,-2,0,ETH,,1,a',
    '-2',
  ],
  ['User_ID,UTC_Time,Account,Operation,Coin,Change,Remark', '1,@1,Spot,Withdraw,ETH,-2,', '-2'],
  ['UTC_Time,Account,Operation,Coin,Change,Remark', '@1,Spot,Deposit,ETH,2,', '2'],
  ['User ID,Time,Account,Operation,Coin,Change,Remark', '1,@1,Spot,Deposit,ETH,2,', '2'],
  ['Date(UTC+0),Coin,Network,Amount,Address,TXID,Status', '@1,ETH,ETH,2,0xa,0xb,Completed', '2'],
  ['Date(UTC+0),Coin,Network,Amount,Fee,Address,TXID,Status', '@1,ETH,ETH,2,0.001,0xa,0xb,Completed', '-2'],
  [BINANCE_TRANSFERS, '@1,ETH,ETH,2,0,0xa,0xb,,,Completed', '2'],
  [BINANCE_TRANSFERS.replace('Network,', ''), '@1,ETH,2,0,0xa,0xb,,,Completed', '2'],
  [BINANCE_TRANSFERS.replace('(UTC),Coin,Network', ',Coin'), '@1,ETH,2,0,0xa,0xb,,,Completed', '2'],
  [
    'Date(UTC+1),Coin,Amount,Status,Payment Method,Indicated Amount,Fee,Order ID',
    '@1,ETH,2,Successful,Card,2,0,a',
    '2',
  ],
  [BINANCE_TRADES, '@1,ETHUSDT,SELL,1,2,2,0,USDT', '-2'],
  [BINANCE_FILLS, '@1,ETHUSDT,BUY,1,2ETH,2USDT,0USDT', '2'],
  [
    'Date,Pair,Type,Sell,Buy,Price,Inverse Price,Date Updated,Status',
    '@1,ETHUSDT,Market,2 ETH,5 USDT,1,1,@1,Successful',
    '-2',
  ],
  [
    'Date,Wallet,Pair,Type,Sell,Buy,Price,Inverse Price,Date Updated,Status',
    '@1,Spot,ETHUSDT,Market,5 USDT,2 ETH,1,1,@1,Successful',
    '2',
  ],
  ['Date(UTC),type,Amount,Asset,Symbol,Transaction ID', '@1,REALIZED_PNL,-2,ETH,ETHUSD_PERP,1', '-2'],
  [
    'OrderUuid,Exchange,Type,Quantity,Limit,CommissionPaid,Price,Opened,Closed',
    'a,BTC-ETH,LIMIT_SELL,2,1,0,3,@1,@2',
    '-2',
  ],
  [BITTREX, 'a,USD-ETH,@1,LIMIT_BUY,1,2,0,0,3,1,False,,0,False,@2', '2'],
  [KRAKEN, 'L,R,@1,trade,,currency,XETH,-2,0,0', '-2'],
  [KRAKEN_TRADES, 'T,O,XETHZEUR,@1,sell,limit,1,2,0,2,0,,L', '-2'],
  [CRYPTO_COM, '@1,Sent,ETH,-2,,,USD,1,1,crypto_withdrawal', '-2'],
  [
    'Transaction ID,Date,Transaction Type,Currency,Amount,Fee,Net Amount,Asset Type,Asset Price,Asset Amount,Status,Notes,Name of sender/receiver,Account',
    'a,@1,Withdrawal,USD,$1,$0,$1,ETH,$1,2,COMPLETE,,,',
    '-2',
  ],
  [
    'Date,Destination,Destination Amount,Destination Currency,Fee Amount,Fee Currency,Id,Origin,Origin Amount,Origin Currency,Status,Type',
    '@1,uphold,5,USD,,,a,uphold,2,ETH,completed,transfer',
    '-2',
  ],
  [
    'date,id,type,value_in_GBP,commission_in_GBP,pair,rate,origin_currency,origin_amount,origin_commission,destination_currency,destination_amount,destination_commission',
    '@1,a,transfer,1,0,GBPETH,1,GBP,5,0,ETH,2,0',
    '2',
  ],
  [ETHERSCAN, '0x1,1,1793887500,@5,0xa,0xb,,0,2,1,0.001,1,1,,,Transfer', '-2'],
  [
    'Transaction Hash,Blockno,UnixTimestamp,DateTime (UTC),ParentTxFrom,ParentTxTo,ParentTxETH_Value,From,TxTo,ContractAddress,Value_IN(ETH),Value_OUT(ETH),CurrentValue @ $3000/Eth,Historical $Price/Eth,Status,ErrCode,Type',
    '0x1,1,1793887500,@5,0xa,0xb,0,0xb,0xc,,2,0,6000,1,0,,call,',
    '2',
  ],
  [
    'Operation Date,Status,Currency Ticker,Operation Type,Operation Amount,Operation Fees,Operation Hash,Account Name,Account xpub,Countervalue Ticker,Countervalue at Operation Date,Countervalue at CSV Export',
    '@1,Confirmed,ETH,OUT,2,0.001,0x1,Main,0xa,USD,1,1',
    '-2',
  ],
  [
    'Operation Date,Currency Ticker,Operation Type,Operation Amount,Operation Fees,Operation Hash,Account Name,Account id',
    '@1,ETH,IN,2,0,0x1,Main,a',
    '2',
  ],
  [TREZOR, '1793887500,,,SENT,0x1,0,ETH,0xa,,2,ETH,1,', '-2'],
  ['Type,Buy,Cur.,Sell,Cur.,Exchange,Comment,Date', 'Trade,5,USD,2,ETH,a,,@1', '-2'],
  ['Type,Buy,Cur.,Sell,Cur.,Fee,Cur.,Exchange,Group,Comment,Date', 'Trade,5,USD,2,ETH,,,a,,,@1', '-2'],
  [
    'Type,Buy,Cur.,Value in BTC,Value in EUR,Sell,Cur.,Value in BTC,Value in EUR,Spread,Exchange,Group,Date',
    'Trade,5,USD,1,1,2,ETH,1,1,0,a,,@1',
    '-2',
  ],
  [
    'Date,Type,Tag,Sending Wallet,Sent Amount,Sent Currency,Sent Cost Basis,Receiving Wallet,Received Amount,Received Currency,Received Cost Basis,Fee Amount,Fee Currency,Gain (EUR),Net Value (EUR),Fee Value (EUR),TxSrc,TxDest,TxHash,Description',
    '@1,exchange,,a,2,ETH,1,a,5,USDC,1,,,0,1,,,,,',
    '-2',
  ],
  [KOINLY_BULK, 'a,,@1,deposit,,,,,,w,1,2,ETH;3', '2'],
]

function findExport(header: string) {
  return (
    findKnownExport({ sheet: undefined, rows: [header.split(',')] })?.known ?? assert.fail(`unknown layout: ${header}`)
  )
}

describe('known exports', () => {
  it('all have a sample', () => {
    assert.deepEqual(new Set(LAYOUTS.map(([header]) => findExport(header))), new Set(KNOWN_EXPORTS))
  })

  for (const [header, row, amount] of LAYOUTS) {
    it(`include ${header.slice(0, 70)}`, async () => assert.equal(await readOutcomes(`${header}\n${row}`), amount))
  }
})

for (const known of KNOWN_EXPORTS) {
  const [header = '', row = '', amount = ''] = LAYOUTS.find((layout) => findExport(layout[0]) === known) ?? []
  const expected = { in: '2', out: '-2', 'as signed': amount, skip: 'no-payment' }
  describe(`the types of ${known.program} (${header.slice(0, 40)})`, () => {
    for (const type of known.types.filter(({ read }) => read === undefined)) {
      const createTable = (value: string): string =>
        `${header}\n${row
          .split(',')
          .with(header.split(',').indexOf(type.column), value === 'empty' ? '' : value)
          .join()}`
      for (const treatment of TREATMENTS) {
        for (const value of type[treatment]?.split(',').map((entry) => entry.trim()) ?? []) {
          it(`treat ${value} as ${treatment}`, async () =>
            assert.equal(await readOutcomes(createTable(value)), expected[treatment]))
        }
      }

      it(`cause a question if "${type.column}" has an unlisted value`, async () => {
        const table = createTable('Novelty')
        assert.deepEqual(
          (await readQuestions(table)).map(({ option }) => option),
          ['treat'],
        )
        assert.equal(await readOutcomes(table, { treat: ['Novelty=out'] }), '-2')
      })
    }
  })
}

function createCoinbaseTable(...rows: readonly (readonly string[])[]): string {
  const lines = rows.map(([type, asset, amount, note]) => `a,@1,${type},${asset},${amount},USD,$1,$1,$1,$0,"${note}"`)
  return [COINBASE, ...lines].join('\n')
}

describe('rows of known exports', () => {
  const toEther = 'Converted 1,500.50 USDC to 0.5 ETH'
  const fromEther = 'Converted 0.5 ETH to 1,500.50 USDC'
  const cases: Readonly<Record<string, readonly [table: string, outcomes: string]>> = {
    'a pair that starts with the currency of its price': [
      `${BITTREX}\na,ETH-LTC,@1,LIMIT_BUY,0.1,5,1,0,0.4,0.1,False,,0,False,@1\nb,BTC-LTC,@2,LIMIT_BUY,0.1,5,0,0,0.5,0.1,False,,0,False,@2`,
      '-0.4, other-asset',
    ],
    'a partly filled order': [`${BITTREX}\na,USD-ETH,@1,LIMIT_BUY,1,2,0.5,0,3,1,False,,0,False,@2`, 'refused'],
    'a conversion to ether': [createCoinbaseTable(['Convert', 'USDC', '1500.5', toEther]), '0.5'],
    'a conversion from ether': [createCoinbaseTable(['Convert', 'ETH', '0.5', fromEther]), '-0.5'],
    'a conversion to ether in two rows': [
      createCoinbaseTable(['Convert', 'USDC', '-1500.5', toEther], ['Convert', 'ETH', '0.5', toEther]),
      'no-payment, 0.5',
    ],
    'a conversion from ether in two rows': [
      createCoinbaseTable(['Convert', 'ETH', '-0.5', fromEther], ['Convert', 'USDC', '1500.5', fromEther]),
      '-0.5, no-payment',
    ],
    'a conversion to staked ether': [
      createCoinbaseTable(['Convert', 'ETH', '1', 'Converted 1 ETH to 1 ETH2']),
      'no-payment',
    ],
    'a purchase for ether': [
      createCoinbaseTable([
        'Advanced Trade Buy',
        'LINK',
        '9',
        'Bought 9 LINK for 0.045 ETH on LINK-ETH at 0.005 ETH/LINK',
      ]),
      '-0.045',
    ],
    'a reversed receipt': [createCoinbaseTable(['Receive', 'ETH', '-1', '']), '-1'],
    'fills that are priced in ether': [
      `${FILLS}\nd,1,UNI-ETH,BUY,@1,9,UNI,1,0,-0.25,ETH\nd,2,UNI-ETH,SELL,@2,9,UNI,1,0,0.75,ETH`,
      '-0.25, 0.75',
    ],
    'pairs that are priced in ether': [
      `${BINANCE_TRADES}\n@1,UNIETH,BUY,1,9,0.25,0,UNI\n@2,UNIBTC,SELL,1,9,1,0,BTC`,
      '-0.25, other-asset',
    ],
    'amounts with their units': [`${BINANCE_FILLS}\n@1,UNIETH,SELL,1,9UNI,0.25ETH,0ETH`, '0.25'],
    "Kraken's pairs": [`${KRAKEN_TRADES}\nT,O,UNI/ETH,@1,buy,limit,1,0.25,0,9,0,,L`, '-0.25'],
    "Kraken's staked ether and preliminary rows": [
      `${KRAKEN}\nL,R,@1,staking,,c,ETH2,0.01,0,0\n,R,@2,deposit,,c,XETH,1,0,`,
      '0.01, no-payment',
    ],
    'savings and limit orders': [
      `${CRYPTO_COM}\n@1,a,ETH,-1,,,USD,1,1,crypto_earn_program_created\n@2,b,USD,-9,ETH,3,USD,9,9,trading.limit_order.cash_account.purchase_lock\n@3,b,USD,-9,ETH,3,USD,9,9,trading.limit_order.cash_account.purchase_commit`,
      'no-payment, no-payment, 3',
    ],
    "another chain's explorer": [
      `${ETHERSCAN.replaceAll('(ETH)', '(FTM)')}\n0x1,1,1793887500,@5,0xa,0xb,,2,0,1,0,1,1,,,`,
      'other-asset',
    ],
    "the column that Koinly's bulk export has gained": [
      `${KOINLY_BULK.replace('TxHash', 'TxHash,Method Name (read-only)')}\na,,@1,withdrawal,,w,1,2,ETH;3`,
      '-2',
    ],
    "a later row of Trezor Suite's transaction, which may have been received": [TREZOR_SWAP, 'other-asset, refused'],
    'a further recipient of a transaction that is not on Ethereum': [
      `${TREZOR}\n1793887500,,,SENT,a,,,bc1q,,2,ETH,,`,
      '-2',
    ],
    'an unlisted type of another asset': [`${KRAKEN}\nL,R,@1,novelty,,c,DOT,1,0,0`, 'other-asset'],
  }
  for (const [name, [table, outcomes]] of Object.entries(cases)) {
    it(`are read with ${name}`, async () => assert.equal(await readOutcomes(table), outcomes))
  }

  it("offer both directions for a later row of Trezor Suite's transaction", async () => {
    const [file] = await readTable(TREZOR_SWAP)
    assert.deepEqual(file?.sheets[0]?.others[1]?.remedy?.match(/=\w+/g), ['=in', '=out', '=skip'])
    assert.equal(await readOutcomes(TREZOR_SWAP, { row: ['3=in'] }), 'other-asset, 7')
    assert.equal(await readOutcomes(TREZOR_SWAP, { row: ['3=6'] }), 'other-asset, refused')
  })

  it("don't refuse such a row if the user has skipped or reversed its type", async () => {
    assert.equal(await readOutcomes(TREZOR_SWAP, { treat: ['sent=skip'] }), 'other-asset, no-payment')
    assert.equal(await readOutcomes(TREZOR_SWAP, { treat: ['sent=in'] }), 'other-asset, 7')
  })

  it('cause a question if an inner call failed', async () => {
    const table = `${ETHERSCAN}\n0x1,1,1793887500,@5,0xa,0xb,,0,2,1,0,1,1,Error(1),Reverted,Swap`
    assert.deepEqual((await readQuestions(table))[0]?.answers, ['error(1)=signed', 'error(1)=skip'])
    assert.equal(await readOutcomes(table, { treat: ['error(1)=signed'] }), '-2')
  })

  it('cause a question if withdrawals share their layout with deposits', async () => {
    const table = `${BINANCE_TRANSFERS}\n@1,ETH,ETH,2,0.001,0xa,0xb,,,Completed`
    assert.deepEqual((await readQuestions(table))[0]?.answers, ['all', 'none'])
    assert.equal(await readOutcomes(table, { sent: 'all' }), '-2')
  })

  it('keep their time zone regardless of --timezone', async () => {
    const [file] = await readTable(`${KRAKEN}\nL,R,2026-11-01 14:05:00,deposit,,c,ETH,1,0,0`, {
      timezone: 'Asia/Tokyo',
    })
    assert.equal(file?.sheets[0]?.payments[0]?.timeMs, Date.parse('2026-11-01T14:05Z'))
  })
})
