import { plainHeading } from './headings.ts'
import type { Table } from './table.ts'

/**
 * What a column of an export has. Amounts are `in` or `out`, where the type of a line can say otherwise, or `signed`; assets belong
 * to them in their order. Lines without an `id` are preliminary.
 */
export type ColumnRole = 'time' | 'utc' | 'in' | 'out' | 'signed' | 'asset' | 'type' | 'id'

/** The export of a program that says less than one needs to know. */
export interface KnownExport {
  readonly program: string
  /** All its headings. Some have a role after `=`, `?` if some versions lack them, and `*` for the name of a currency. */
  readonly headings: string
  /** Types of lines that move amounts within an account. */
  readonly internal?: RegExp
}

const COINBASE =
  'Subtotal,Total (inclusive of fees and/or spread),Fees and/or Spread,Notes,Sender Address?,Recipient Address?'

const EXPORTS: readonly KnownExport[] = [
  {
    program: 'Coinbase',
    headings: `ID?,Timestamp=utc,Transaction Type=type,Asset=asset,Quantity Transacted=in,Price Currency,Price at Transaction,${COINBASE}`,
    internal: /staking transfer|eth2 deprecation|^(?:pro|exchange|vault) (?:deposit|withdrawal)/,
  },
  {
    program: 'Kraken',
    headings:
      'txid=id,refid,time=utc,type=type,subtype=type,aclass,subclass?,asset=asset,wallet?,amount=signed,fee,balance,amountusd?,feeusd?,balanceusd?,feecurrency?',
    internal: /^(?:spot|staking)(?:to|from)|allocat|migration/,
  },
  {
    program: 'Binance',
    headings: 'User_ID?,UTC_Time=utc,Account,Operation=type,Coin=asset,Change=signed,Remark',
    internal: /transfer between|subscription|redemption|staking purchase|savings purchase/,
  },
  { program: 'Binance', headings: 'Date(UTC+0)=utc,Coin=asset,Network,Amount=in,Address,TXID,Status=type' },
  { program: 'Binance', headings: 'Date(UTC+0)=utc,Coin=asset,Network,Amount=out,Fee,Address,TXID,Status=type' },
  {
    program: 'Kraken',
    headings:
      'txid,ordertxid,pair=asset,aclass?,subclass?,time=utc,type=type,ordertype,price,cost,fee,vol=in,margin,misc,ledgers',
  },
  {
    program: 'CoinTracking',
    headings: 'Type=type,Buy=in,Cur.=asset,Sell=out,Cur.=asset,Fee,Cur.,Exchange,Group,Comment,Date=time,Tx-ID?',
  },
  {
    program: 'Koinly',
    headings:
      'Date=utc,Type=type,Tag?,Label?,Sending Wallet,Sent Amount=out,Sent Currency=asset,Sent Cost Basis,Receiving Wallet,Received Amount=in,Received Currency=asset,Received Cost Basis,Fee Amount,Fee Currency,Gain (*),Net Value (*),Fee Value (*),TxSrc,TxDest,TxHash,Description',
  },
  {
    program: 'Crypto.com',
    headings:
      'Timestamp (UTC)=utc,Transaction Description,Currency=asset,Amount=signed,To Currency=asset,To Amount=signed,Native Currency,Native Amount,Native Amount (in USD),Transaction Kind=type,Transaction Hash?',
    internal: /earn_program|lockup|wallet_swap|dust_conversion/,
  },
  {
    program: 'Cash App',
    headings:
      'Date=time,Transaction ID,Transaction Type=type,Currency,Amount,Fee,Net Amount,Asset Type=asset,Asset Price,Asset Amount=in,Status=type,Notes,Name of sender/receiver,Account',
  },
  {
    program: 'Uphold',
    headings:
      'Date=utc,Destination,Destination Amount=in,Destination Currency=asset,Fee Amount,Fee Currency,Id,Origin,Origin Amount=out,Origin Currency=asset,Status=type,Type=type',
  },
  {
    program: 'Trezor Suite',
    headings:
      'Timestamp=utc,Date,Time,Type=type,Transaction ID,Fee,Fee unit,Address,Label,Amount=in,Amount unit=asset,Fiat (*),Other',
  },
]

/** An export whose headings are in a row. */
interface FoundExport extends KnownExport {
  readonly headingRow: number
  /** By the place of their column. */
  readonly roles: readonly (ColumnRole | undefined)[]
}

/** Recognises an export if all its headings are there, in their order, and no others. */
export function findExport(rows: Table['rows']): FoundExport | undefined {
  for (const [headingRow, row] of rows.slice(0, 20).entries()) {
    const headings = row.map(plainHeading)
    while (headings.at(-1) === '') headings.pop()
    for (const known of EXPORTS) {
      const roles = matchHeadings(headings, known.headings.split(','))
      if (roles !== undefined) return { ...known, headingRow, roles }
    }
  }
  return undefined
}

function matchHeadings(headings: readonly string[], expected: readonly string[]): FoundExport['roles'] | undefined {
  const roles: (ColumnRole | undefined)[] = []
  for (const each of expected) {
    const [, text = '', mark, role] = /^(.*?)(\?)?(?:=(\w+))?$/.exec(each) ?? []
    const [start = '', end] = plainHeading(text).split('*')
    const heading = headings[roles.length] ?? ''
    const isSame = end === undefined ? heading === start : heading.startsWith(start) && heading.endsWith(end)
    if (isSame) roles.push(role as ColumnRole | undefined)
    else if (mark === undefined) return undefined
  }
  return roles.length === headings.length ? roles : undefined
}
