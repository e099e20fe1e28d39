import { EMPTY_VALUE } from '../mapping/read-types.ts'
import type { KnownExport } from './export-format.ts'

// The layouts of the CSV files that exchanges and brokers export. `export-format.ts` explains the notation.
//
// In `types`, each field lists values of a column: `in` for received amounts, `out` for sent amounts, and `skip` for rows that
// are not payments. `as signed` means "count the row, and leave its direction to the amount's plus or minus sign, its column, or
// another type column". It has nothing to do with signatures.
// In `amounts`, the direction `opposite` marks the other side of a trade, such as the ETH that was paid for some LINK.
//
// The column names and types were checked against the importers of BittyTax (https://github.com/BittyTax/BittyTax, July 2026).
// Transfers within one account are skipped, because nothing is paid.

/**
 * A conversion normally has one row, for the asset that was given up, so the type `Convert` is listed as outgoing. Some exports
 * add a second row for the asset that was received, and this function corrects that row's direction.
 */
const treatCoinbaseConversion: KnownExport['treatRow'] = (readCell, base) => {
  const { source, target } = /^Converted \S+ (?<source>\w+) to \S+ (?<target>\w+)/.exec(readCell('Notes'))?.groups ?? {}
  if (readCell('Transaction Type') !== 'Convert' || source === undefined || target === undefined) return undefined

  // Coinbase calls staked ether ETH2.
  const isBase = (asset: string): boolean => asset === base || asset === `${base}2`
  if (isBase(source) && isBase(target)) return { treat: 'skip', reason: `a conversion from ${source} to ${target}` }
  if (readCell('Asset') !== target) return undefined

  // This is the row of the received asset, but a treatment always describes the base asset, which is the one being priced.
  // If the base asset was received, it came in. If another asset was received, the base asset can only have gone out.
  const baseDirection = isBase(target) ? 'in' : 'out'
  return { treat: baseDirection, reason: 'the receiving side of a conversion' }
}

const COINBASE: readonly KnownExport[] = [
  {
    program: 'Coinbase',
    layouts: [
      `ID?, Timestamp, Transaction Type, Asset, Quantity Transacted, *Price Currency?, *Price at Transaction, *Subtotal,
       *Total (inclusive of fees)|Total (inclusive of fees and/or spread), *Fees|Fees and/or Spread, Notes, Sender Address?,
       Recipient Address?`,
    ],
    time: 'Timestamp',
    isUtc: true,
    id: ['ID'],
    amounts: [
      { column: 'Quantity Transacted', asset: 'Asset' },
      {
        column: 'Notes',
        direction: 'opposite',
        onlyTypes: [
          'convert',
          'buy',
          'sell',
          'advanced trade buy',
          'advanced trade sell',
          'advance trade buy',
          'advance trade sell',
        ],
      },
    ],
    aliases: { ETH2: 'ETH' },
    types: [
      {
        column: 'Transaction Type',
        in: `Receive, Deposit, Buy, Advanced Trade Buy, Advance Trade Buy, Credit, Coinbase Earn, Learning Reward, Rewards Income,
          Reward Income, Inflation Reward, Staking Income, Interest payout, Subscription Rebate, Subscription Rebates (24 Hours)`,
        out: `Send, Withdrawal, Sell, Advanced Trade Sell, Advance Trade Sell, Convert, Donation, Admin Debit, Subscription,
          Card Spend, Retail Simple Dust, Retail MGX DEX Send`,
        skip: `Exchange Deposit, Exchange Withdrawal, Pro Deposit, Pro Withdrawal, Prime Deposit, Vault Deposit, Vault Withdrawal,
          Retail Staking Transfer, Retail Unstaking Transfer, Retail Eth2 Deprecation, Cash to Savings, Savings to Cash`,
      },
    ],
    treatRow: treatCoinbaseConversion,
  },
  {
    program: 'Coinbase',
    layouts: ['Timestamp, Type, *, Subtotal, Fees, Total, Currency, Price Per Coin, Payment Method, ID, Share'],
    time: 'Timestamp',
    // The header of the third column is the asset's ticker, such as `BTC`.
    amounts: [{ column: 'column C', findUnit: (header) => header }],
    types: [{ column: 'Type', in: 'Buy', out: 'Sell' }],
  },
  {
    program: 'Coinbase',
    layouts: [
      `Timestamp, Balance, Amount, Currency, To, Notes, Instantly Exchanged, Transfer Total, Transfer Total Currency, Transfer Fee,
       Transfer Fee Currency, Transfer Payment Method, Transfer ID, Order Price, Order Currency, *, Order Tracking Code,
       Order Custom Parameter, Order Paid Out, Recurring Payment ID, *, *`,
    ],
    time: 'Timestamp',
    amounts: [{ column: 'Amount', asset: 'Currency', direction: 'as signed' }],
    types: [],
  },
  {
    program: 'Coinbase Pro',
    layouts: [
      'portfolio?, trade id, product, side, created at, size, size unit, price, fee, total, price/fee/total unit',
    ],
    time: 'created at',
    isUtc: true,
    id: ['trade id', 'product'],
    amounts: [
      { column: 'size', asset: 'size unit' },
      { column: 'total', asset: 'price/fee/total unit', direction: 'opposite' },
    ],
    types: [{ column: 'side', in: 'BUY', out: 'SELL' }],
  },
  {
    program: 'Coinbase Pro',
    layouts: ['portfolio?, type, time, amount, balance, amount/balance unit, transfer id, trade id, order id'],
    time: 'time',
    isUtc: true,
    amounts: [{ column: 'amount', asset: 'amount/balance unit', direction: 'as signed' }],
    types: [{ column: 'type', 'as signed': 'deposit, withdrawal, match, fee, conversion, rebate' }],
  },
]

const BINANCE_STATEMENT: Omit<KnownExport, 'layouts' | 'time'> = {
  program: 'Binance',
  amounts: [{ column: 'Change', asset: 'Coin', direction: 'as signed' }],
  types: [
    {
      column: 'Operation',
      'as signed': `Deposit, Withdraw, Send, Buy, Sell, Fee, Transaction Related, Transaction Buy, Transaction Fee, Transaction Spend,
        Transaction Sold, Transaction Revenue, Binance Convert, Large OTC trading, Buy Crypto, Buy Crypto With Card, P2P Trading,
        Small Assets Exchange BNB, BNB Fee Deduction, Stablecoins Auto-Conversion, ETH 2.0 Staking, Swap Farming Transaction,
        Liquid Swap Sell, Commission History, Referrer rebates, Referee rebates, Commission Rebate, Commission Fee Shared With You,
        Referral Kickback, Referral Commission, Airdrop Assets, Cash Voucher distribution, Simple Earn Flexible Airdrop,
        Campaign Related Reward, Launchpool Airdrop, Launchpool Airdrop - User Claim Distribution,
        Launchpool Airdrop - System Distribution, HODLer Airdrops Distribution, Megadrop Rewards, Distribution, Asset - Transfer,
        Token Swap - Distribution, Token Swap - Redenomination/Rebranding, Super BNB Mining, Savings Interest,
        Simple Earn Flexible Interest, Pool Distribution, Savings Distribution, Launchpool Interest, POS savings interest,
        Staking Rewards, ETH 2.0 Staking Rewards, Liquid Swap rewards, Simple Earn Locked Rewards, Launchpool Earnings Withdrawal,
        BNB Vault Rewards, Swap Farming Rewards, Asset Recovery, Binance Card Spending, Binance Card Cashback, Crypto Box,
        Realize profit and loss, Realized Profit and Loss, Funding Fee, Insurance Fund Compensation, Insurance Fund Refund,
        Asset Conversion Transfer, Futures Convert, Margin Loan, Isolated Margin Loan, Margin Repayment, Isolated Margin Repayment,
        Cross Margin Liquidation - Repayment`,
      skip: `transfer_in, transfer_out, Savings purchase, Savings Principal redemption, POS savings purchase, POS savings redemption,
        Staking Purchase, Staking Redemption, Simple Earn Locked Subscription, Simple Earn Locked Redemption,
        Simple Earn Flexible Subscription, Simple Earn Flexible Redemption, Launchpool Subscription/Redemption,
        Transfer Between Spot Account and UM Futures Account, Transfer Between Spot Account and CM Futures Account,
        Transfer Between Main Account/Futures and Margin Account, Transfer Between Main and Funding Wallet,
        Transfer Between Main Account And Mining Account, Transfer Between Main And Mining Account`,
    },
  ],
}

const BINANCE_STATUS = {
  column: 'Status',
  'as signed': 'Completed, Successful',
  skip: 'Cancelled, Failed, Rejected, Expired',
}

const BINANCE: readonly KnownExport[] = [
  { ...BINANCE_STATEMENT, layouts: ['User_ID?, UTC_Time, Account, Operation, Coin, Change, Remark'], time: 'UTC_Time' },
  { ...BINANCE_STATEMENT, layouts: ['User ID, Time, Account, Operation, Coin, Change, Remark'], time: 'Time' },
  {
    program: 'Binance',
    layouts: ['Date(UTC*), Coin, Network, Amount, Address, TXID, Status'],
    time: 'Date(UTC*)',
    amounts: [{ column: 'Amount', asset: 'Coin', direction: 'as signed' }],
    types: [BINANCE_STATUS],
  },
  {
    program: 'Binance',
    layouts: ['Date(UTC*), Coin, Network, Amount, Fee, Address, TXID, Status'],
    time: 'Date(UTC*)',
    amounts: [{ column: 'Amount', asset: 'Coin', direction: 'out' }],
    types: [BINANCE_STATUS],
  },
  {
    // Deposits and withdrawals share these layouts, so the direction has to be inferred from the file's name and its fees.
    program: 'Binance',
    layouts: [
      'Date|Date(UTC*), Coin, Network?, Amount, TransactionFee, Address, TXID, SourceAddress, PaymentID, Status',
      'Date(UTC*), Coin, Amount, Status, Payment Method, Indicated Amount, Fee, Order ID',
    ],
    time: 'Date*',
    amounts: [{ column: 'Amount', asset: 'Coin' }],
    types: [BINANCE_STATUS],
  },
  {
    program: 'Binance',
    layouts: ['Date(UTC*), Market, Type, Price, Amount, Total, Fee, Fee Coin'],
    time: 'Date(UTC*)',
    amounts: [
      { column: 'Amount', asset: 'Market' },
      { column: 'Total', asset: 'Market', direction: 'opposite' },
    ],
    types: [{ column: 'Type', in: 'BUY', out: 'SELL' }],
  },
  {
    program: 'Binance',
    layouts: ['Date(UTC*), Pair, Side, Price, Executed, Amount, Fee'],
    time: 'Date(UTC*)',
    amounts: [
      { column: 'Executed', asset: 'Pair' },
      { column: 'Amount', direction: 'opposite' },
    ],
    types: [{ column: 'Side', in: 'BUY', out: 'SELL' }],
  },
  {
    program: 'Binance',
    layouts: ['Date, Wallet?, Pair, Type, Sell, Buy, Price, Inverse Price, Date Updated, Status'],
    time: 'Date',
    amounts: [{ column: 'Buy' }, { column: 'Sell', direction: 'out' }],
    types: [BINANCE_STATUS],
  },
  {
    program: 'Binance',
    layouts: ['Date(UTC*), type, Amount, Asset, Symbol, Transaction ID'],
    time: 'Date(UTC*)',
    amounts: [{ column: 'Amount', asset: 'Asset', direction: 'as signed' }],
    types: [
      {
        column: 'type',
        'as signed': 'REALIZED_PNL, COMMISSION, FUNDING_FEE, COIN_SWAP_DEPOSIT, COIN_SWAP_WITHDRAW',
        skip: 'TRANSFER, DEPOSIT, WITHDRAW',
      },
    ],
  },
]

const BITTREX_ORDERS: Omit<KnownExport, 'layouts' | 'types'> = {
  program: 'Bittrex',
  time: 'Closed',
  amounts: [
    { column: 'Quantity', asset: 'Exchange', quoteFirst: true },
    // Despite its name, this column contains the order's total.
    { column: 'Price', asset: 'Exchange', quoteFirst: true, direction: 'opposite' },
  ],
}

const BITTREX_SIDES = { in: 'LIMIT_BUY, MARKET_BUY, CEILING_MARKET_BUY', out: 'LIMIT_SELL, MARKET_SELL' }

/**
 * Leaves a partly filled order for the user to decide. `Quantity` is what was ordered, so it overstates such an order. That only
 * matters if `Quantity` is in the base asset, because the order's total in the other currency is always correct.
 */
const refusePartialFill: KnownExport['treatRow'] = (readCell, base) => {
  const isQuantityInBase = readCell('Exchange').endsWith(`-${base}`)
  const hasRemainder = /[1-9]/.test(readCell('QuantityRemaining'))
  if (!isQuantityInBase || !hasRemainder) return undefined
  return { treat: null, reason: 'the order was only partly filled' }
}

const BITTREX: readonly KnownExport[] = [
  {
    ...BITTREX_ORDERS,
    layouts: ['OrderUuid, Exchange, Type, Quantity, Limit, CommissionPaid, Price, Opened, Closed'],
    types: [{ column: 'Type', ...BITTREX_SIDES }],
  },
  {
    ...BITTREX_ORDERS,
    layouts: [
      `Uuid, Exchange, TimeStamp, OrderType, Limit, Quantity, QuantityRemaining, Commission, Price, PricePerUnit, IsConditional,
       Condition, ConditionTarget, ImmediateOrCancel, Closed, TimeInForceTypeId?, TimeInForce?`,
    ],
    types: [{ column: 'OrderType', ...BITTREX_SIDES }],
    treatRow: refusePartialFill,
  },
]

const KRAKEN: readonly KnownExport[] = [
  {
    program: 'Kraken',
    layouts: [
      `txid, refid, time, type, subtype?, aclass, subclass?, asset, wallet?, amount, fee, balance, amountusd?, feeusd?, balanceusd?,
       feecurrency?`,
    ],
    time: 'time',
    isUtc: true,
    id: ['txid'],
    amounts: [{ column: 'amount', asset: 'asset', direction: 'as signed' }],
    aliases: { ETH2: 'ETH' },
    types: [
      {
        column: 'type',
        'as signed': `deposit, withdrawal, trade, spend, receive, staking, earn, reward, dividend, transfer, adjustment, margin,
          margin trade, rollover, settled, sale, invite bonus`,
      },
      {
        column: 'subtype',
        'as signed': `${EMPTY_VALUE}, tradespot, buy, sell, reward, airdrop, delistingconversion, dustsweeping`,
        skip: `spottostaking, stakingtospot, spotfromstaking, stakingfromspot, spottofutures, spotfromfutures, allocation,
          deallocation, autoallocate, autoallocation, migration`,
      },
      // Kraken first lists a pending entry without an id, and lists it again with an id once it is final. With `read: 'flag'`,
      // the value of a `txid` column is `final` if the cell is filled, and `preliminary` if it is blank. See `FLAG_LABELS`.
      { column: 'txid', read: 'flag', 'as signed': 'final', skip: 'preliminary' },
    ],
  },
  {
    program: 'Kraken',
    layouts: [
      `txid, ordertxid, pair, aclass?, subclass?, time, type, ordertype, price, cost, fee, vol, margin, misc, ledgers, postxid?,
       posttxid?, posstatus?, posstatuscode?, cprice?, ccost?, cfee?, cvol?, cmargin?, net?, trades?`,
    ],
    time: 'time',
    isUtc: true,
    id: ['txid', 'ordertxid'],
    amounts: [
      { column: 'vol', asset: 'pair' },
      { column: 'cost', asset: 'pair', direction: 'opposite' },
    ],
    types: [{ column: 'type', in: 'buy', out: 'sell' }],
  },
]

const CRYPTO_COM: KnownExport = {
  program: 'Crypto.com',
  layouts: [
    `Timestamp (UTC), Transaction Description, Currency, Amount, To Currency, To Amount, Native Currency, Native Amount,
     Native Amount (in USD), Transaction Kind, Transaction Hash?`,
  ],
  time: 'Timestamp (UTC)',
  amounts: [
    { column: 'Amount', asset: 'Currency', direction: 'as signed' },
    { column: 'To Amount', asset: 'To Currency', direction: 'as signed' },
  ],
  types: [
    {
      column: 'Transaction Kind',
      'as signed': `crypto_deposit, crypto_withdrawal, crypto_transfer, crypto_payment, crypto_payment_refund, card_top_up,
        crypto_to_exchange_transfer, exchange_to_crypto_transfer, crypto_purchase, trading.crypto_purchase.google_pay,
        trading.crypto_purchase.apple_pay, viban_purchase, van_purchase, crypto_viban_exchange, crypto_exchange,
        crypto_to_van_sell_order, recurring_buy_order, trading.limit_order.fiat_wallet.purchase_commit,
        trading.limit_order.fiat_wallet.sell_commit, trading.limit_order.cash_account.purchase_commit,
        trading.limit_order.cash_account.sell_commit, trading.limit_order.crypto_wallet.exchange, dust_conversion_debited,
        dust_conversion_credited, crypto_earn_interest_paid, crypto_earn_extra_interest_paid, mco_stake_reward,
        supercharger_reward_to_app_credited, finance.lockup.dpos_compound_interest.crypto_wallet,
        finance.dpos.non_compound_interest.crypto_wallet, finance.dpos.compound_interest.crypto_wallet,
        finance.crypto_earn.loyalty_program_extra_interest_paid.crypto_wallet, rewards_platform_deposit_credited, referral_bonus,
        referral_gift, referral_card_cashback, transfer_cashback, card_cashback_reverted, reimbursement, reimbursement_reverted,
        gift_card_reward, admin_wallet_credited, campaign_reward`,
      // A limit order has `…_lock` and `…_unlock` rows, which only reserve and release funds. The trade is its `…_commit` row.
      skip: `crypto_earn_program_created, crypto_earn_program_withdrawn, lockup_lock, lockup_unlock, lockup_upgrade,
        lockup_swap_credited, lockup_swap_debited, dynamic_coin_swap_credited, dynamic_coin_swap_debited, interest_swap_credited,
        interest_swap_debited, crypto_wallet_swap_credited, crypto_wallet_swap_debited, supercharger_deposit, supercharger_withdrawal,
        trading.limit_order.fiat_wallet.purchase_lock, trading.limit_order.fiat_wallet.purchase_unlock,
        trading.limit_order.fiat_wallet.sell_lock, trading.limit_order.fiat_wallet.sell_unlock,
        trading.limit_order.cash_account.purchase_lock, trading.limit_order.cash_account.purchase_unlock,
        trading.limit_order.cash_account.sell_lock, trading.limit_order.cash_account.sell_unlock,
        trading.limit_order.crypto_wallet.fund_lock, trading.limit_order.crypto_wallet.fund_unlock,
        finance.lockup.dpos_lock.crypto_wallet, finance.dpos.staking.crypto_wallet, finance.dpos.unstaking.crypto_wallet`,
    },
  ],
}

const CASH_APP_COLUMNS = `Transaction Type, Currency, Amount, Fee, Net Amount, Asset Type, Asset Price, Asset Amount, Status, Notes,
  Name of sender/receiver, Account`

const CASH_APP: KnownExport = {
  program: 'Cash App',
  layouts: [`Date, Transaction ID, ${CASH_APP_COLUMNS}`, `Transaction ID, Date, ${CASH_APP_COLUMNS}`],
  time: 'Date',
  id: ['Transaction ID'],
  amounts: [{ column: 'Asset Amount', asset: 'Asset Type' }],
  types: [
    {
      column: 'Transaction Type',
      in: 'Deposit, Bitcoin Deposit, Bitcoin Buy, Bitcoin Boost',
      out: 'Withdrawal, Bitcoin Withdrawal, Bitcoin Sale',
    },
    { column: 'Status', 'as signed': 'COMPLETE, COMPLETED', skip: 'FAILED, CANCELED' },
  ],
}

const UPHOLD: readonly KnownExport[] = [
  {
    program: 'Uphold',
    layouts: [
      `Date, Destination, Destination Amount, Destination Currency, Fee Amount, Fee Currency, Id, Origin, Origin Amount,
       Origin Currency, Status, Type`,
    ],
    time: 'Date',
    isUtc: true,
    id: ['Id'],
    amounts: [
      { column: 'Destination Amount', asset: 'Destination Currency' },
      { column: 'Origin Amount', asset: 'Origin Currency', direction: 'out' },
    ],
    types: [
      { column: 'Type', in: 'in', out: 'out', 'as signed': 'transfer' },
      { column: 'Status', 'as signed': 'completed', skip: 'failed, cancelled' },
    ],
  },
  {
    program: 'Uphold',
    layouts: [
      `date, id, type, value_in_*, commission_in_*, pair, rate, origin_currency, origin_amount, origin_commission,
       destination_currency, destination_amount, destination_commission`,
    ],
    time: 'date',
    id: ['id'],
    amounts: [
      { column: 'destination_amount', asset: 'destination_currency' },
      { column: 'origin_amount', asset: 'origin_currency', direction: 'out' },
    ],
    types: [{ column: 'type', in: 'in, deposit', out: 'out, withdrawal', 'as signed': 'transfer' }],
  },
]

export const EXCHANGE_EXPORTS: readonly KnownExport[] = [
  ...COINBASE,
  ...BINANCE,
  ...BITTREX,
  ...KRAKEN,
  CRYPTO_COM,
  CASH_APP,
  ...UPHOLD,
]
