/** Generates tables of payments in unknown layouts, together with what their owner knows about them. */
import assert from 'node:assert/strict'
import { sumDecimals } from '../../../../src/addons/payments/cells/money.ts'
import * as fc from '../../fast-check.ts'

type Meaning = 'in' | 'out' | 'skip'

interface Entry {
  readonly type: string
  readonly status: string
  readonly amount: string
  readonly isOutgoing: boolean
}

interface Layout {
  readonly header: string
  readonly formatAmounts: (entry: Entry) => string
  /** The right answers to the questions about columns. */
  readonly columns: Readonly<Record<string, readonly string[]>>
  /** The amount cells of a row that is not in ether. */
  readonly otherAsset?: string
}

export interface Ledger {
  readonly name: string
  readonly text: string
  readonly layout: Layout
  /** What each value means, by column. A status that marks a payment is `in`. */
  readonly meanings: Readonly<Record<'type' | 'status', Readonly<Record<string, Meaning>>>>
  /** The signed amount of each payment, by row number. */
  readonly payments: ReadonlyMap<number, string>
}

const formatSignedAmount = ({ amount, isOutgoing }: Entry) => (isOutgoing ? `-${amount}` : amount)

export const LAYOUTS = {
  unsigned: { header: 'Amount,Asset', formatAmounts: ({ amount }) => `${amount},ETH`, columns: {} },
  signed: { header: 'Amount,Asset', formatAmounts: (entry) => `${formatSignedAmount(entry)},ETH`, columns: {} },
  debitAndCredit: {
    header: 'Amount Debited,Debit Currency,Amount Credited,Credit Currency',
    formatAmounts: ({ amount, isOutgoing }) => (isOutgoing ? `${amount},ETH,1815,CAD` : `7400,CAD,${amount},ETH`),
    columns: { amount: ['Amount Credited'], out: ['Amount Debited'] },
  },
  inputAndOutput: {
    header: 'Input Currency,Input Amount,Output Currency,Output Amount,Details',
    // Incoming rows with an unfamiliar type are purchases, whose ether is on the other side.
    formatAmounts: (entry) =>
      entry.isOutgoing || entry.type === 'deposit'
        ? `ETH,${formatSignedAmount(entry)},ETH,${entry.amount},approved`
        : `EURX,-1400,ETH,${entry.amount},approved`,
    columns: { amount: ['Input Amount'], out: ['none'], otherSide: ['Output Amount', 'none'] },
    otherAsset: 'NEXO,3.1,NEXO,3.1,approved / 0.001 ETH',
  },
  balanceDelta: {
    header: 'Currency,Balance delta,Value currency,Value amount',
    formatAmounts: (entry) => `ETH,${formatSignedAmount(entry)},ZAR,93000`,
    columns: { amount: ['Balance delta'] },
  },
} satisfies Record<string, Layout>

const direction = fc.constantFrom<Meaning>('in', 'out')
const anyMeaning = fc.constantFrom<Meaning>('in', 'out', 'skip')

/** The first two words are clear, the next four are ambiguous, and the program doesn't know the rest. */
const typeMeanings = fc.record({
  deposit: fc.constant<Meaning>('in'),
  withdrawal: fc.constant<Meaning>('out'),
  payouts: direction,
  refund: direction,
  buy: direction,
  sell: direction,
  empty: direction,
  gift: anyMeaning,
  adjustment: anyMeaning,
})
const statusMeanings = fc.record({
  completed: fc.constant<Meaning>('in'),
  failed: fc.constant<Meaning>('skip'),
  pending: fc.constantFrom<Meaning>('in', 'skip'),
  empty: fc.constantFrom<Meaning>('in', 'skip'),
})

const typeAndStatus = fc.tuple(
  fc.constantFrom('deposit', 'withdrawal', 'payouts', 'refund', 'buy', 'sell', 'empty', 'gift', 'adjustment'),
  fc.constantFrom('completed', 'completed', 'completed', 'failed', 'pending', 'empty'),
)

interface LedgerOptions {
  readonly name?: string
  /** The date of all payments. */
  readonly day?: string
  readonly layouts?: readonly Layout[]
}

export function arbitraryLedger({
  name = 'ledger.csv',
  day = '2026-11-05',
  layouts = Object.values(LAYOUTS),
}: LedgerOptions = {}): fc.Arbitrary<Ledger> {
  const parts = fc.record({
    layout: fc.constantFrom(...layouts),
    meanings: fc.record({ type: typeMeanings, status: statusMeanings }),
    rows: fc.array(typeAndStatus, { minLength: 3, maxLength: 7 }),
    hasFees: fc.boolean(),
  })

  return parts.map(({ layout, meanings, rows, hasFees }) => {
    // A column that is named after the file makes its header unique.
    const lines = [`Date (UTC),Type,Status,${layout.header},Fee,${name}`]
    const payments = new Map<number, string>()
    for (const [index, [type, status]] of [['deposit', 'completed'] as const, ...rows].entries()) {
      // No amount is the sum of others, which would look like a total.
      const entry = {
        type,
        status,
        amount: String((11 * 2 ** index) / 1_000),
        isOutgoing: meanings.type[type] === 'out',
      }
      const words = [type, status].map((word) => (word === 'empty' ? '' : word))
      const fee = hasFees && index === 1 ? '0.001' : '-'
      lines.push(`${day} 1${index}:05:00,${words.join()},${layout.formatAmounts(entry)},${fee},`)
      if (meanings.type[type] !== 'skip' && meanings.status[status] !== 'skip')
        payments.set(lines.length, formatSignedAmount(entry))
    }
    if (layout.otherAsset !== undefined) lines.push(`${day} 20:05:00,interest,completed,${layout.otherAsset},-,`)
    return { name, text: lines.join('\n'), layout, meanings, payments }
  })
}

export function getRightTotal(ledgers: readonly Ledger[]): string {
  return sumDecimals(ledgers.flatMap(({ payments }) => [...payments.values()]))
}

/**
 * Picks from a question's choices as the owner of the ledgers would, and fails if the right answer is not among them. With several
 * ledgers, each choice has to start with the name of its file.
 */
export function chooseAnswers(
  ledgers: readonly Ledger[],
  option: string,
  choices: readonly string[],
): readonly string[] {
  // Only the types and statuses of these ledgers matter.
  if (option === 'ignore') return choices.filter((choice) => !/Type|Status/.test(choice))
  const rightChoices = choices.filter((choice) => choice.split(',').every((item) => isRight(ledgers, option, item)))
  if (option === 'sent') return [...new Set([...rightChoices, 'none'])]
  assert.ok(rightChoices.length > 0, `--${option} offers no right answer: ${choices.join(' | ')}`)
  // The owner ignores the remaining rows only if no column has their amounts.
  return option === 'otherSide' ? rightChoices.slice(0, 1) : rightChoices
}

function isRight(ledgers: readonly Ledger[], option: string, item: string): boolean {
  const ledger = ledgers.length === 1 ? ledgers[0] : ledgers.find(({ name }) => item.startsWith(`${name}:`))
  if (ledger === undefined) return false
  const [name = '', treatment] = item.replace(`${ledger.name}:`, '').split('=')
  if (!['types', 'sent', 'treat'].includes(option)) return ledger.layout.columns[option]?.includes(name) === true

  const meaning = lookUpMeaning(ledger, name)
  if (option === 'types') return meaning !== 'skip'
  // A direction refers to the main amount, which goes the other way if the ether is on the other side.
  const isOtherSide = ledger.layout === LAYOUTS.inputAndOutput && meaning === 'in' && name !== 'deposit'
  const mainDirection = isOtherSide ? 'out' : meaning
  return mainDirection === (treatment ?? 'out')
}

/** Looks up a value such as `gift` or `status:empty`. */
function lookUpMeaning({ meanings, text }: Ledger, name: string): Meaning | undefined {
  const [column, value = ''] = name.split(':')
  if (column === 'type' || column === 'status') return meanings[column][value]
  const hasEmptyType = /:00,,/.test(text)
  if (name === 'empty') return hasEmptyType ? meanings.type[name] : meanings.status[name]
  return meanings.type[name] ?? meanings.status[name]
}
