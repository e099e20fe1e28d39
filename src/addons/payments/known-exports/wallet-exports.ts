import { EMPTY_VALUE } from '../mapping/read-types.ts'
import type { KnownExport } from './export-format.ts'

// The layouts of the CSV files that wallets, block explorers and tax programs export. `export-format.ts` explains the notation.
// Like the layouts in `exchange-exports.ts`, they were checked against the importers of BittyTax.
//
// In `types`, each field lists values of a column: `in` for received amounts, `out` for sent amounts, and `skip` for rows that
// are not payments. `as signed` means "count the row, and leave its direction to the amount's plus or minus sign, its column, or
// another type column". It has nothing to do with signatures. In a status column, it simply lists the successful statuses.

/** Extracts `BNB` from a header such as `Value_IN(BNB)`. The explorers of other chains share Etherscan's layouts. */
const findExplorerCoin = (header: string): string => header.replace(/^.*\(|\)$/g, '')

const ETHERSCAN_AMOUNTS: KnownExport['amounts'] = [
  { column: 'Value_IN(*', findUnit: findExplorerCoin },
  { column: 'Value_OUT(*', findUnit: findExplorerCoin, direction: 'out' },
]

const ETHERSCAN: readonly KnownExport[] = [
  {
    program: 'Etherscan',
    layouts: [
      `Txhash|Transaction Hash, Blockno, UnixTimestamp, DateTime|DateTime (UTC), From, To, ContractAddress, Value_IN(*, Value_OUT(*,
       CurrentValue*, TxnFee(*, TxnFee(USD), Historical*, Status, ErrCode, Method?, PrivateNote?`,
    ],
    time: 'UnixTimestamp',
    id: ['Txhash|Transaction Hash', 'From', 'To'],
    amounts: ETHERSCAN_AMOUNTS,
    // A successful transaction has a blank status. `Error(1)` is left out on purpose, so that the user is asked about it: it
    // means that an inner call failed, and the ether may or may not have moved.
    types: [{ column: 'Status', 'as signed': EMPTY_VALUE, skip: 'Error(0)' }],
  },
  {
    // Internal transactions, which are transfers made by contracts. Their status is 0 for success and 1 for failure.
    program: 'Etherscan',
    layouts: [
      `Txhash|Transaction Hash, Blockno, UnixTimestamp, DateTime|DateTime (UTC), ParentTxFrom, ParentTxTo, ParentTx*, From, TxTo,
       ContractAddress, Value_IN(*, Value_OUT(*, CurrentValue*, Historical*, Status, ErrCode, Type, PrivateNote?`,
    ],
    time: 'UnixTimestamp',
    id: ['Txhash|Transaction Hash', 'From', 'TxTo'],
    amounts: ETHERSCAN_AMOUNTS,
    types: [
      { column: 'Type', 'as signed': 'call, create, create2, suicide, self-destruct' },
      { column: 'Status', 'as signed': '0', skip: '1' },
    ],
  },
]

const LEDGER_LIVE: KnownExport = {
  program: 'Ledger Live',
  layouts: [
    `Operation Date, Status?, Currency Ticker, Operation Type, Operation Amount, Operation Fees, Operation Hash, Account Name,
     Account xpub|Account id, Countervalue Ticker?, Countervalue at Operation Date?, Countervalue at CSV Export?`,
  ],
  time: 'Operation Date',
  id: ['Operation Hash', 'Account Name', 'Account xpub|Account id'],
  amounts: [{ column: 'Operation Amount', asset: 'Currency Ticker' }],
  includesFee: true,
  types: [
    { column: 'Operation Type', in: 'IN, REWARD', out: 'OUT, FEES', skip: 'NFT_IN' },
    { column: 'Status', 'as signed': 'Confirmed', skip: 'Failed' },
  ],
}

/**
 * Trezor Suite gives every row the type of its transaction, and puts the fee in the first row. On Ethereum, a later row
 * of a `SENT` transaction is often what the user received, as in a swap or an unstaking. But it can also be a staking
 * pool's own transfer. In a Bitcoin transaction, such a row is simply another recipient.
 */
const isInternalTransfer: KnownExport['mayBeReceived'] = (readCell) => {
  const isLaterRow = readCell('Type') === 'SENT' && readCell('Fee') === ''
  const isEthereum = readCell('Address').startsWith('0x')
  return isLaterRow && isEthereum
}

const TREZOR_SUITE: KnownExport = {
  program: 'Trezor Suite',
  layouts: [
    'Timestamp, Date, Time, Type, Transaction ID, Fee, Fee unit, Address, Label, Amount, Amount unit, Fiat (*), Other',
  ],
  time: 'Timestamp',
  isUtc: true,
  id: ['Transaction ID', 'Address'],
  amounts: [{ column: 'Amount', asset: 'Amount unit' }],
  types: [{ column: 'Type', in: 'RECV', out: 'SENT', skip: 'SELF, FAILED' }],
  mayBeReceived: isInternalTransfer,
}

const COIN_TRACKING_TYPES: KnownExport['types'] = [
  {
    column: 'Type',
    'as signed': `Trade, Deposit, Withdrawal, Income, Other Income, Income (non taxable), Interest Income, Lending Income, Gift/Tip,
      Gift / Tip, Reward/Bonus, Reward / Bonus, Mining, Airdrop, Staking, Masternode, Margin Profit, Spend, Donation, Gift, Stolen,
      Lost, Margin Loss, Margin Fee, Other Fee, Other Expense, Expense (non taxable), Airdrop (non taxable), Swap (non taxable),
      Mining (commercial), Minting, Dividends Income, LP Rewards, Margin Trade, Derivatives / Futures Trade, Liquidation,
      Derivatives / Futures Profit, Derivatives / Futures Loss, Borrowing Fee, Settlement Fee, Provide Liquidity, Remove Liquidity,
      Receive LP Token, Return LP Token, Receive Loan, Repay Loan, Send Collateral, Receive Collateral,
      Einzahlung, Auszahlung, Einnahme, Ausgabe`,
  },
]

const COIN_TRACKING: readonly KnownExport[] = [
  {
    program: 'CoinTracking',
    layouts: ['Type, Buy, Cur., Sell, Cur., Fee?, Cur.?, Exchange, Group?, Comment, Date, Tx-ID?'],
    time: 'Date',
    id: ['Tx-ID', 'Exchange', 'Group', 'Comment'],
    amounts: [
      { column: 'Buy', asset: 'column C' },
      { column: 'Sell', asset: 'column E', direction: 'out' },
    ],
    types: COIN_TRACKING_TYPES,
  },
  {
    program: 'CoinTracking',
    layouts: [
      'Type, Buy, Cur., Value in *, Value in *, Sell, Cur., Value in *, Value in *, Spread, Exchange, Group, Date',
    ],
    time: 'Date',
    amounts: [
      { column: 'Buy', asset: 'column C' },
      { column: 'Sell', asset: 'column G', direction: 'out' },
    ],
    types: COIN_TRACKING_TYPES,
  },
]

const KOINLY_TYPES = {
  column: 'Type',
  'as signed':
    'buy, sell, exchange, trade, deposit, withdrawal, crypto_deposit, crypto_withdrawal, fiat_deposit, fiat_withdrawal',
  skip: 'transfer',
}

const KOINLY: readonly KnownExport[] = [
  {
    program: 'Koinly',
    layouts: [
      `Date, Type, Tag?, Label?, Sending Wallet, Sent Amount, Sent Currency, Sent Cost Basis, Receiving Wallet, Received Amount,
       Received Currency, Received Cost Basis, Fee Amount, Fee Currency, Gain (*), Net Value (*), Fee Value (*), TxSrc, TxDest, TxHash,
       Description`,
    ],
    time: 'Date',
    isUtc: true,
    id: ['TxHash', 'Sending Wallet', 'Receiving Wallet', 'TxSrc', 'TxDest', 'Description'],
    amounts: [
      { column: 'Sent Amount', asset: 'Sent Currency', direction: 'out' },
      { column: 'Received Amount', asset: 'Received Currency' },
    ],
    types: [KOINLY_TYPES],
  },
  {
    program: 'Koinly',
    layouts: [
      `ID (read-only), Parent ID (read-only), Date (UTC), Type, Tag, From Wallet (read-only), From Wallet ID, From Amount,
       From Currency, To Wallet (read-only), To Wallet ID, To Amount, To Currency, Fee Amount, Fee Currency, Net Worth Amount,
       Net Worth Currency, Fee Worth Amount, Fee Worth Currency, Net Value (read-only), Fee Value (read-only),
       Value Currency (read-only), Deleted, From Source (read-only), To Source (read-only), Negative Balances (read-only),
       Missing Rates (read-only), Missing Cost Basis (read-only), Synced To Accounting At (UTC read-only), TxSrc, TxDest, TxHash,
       Method Name (read-only)?, Description`,
    ],
    time: 'Date (UTC)',
    id: ['ID (read-only)'],
    amounts: [
      { column: 'To Amount', asset: 'To Currency' },
      { column: 'From Amount', asset: 'From Currency', direction: 'out' },
    ],
    types: [
      KOINLY_TYPES,
      // `read: 'flag'` labels a deleted row `failed` and any other row `ok` (see `FLAG_LABELS`). Rows labeled `failed` are
      // skipped, and rows labeled `ok` get their direction from the sign of the amount.
      { column: 'Deleted', read: 'flag', 'as signed': 'ok', skip: 'failed' },
    ],
  },
]

export const WALLET_EXPORTS: readonly KnownExport[] = [
  ...ETHERSCAN,
  LEDGER_LIVE,
  TREZOR_SUITE,
  ...COIN_TRACKING,
  ...KOINLY,
]
