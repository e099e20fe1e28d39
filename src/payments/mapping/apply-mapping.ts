import type { Sheet } from '../files/columns.ts'
import type { DecimalMark } from '../cells/decimals.ts'
import { type Mapping, type ValuationRule, type Treatment, getOwnProperty } from './mapping.ts'
import { quoteArgument } from './questions.ts'
import { type AmountColumn, type Leg, type Row, getDecimalMark, readRows, resolveAmountColumns } from './read-rows.ts'
import {
  type PaymentTime,
  type TimeColumns,
  createTimeReader,
  getResultTimeZone,
  resolveTimeColumns,
} from './read-times.ts'
import { readTypeValues } from './read-types.ts'
import { formatCell } from '../files/table.ts'

/** What a mapping made of one row. */
interface ReadRow {
  /** The index of the row in its table. */
  readonly row: number
  /** The row's value for each of the mapping's `types`. */
  readonly typeValues: readonly string[]
}

export interface Payment extends ReadRow, PaymentTime {
  /** An exact decimal, negative for an outgoing payment. */
  readonly amount: string
  readonly treatment: Exclude<Treatment, 'skip'>
}

/** A row that gets no price. */
export interface OtherRow extends ReadRow {
  /** A `refused` row may be a payment, and makes the command fail. The other names appear in the JSON output. */
  readonly kind: 'refused' | 'other-asset' | 'no-payment' | 'no-amount'
  readonly reason: string
  /** The options that resolve a refused row. `ROW` stands for the row's number. */
  readonly remedy?: string | undefined
  readonly amount?: string | undefined
  readonly asset?: string | undefined
  readonly needsTimeZone?: boolean | undefined
}

/** A table in which every non-empty row is accounted for. */
export interface PaymentTable extends Sheet, TimeColumns {
  readonly mapping: Mapping
  readonly amounts: readonly AmountColumn[]
  readonly payments: readonly Payment[]
  readonly others: readonly OtherRow[]
  readonly rule: ValuationRule
  /** The time zone in which days begin and times are shown. */
  readonly timeZone: string
  /** Undefined if the amounts don't reveal it. */
  readonly decimalMark: DecimalMark | undefined
  /** The assumptions that the user should know about. */
  readonly notes: readonly string[]
}

type Exclusion = Pick<OtherRow, 'kind' | 'reason' | 'remedy' | 'needsTimeZone'>

const NO_AMOUNT: Exclusion = { kind: 'no-amount', reason: 'no amount' }
const SET_AMOUNT = '--row ROW=AMOUNT or --row ROW=skip'
const COUNT_OR_SKIP = '--row ROW=count or --row ROW=skip'

/**
 * Applies a mapping to a table. Nothing here guesses: a row that the mapping doesn't settle is refused.
 *
 * @param rows - the result of `readRows` for this mapping, if the caller has it already
 * @throws {TableError} if the table is missing a column of the mapping
 */
export function applyMapping(sheet: Sheet, mapping: Mapping, rows = readRows(sheet, mapping)): PaymentTable {
  const readRowTime = createTimeReader(sheet, mapping)
  const timeColumns = resolveTimeColumns(sheet, mapping)
  const valuesByType = mapping.types.map((type) => readTypeValues(rows, type, sheet))
  const mirroredRows = findMirroredRows(rows, timeColumns)
  const payments: Payment[] = []
  const others: OtherRow[] = []

  for (const [position, row] of rows.entries()) {
    const typeValues = valuesByType.map((values) => values[position] ?? '')
    const exclude = (exclusion: Exclusion): void => {
      const [leg] = row.legs
      others.push({ row: row.index, typeValues, amount: leg?.amount, asset: leg?.asset, ...exclusion })
    }
    const treatment = mirroredRows.has(row)
      ? skip('the same trade has its own row')
      : decideTreatment(row, typeValues, { sheet, mapping })
    if (typeof treatment !== 'string') {
      exclude(treatment)
      continue
    }
    const time = readRowTime(row)
    const remedy = '--row ROW=YYYY-MM-DDThh:mm or --row ROW=skip'
    if ('problem' in time) exclude({ ...refuse(time.problem, remedy), needsTimeZone: time.needsTimeZone })
    else if (time.timeMs > sheet.nowMs) exclude(refuse('in the future', remedy))
    else payments.push({ row: row.index, typeValues, ...signAmount(row, treatment), ...time })
  }
  return {
    ...sheet,
    ...timeColumns,
    mapping,
    amounts: resolveAmountColumns(sheet, mapping),
    payments,
    others,
    rule: mapping.rule ?? 'moment',
    timeZone: getResultTimeZone(mapping),
    decimalMark: getDecimalMark(mapping),
    notes: [],
  }
}

function skip(reason: string): Exclusion {
  return { kind: 'no-payment', reason }
}

function refuse(reason: string, remedy: string): Exclusion {
  return { kind: 'refused', reason, remedy }
}

/** Returns why a workbook doesn't show a row, unless the mapping overrides that. */
export function findRemovalReason({ index, legs, override }: Row, { table }: Sheet): string | undefined {
  return override === undefined ? table.findRemovalReason?.(index, legs[0]?.source.column.index ?? 0) : undefined
}

/** Returns how a row counts, or why it doesn't. */
function decideTreatment(
  row: Row,
  typeValues: readonly string[],
  { sheet, mapping }: { readonly sheet: Sheet; readonly mapping: Mapping },
): Payment['treatment'] | Exclusion {
  const { override, legs } = row
  const [leg, secondLeg] = legs
  if (override?.treat === 'skip') return skip(override.reason ?? 'skipped by the mapping')
  if (override?.treat === null) {
    return refuse(
      override.reason ?? 'the mapping leaves it open',
      leg === undefined ? SET_AMOUNT : `--row ROW=count, ${SET_AMOUNT}`,
    )
  }
  if (leg === undefined) return NO_AMOUNT
  if (row.index < sheet.headerRow && override === undefined) return refuse('it is above the header', COUNT_OR_SKIP)
  const removal = findRemovalReason(row, sheet)
  if (removal !== undefined) return skip(removal)

  const rowTreatment = override?.treat === 'count' ? undefined : override?.treat
  if (leg.isBase && leg.source.direction === 'skip' && rowTreatment === undefined) {
    return skip(`in "${leg.source.column.name}", which was not chosen`)
  }
  const treatment = rowTreatment ?? combineTreatments(typeValues, mapping)
  const hasBaseOrUnclearLeg = leg.isBase || legs.some(({ problem }) => problem !== undefined)
  if (typeof treatment !== 'string' && treatment.kind === 'no-payment' && hasBaseOrUnclearLeg) return treatment

  // If the base asset is on the other side, the first column contains some other asset, whatever it is called.
  const invalidLeg = (leg.source.direction === 'opposite' ? [leg] : legs).find(({ problem }) => problem !== undefined)
  if (invalidLeg?.problem !== undefined) return refuse(invalidLeg.problem.text, describeLegRemedy(invalidLeg, sheet))
  if (!leg.isBase) return { kind: 'other-asset', reason: `${leg.asset}, not ${sheet.base}` }
  if (treatment !== 'as signed' || secondLeg?.isBase !== true) return treatment
  if (Math.abs(Number(leg.amount)) === Math.abs(Number(secondLeg.amount)))
    return skip('a transfer: it came in and went out')
  return refuse(`${sheet.base} both came in and went out`, SET_AMOUNT)
}

function describeLegRemedy({ problem, asset }: Leg, { base }: Sheet): string {
  if (problem?.cause !== 'asset') return SET_AMOUNT
  return `--alias ${quoteArgument(`${asset}=${base}`)} or --alias ${quoteArgument(`${asset}=other`)}`
}

/** Combines the treatments of a row's type values. `skip` takes precedence over an open value, then come `out` and `in`. */
function combineTreatments(typeValues: readonly string[], { types }: Mapping): Payment['treatment'] | Exclusion {
  const treatments = types.map(({ values }, index) => getOwnProperty(values, typeValues[index] ?? '') ?? null)
  const describe = (index: number): string => `"${types[index]?.column ?? 'the title'}" says ${typeValues[index]}`
  if (treatments.includes('skip')) return skip(describe(treatments.lastIndexOf('skip')))
  const open = treatments.indexOf(null)
  if (open !== -1) {
    return refuse(
      `${describe(open)}, which the mapping doesn't list`,
      `--treat ${quoteArgument(`${typeValues[open]}=in`)}, out or skip`,
    )
  }
  if (treatments.includes('out')) return 'out'
  return treatments.includes('in') ? 'in' : 'as signed'
}

/** Returns a payment's amount with its final sign, and the treatment as it affects the base asset. */
function signAmount({ legs, override }: Row, treatment: Payment['treatment']): Pick<Payment, 'amount' | 'treatment'> {
  const leg = (legs.find(({ isBase, isOutgoing }) => isBase && !isOutgoing) ?? legs[0]) as Leg
  const magnitude = leg.amount.replace('-', '')
  const incoming = { amount: magnitude, treatment: 'in' } as const
  const outgoing = { amount: `-${magnitude}`, treatment: 'out' } as const
  const isNegative = leg.amount.startsWith('-')

  // A row's own treatment is about the base asset, whereas its type describes the first column.
  if (override?.treat === 'in') return incoming
  if (override?.treat === 'out') return outgoing
  if (/^[+-]/.test(override?.amount ?? '')) return isNegative ? outgoing : incoming
  if (leg.source.direction === 'opposite') {
    const isFirstNegative = legs[1]?.amount.startsWith('-') === true
    return treatment === 'out' || (treatment === 'as signed' && isFirstNegative) ? incoming : outgoing
  }
  if (treatment !== 'as signed') return treatment === 'in' ? incoming : outgoing
  if (leg.source.direction === 'reversed' && isNegative) return incoming
  return leg.isOutgoing ? outgoing : { amount: leg.amount, treatment }
}

/** Finds the rows whose other side is in a note, although the export also has a row for that side, with the same time and note. */
function findMirroredRows(rows: readonly Row[], { time }: TimeColumns): ReadonlySet<Row> {
  const noteRows = rows.filter((row) => row.legs[0]?.source.direction === 'opposite' && !isSetByUser(row))
  const noteColumn = noteRows[0]?.legs[0]?.source.column
  if (noteColumn === undefined) return new Set()
  const createKey = ({ cells }: Row): string =>
    `${formatCell(cells[time.index])}\n${formatCell(cells[noteColumn.index])}`
  const mainRows = rows.filter(({ legs: [leg] }) => leg?.isBase === true && leg.source.direction !== 'opposite')
  const mainKeys = new Set(mainRows.map(createKey))
  const hasNote = ({ cells }: Row): boolean => formatCell(cells[noteColumn.index]).split(' ').length > 2
  return new Set(noteRows.filter((row) => hasNote(row) && mainKeys.has(createKey(row))))
}

function isSetByUser({ override }: Row): boolean {
  return override !== undefined && override.reason === undefined
}
