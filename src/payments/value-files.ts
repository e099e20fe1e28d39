import { UNISWAP } from '../protocol/uniswap-v3.ts'
import type { PaymentPriceSource } from './valuation/day-prices.ts'
import type { MappingFile } from './mapping/mapping-file.ts'
import { USDC_CONVERSION_MESSAGE, readOfficialRates } from './valuation/official-rates.ts'
import type { Answers } from './mapping/questions.ts'
import { type PaymentFile, readPaymentFiles } from './read-files.ts'
import { type PaymentSummary, describeFile, summarizePayments } from './summary.ts'
import type { NamedBytes } from './files/table-file.ts'
import { TableError } from './files/table.ts'
import { type ValuedPayments, valuePayments } from './valuation/value-payments.ts'

/** What the command and the page know of the network, and what the user wants. */
export interface ValueRequest extends Omit<PaymentPriceSource, 'pair'> {
  readonly answers: Answers & { readonly pair?: string | undefined; readonly currency?: string | undefined }
  readonly mappingFile?: MappingFile | undefined
  /** The file with official rates. */
  readonly rates?: NamedBytes | undefined
  /** All that the network signs; none if that is not known. */
  readonly pairs: readonly string[]
  readonly nowMs: number
}

export interface OpenedPayments {
  readonly pair: string
  readonly files: readonly PaymentFile[]
}

export interface ValuedFiles extends OpenedPayments {
  readonly valued: ValuedPayments
  readonly summary: PaymentSummary
  /** The new content of each file. */
  readonly contents: readonly Uint8Array[]
}

const RATES_EXAMPLE = '--currency EUR and --rates eurofxref-hist.zip, the daily rates of the European Central Bank'

/**
 * Reads the payments in some files. This needs no prices, so the user can review the result first.
 *
 * @throws {TableError} if a file can't be read, or {@link QuestionError} if something is ambiguous
 */
export async function openPayments(named: readonly NamedBytes[], request: ValueRequest): Promise<OpenedPayments> {
  const { nowMs, answers, mappingFile } = request
  const pair = choosePair(request)
  const [base = ''] = pair.split('-')
  return { pair, files: await readPaymentFiles(named, { base, nowMs, answers, mappingFile }) }
}

/** @throws {TableError} if no row is or could be a payment */
export function requirePayments({ files }: OpenedPayments): void {
  const tables = files.flatMap((file) => file.tables)
  if (tables.some(({ payments, others }) => payments.length > 0 || others.some(({ kind }) => kind === 'refused')))
    return
  const example = tables.flatMap(({ others }) => others).find(({ kind }) => kind !== 'no-amount')
  const found = [...files.flatMap(describeFile), ...(example ? [`row ${example.row + 1}: ${example.reason}`] : [])]
  const names = files.map(({ name }) => name).join(', ')
  throw new TableError(
    `${names} has no payment in ${tables[0]?.base} (${found.join('; ')}). Check --amount, --asset, --unit, --alias and --pair`,
  )
}

/** A currency that the network signs needs no rates. @throws {TableError} */
function choosePair({ answers: { pair: chosen, currency }, rates, pairs }: ValueRequest): string {
  const has = pairs.length === 0 ? '' : `the network has prices of ${pairs.join(', ')}: `
  if (rates !== undefined && currency === undefined)
    throw new TableError('--rates needs the --currency of your books, as EUR')
  const isSigned = currency !== undefined && rates === undefined
  const [base = ''] = chosen?.split('-') ?? []
  const ofBase = isSigned ? pairs.filter((pair) => pair.startsWith(`${base}-`)) : []
  const all = chosen === undefined ? pairs : [chosen, ...ofBase]
  const possible = (all.length === 0 ? ['ETH-USD'] : all).filter(
    (pair) => !isSigned || pair.endsWith(`-${currency.toUpperCase()}`),
  )
  const [pair, another] = new Set(possible)
  if (pair === undefined && all.every((each) => each.endsWith('-USDC')) && all.length > 0)
    throw new TableError(USDC_CONVERSION_MESSAGE)
  if (pair === undefined)
    throw new TableError(`${has}values in another currency need its official rates, as ${RATES_EXAMPLE}`)
  if (another !== undefined) throw new TableError(`${has}choose one, as --pair ${pair}`)
  return pair
}

/**
 * Finds the values of the payments in some files.
 *
 * @throws {TableError} if there are no payments, or the network doesn't have the pair
 */
export async function valueFiles(opened: OpenedPayments, request: ValueRequest): Promise<ValuedFiles> {
  const { answers, pairs, client, chain, nowMs } = request
  const { pair, files } = opened
  requirePayments(opened)
  if (chain !== undefined && pair !== UNISWAP.pair) {
    throw new TableError(`--rpc computes ${UNISWAP.pair}, and not ${pair}: for that, use --pair ${UNISWAP.pair}`)
  }
  const [, from = ''] = pair.split('-')
  const rates =
    request.rates && (await readOfficialRates(request.rates, { from, to: answers.currency?.toUpperCase() ?? '' }))
  // A pair that the network does not sign any more has prices of the past.
  const lacking = new TableError(
    `the network has prices of ${pairs.join(', ')}, and not of ${pair}: ${pairs.join() === UNISWAP.pair ? USDC_CONVERSION_MESSAGE : `convert them with ${RATES_EXAMPLE}`}`,
  )
  const isLacking = chain === undefined && pairs.length > 0 && !pairs.includes(pair)
  const valued = await valuePayments(files, { pair, client, chain, ownPrices: answers.ownPrices, rates }).catch(
    (error: unknown) => {
      throw isLacking && !(error instanceof TableError) ? lacking : error
    },
  )
  if (isLacking && valued.count === 0) throw lacking
  const contents = await Promise.all(
    files.map(async ({ file, tables }) => file.write(valued.added, tables[0]?.decimalMark)),
  )
  return { pair, files, valued, summary: summarizePayments(valued, { files, pair, nowMs }), contents }
}
