import { enumerated } from '../lib/text.ts'
import { type Column, areMost } from './columns.ts'
import { isDate } from './dates.ts'
import { anyDecimal } from './decimals.ts'
import * as words from './headings.ts'
import { sumOf } from './money.ts'
import type { PaymentSheet } from './payment-columns.ts'
import { type Question, splitAnswer } from './questions.ts'
import type { Line } from './read-lines.ts'
import { type Cell, textOf } from './table.ts'

/** Words of types and states, in lower case and without accents. */
const FAILED =
  /\b(?:fail(?:ed|ure|$)|error(?:\W*\d*\W*$|:)|rejected|declined|denied|expired|cancell?ed|void(?:ed)?|reversed|reverted|refunded|abandoned|unpaid|not (?:paid|received)|unsuccessful|draft|invalid|dropped|timed? ?out|fehlgeschlagen|fehler$|abgelehnt|abgebrochen|abgelaufen|storniert|erstattet|entwurf|unbezahlt|nicht bezahlt|echoue|(?:ge)?ann?ull?(?:ee?|[ao][dt][ao]|eerd|owan[aeoy])|estornad[ao]|reembolsad[ao]|remboursee?|fallid[ao]|fallit[ao]|cancelad[ao]|rechazad[ao])(?![a-z])|取消|キャンセル|失[敗败]/
/** Such lines are often no payments, but not in all programs. */
const DOUBTFUL =
  /\b(?:pending|unconfirmed|processing|a?waiting|on.hold|overdue|internal|duplicate|reversal|charge ?back|storno|ausstehend|en attente|pendiente|partial\w*|teilweise|not \w+|nicht \w+)\b|^(?:open|offen|new|due|self)$/
const DOUBTFUL_REMARK =
  /\b(?:pending|unconfirmed|duplicate|storno|outstanding|expected|planned|forecast|testnet|sepolia|holesky|hoodi|goerli|(?:own|cold|my) (?:\w+ )?(?:wallet|storage)|(?:internal|own) transfer|umbuchung|eigene\w* wallet)\b|^(?:opening|closing)$/
const OUT =
  /\b(?:withdraw\w*|send|sent|out$|outgoing|outbound|sell|spen[dt]|refund|payout|expense|fee|auszahlung|ausgang|ausgabe|ausgehend|gesendet|(?:ruck)?erstattung|gebuhr|envoi|envoye|retrait|retiro|enviado|verzonden)(?:s|e?n)?\b/
const IN =
  /\b(?:deposit\w*|received?|recv|in$|incoming|inbound|buy|income|reward|interest|airdrop|einzahlung|eingang|einnahme|eingehend|empfangen|erhalten|recu|depot|recibido|ontvangen)(?:s|e?n)?\b/
const PAID =
  /^(?:completed?|confirmed|success(?:ful)?|succeeded|paid|payment|settled|done|ok|executed|filled|captured|processed|finished|finalized|abgeschlossen|bezahlt|zahlung|gebucht|erfolgreich|termine|payee?|completa[dt]o|approved|paiement|pagado|pago)$/
/** Which of these went out depends on whose books they are, and on what was sold. */
const SIDE =
  /^(?:[-+shcd]|soll|haben|[cd]r|credit|debit|af|bij|bought|sold|sale|purchase|kauf|verkauf|achat|vente|compra|venta)$/

/** How questions and answers name an empty cell, and all remarks that say nothing of their line. */
const [EMPTY, OTHER] = ['empty', 'other']

export function directionOf(type: string): 'in' | 'out' | undefined {
  const isOut = OUT.test(type)
  return isOut === IN.test(type) ? undefined : isOut ? 'out' : 'in'
}

/** Undefined if it depends on the program that wrote the file. */
function meaningOf(type: string): 'doubtful' | 'failed' | 'in' | 'out' | 'paid' | 'side' | undefined {
  if (type.startsWith('with ') || DOUBTFUL_REMARK.test(type) || words.SUM_WORD.test(type)) return 'doubtful'
  if (FAILED.test(type) && !/partial|teilweise/.test(type)) return 'failed'
  if (SIDE.test(type)) return 'side'
  return DOUBTFUL.test(type) ? 'doubtful' : (directionOf(type) ?? (PAID.test(type) ? 'paid' : undefined))
}

/** A column that says something of what lines are. */
interface TypeColumn extends Pick<Column, 'name' | 'place'> {
  /** What became of a line, what it is, free text, or a hint that it went out, as its sender. */
  readonly kind: 'state' | 'type' | 'remark' | 'sign'
  /** The lines of each type. */
  readonly lines: ReadonlyMap<string, readonly Line[]>
}

type TypeOf = (text: string) => string
type TypeReader = Pick<TypeColumn, 'kind'> & { readonly typeOf: TypeOf }

export interface LineTypes {
  /** The columns that have types or states. */
  readonly columns: readonly TypeColumn[]
  /** The type by which a line is no payment. */
  readonly others: ReadonlyMap<Line, string>
  readonly directions: ReadonlyMap<Line, 'in' | 'out'>
  /** Lines that went out, and have no minus. */
  readonly sent: ReadonlySet<Line>
  /** All that answers can name. */
  readonly names: readonly string[]
}

/**
 * Finds out which lines are payments, and which of them went out. It asks where that depends on the program that wrote the file.
 *
 * @param lines - those with an amount of the asset
 */
export function readTypes(lines: readonly Line[], sheet: PaymentSheet): LineTypes {
  const { columns, amounts } = sheet
  // Journals have each payment twice, with both signs.
  const isJournal = lines.length > 1 && sumOf(lines.map((line) => line.amounts[0]?.text ?? '')) === '0'
  const found = columns.flatMap((column): TypeColumn | readonly [] => {
    const reader = readerOf(column, sheet, isJournal)
    if (reader === undefined) return []
    const byType = groupByType(lines, ({ cells }) => textOf(cells[column.place]), reader.typeOf)
    return { name: column.name, place: column.place, kind: reader.kind, lines: byType }
  })
  const others = findOthers(found, sheet)
  const isLive = (line: Line): boolean => !others.has(line)
  const payments = found.map((column) => withLines(column, isLive))
  const directions = new Map<Line, 'in' | 'out'>()
  for (const column of payments.filter(({ kind }) => kind === 'type' || kind === 'state')) {
    for (const [type, same] of column.lines) {
      const direction = directionOf(type)
      if (direction !== undefined) for (const line of same) directions.set(line, directions.get(line) ?? direction)
    }
  }
  const live = lines.filter(isLive)
  payments.push(
    { name: 'its title', place: -1, kind: 'remark', lines: groupByType(live, ({ title }) => title, titleType) },
    ...signColumns(live, sheet),
  )
  const hasSigns = amounts.length > 1 || amounts[0]?.isOut === true || columns.some(({ role }) => role === 'signed')
  return {
    columns: found.filter(({ kind }) => kind === 'type' || kind === 'state'),
    others,
    directions,
    sent: hasSigns ? new Set() : findSent(payments, sheet, { directions, hasMinus: lines.some(isNegative) }),
    names: [...found, ...payments].flatMap((column) => Array.from(column.lines.keys())),
  }
}

/** Most texts are repeated, and are read once. */
function groupByType(lines: readonly Line[], textIn: (line: Line) => string, typeOf: TypeOf): TypeColumn['lines'] {
  const types = new Map(Array.from(new Set(lines.map(textIn)), (text) => [text, typeOf(text)]))
  return Map.groupBy(lines, (line) => types.get(textIn(line)) ?? OTHER)
}

/** The word of a title that says that its lines went out. */
function titleType(title: string): string {
  const text = plainType(title)
  return (directionOf(text) === 'out' && OUT.exec(text)?.[0]) || OTHER
}

/** Where amounts have no minus, their values can have one, or a balance can fall by them. */
function signColumns(lines: readonly Line[], { columns, amounts }: PaymentSheet): readonly TypeColumn[] {
  return columns.flatMap(({ name, place, plain }): TypeColumn | readonly [] => {
    const isBalance = words.BALANCE_HEADING.test(plain)
    const isValue = /value|wert|total|amount|betrag|usd|eur/.test(plain) && !words.FEE_HEADING.test(plain)
    if ((!isBalance && !isValue) || amounts.some(({ column }) => column.place === place)) return []
    const numbers = lines.map(({ cells }) => Number(anyDecimal(cells[place])?.text))
    const byType = Map.groupBy(lines, ({ amounts: [amount] }, index) => {
      const number = numbers[index] ?? 0
      if (!isBalance) return number < 0 ? 'minus' : OTHER
      // The newest line can be the first or the last.
      const changes = [index - 1, index + 1].map((other) => (number - (numbers[other] ?? NaN)) / Number(amount?.text))
      const [hasRisen, hasFallen] = [1, -1].map((by) => changes.some((change) => Math.abs(change - by) < 1e-6))
      return hasFallen && !hasRisen ? 'falling' : OTHER
    })
    return { name, place, kind: 'sign', lines: byType }
  })
}

const isNegative = ({ amounts }: Line): boolean => amounts[0]?.text.startsWith('-') === true

/** A type or address as questions and answers have it. */
export function plainType(cell: Cell | undefined): string {
  const text = textOf(cell).trim()
  return (text.startsWith('0x') ? text.toLowerCase() : words.plainHeading(text)).replaceAll(',', '') || EMPTY
}

const isNo = (cell: Cell | undefined): boolean => /^(?:|0|no?|false|nein|falsch|non|-)$/i.test(textOf(cell))
const isYes = (cell: Cell): boolean => /^(?:1|x|y|yes|true|ja|wahr|oui|✓)$/i.test(textOf(cell))
const isPaid = (cell: Cell): boolean =>
  /^(?:(?:un)?paid|bezahlt|payée?|paga[dt][ao]|pag[ao]|betaald|opłacon[aeoy])$/i.test(textOf(cell))

/** How the cells of a column say what lines are; undefined if they do not. */
function readerOf(column: Column, sheet: PaymentSheet, isJournal: boolean): TypeReader | undefined {
  const { plain, cells } = column
  const { columns, known, time, amounts } = sheet
  const kind = words.STATE_HEADING.test(plain) ? 'state' : 'type'
  if (known !== undefined) return column.role === 'type' ? { kind, typeOf: plainType } : undefined
  if (cells.length === 0 || column === time || amounts.some((each) => [each.column, each.asset].includes(column)))
    return undefined
  if (areMost(column, (cell) => isNo(cell) || isYes(cell) || isDate(cell))) {
    if (words.FAILED_HEADING.test(plain)) return { kind: 'state', typeOf: (cell) => (isNo(cell) ? 'ok' : 'failed') }
    if (words.SUCCESS_HEADING.test(plain))
      return { kind: 'state', typeOf: (cell) => (isNo(cell) ? 'not paid' : 'paid') }
    if (areMost(column, isDate)) return undefined
    if (directionOf(plain.replace(/^is |\?$/, '')) === 'out')
      return { kind, typeOf: (cell) => (isNo(cell) ? 'in' : 'out') }
  }
  if (plain === 'confirmations')
    return { kind: 'state', typeOf: (cell) => (cell === '0' ? 'unconfirmed' : 'confirmed') }
  if (words.SENDER_HEADING.test(plain)) {
    const recipients = columns.find((each) => words.RECIPIENT_HEADING.test(each.plain))?.cells ?? []
    const from = new Set(cells.map(({ cell }) => plainType(cell)))
    const to = new Set(recipients.map(({ cell }) => plainType(cell)))
    // The own address has also received something, or has sent everything.
    const isOwn = (sender: string): boolean => to.has(sender) || (from.size === 1 && to.size > 1)
    return { kind: 'sign', typeOf: (cell) => (isOwn(plainType(cell)) ? plainType(cell) : OTHER) }
  }
  const isType = (cell: Cell): boolean => {
    const type = plainType(cell)
    return type.split(' ').length < 3 && meaningOf(type) !== undefined && !words.SUM_WORD.test(type)
  }
  const isTitled = kind === 'state' || words.TYPE_HEADING.test(plain) || (isJournal && /account|konto/.test(plain))
  // As arrows, or the first letters of two words.
  const areMarks = /^.\/.$/.test(plain) || areMost(column, (cell) => /^\p{S}\p{M}?$/u.test(textOf(cell)))
  const areStates = cells.some(({ cell }) => isPaid(cell)) && areMost(column, (cell) => !textOf(cell).includes(' '))
  const areTypes = areMost(column, isType) && cells.some(({ cell }) => !/^(?:payment|-)$/.test(plainType(cell)))
  if (isTitled || areMarks || areStates || areTypes) return { kind, typeOf: plainType }
  if (isInOtherLanguage(sheet) && hasFewWords(column)) return { kind, typeOf: plainType }
  return areMost(column, (cell) => /\p{L}{3}/u.test(textOf(cell))) ? { kind: 'remark', typeOf: remarkType } : undefined
}

/** Then neither a heading nor a word shows which column has types. */
function isInOtherLanguage({ headingRow, time, amounts }: PaymentSheet): boolean {
  const isKnown = amounts.some(({ column }) => words.AMOUNT_HEADING.test(column.plain))
  return headingRow >= 0 && !isKnown && !words.TIME_HEADING.test(time.plain)
}

function hasFewWords({ cells }: Column): boolean {
  const texts = new Set(cells.map(({ cell }) => textOf(cell)))
  return texts.size < Math.min(6, cells.length) && Array.from(texts).every((text) => /^[\p{L} ]+$/u.test(text))
}

/** The word of free text that can mean that its line is no payment, or went out. */
function remarkType(cell: Cell | undefined): string {
  const text = plainType(cell)
  const [word] = FAILED.exec(text) ?? words.SUM_WORD.exec(text) ?? DOUBTFUL_REMARK.exec(text) ?? []
  // In a sentence, the word can be about another payment.
  if (word !== undefined) return text === word ? text : `with ${word}`
  const [out = OTHER] = OUT.exec(text) ?? /^(?:sold|verkauf|(?:paid|payment|zahlung)(?= (?:to|an) ))/.exec(text) ?? []
  return /fee|gebuhr/.test(out) ? OTHER : out
}

/** A column with some of its lines. */
function withLines(column: TypeColumn, isKept: (line: Line, type: string) => boolean): TypeColumn {
  const lines = Array.from(column.lines, ([type, same]) => [type, same.filter((line) => isKept(line, type))] as const)
  return { ...column, lines: new Map(lines.filter(([, { length }]) => length > 0)) }
}

/** Asks to choose among the types of some columns. */
function typeQuestion(option: 'types' | 'sent', question: string, columns: readonly TypeColumn[]): Question {
  const texts = columns.map(({ name, place, lines }) => {
    const counts = Array.from(lines, ([type, { length }]) => `${type} (${length})`)
    return `${place === -1 ? name : `"${name}"`} has ${enumerated(counts, 40)}`
  })
  const answers = [...new Set(columns.flatMap(({ lines }) => [...lines.keys()]))]
  return { option, text: `${texts.join('; ')}. ${question}`, answers, kind: 'several' }
}

/** A refund with a minus is a payment of its own in some programs. */
const hasFailed = (type: string, lines: readonly Line[]): boolean =>
  meaningOf(type) === 'failed' && !(/refund|erstatt|revers|storn/.test(type) && lines.some(isNegative))

/** The lines that are no payments, with the type that says so. */
function findOthers(all: readonly TypeColumn[], sheet: PaymentSheet): ReadonlyMap<Line, string> {
  const { known, answers, questions } = sheet
  const columns = all.filter(({ kind }) => kind !== 'sign')
  const chosen = new Set(splitAnswer(answers.types ?? '').flatMap((type) => (type === '' ? [] : plainType(type))))
  const isAnswered = ({ lines }: TypeColumn): boolean => Array.from(lines.keys()).some((type) => chosen.has(type))
  const others = new Map<Line, string>()
  const leaveOut = ({ name, lines }: TypeColumn, is: (type: string, lines: readonly Line[]) => boolean): void => {
    for (const [type, same] of lines) {
      if (!chosen.has(type) && is(type, same)) for (const line of same) others.set(line, `"${name}" says ${type}`)
    }
  }
  for (const column of columns)
    leaveOut(column, (type, lines) => hasFailed(type, lines) || known?.internal?.test(type) === true)
  const isOpen = ({ kind, lines }: TypeColumn, hasOthers: boolean): boolean => {
    const types = Array.from(lines.keys()).filter((type) => type !== EMPTY || kind === 'state' || lines.has('paid'))
    const meanings = new Set(types.map(meaningOf))
    if (meanings.has('doubtful') || meanings.has('failed')) return true
    if (kind === 'remark' || known !== undefined) return false
    // All lines of a table are of one type, but one state beside failures can be another failure.
    if (lines.size < 2)
      return kind === 'state' && hasOthers && meanings.has(undefined) && !lines.has(EMPTY) && !lines.has('1')
    const hasFees = lines.has('fee') || lines.has('fees')
    // An invoice that was sent is not paid yet.
    return meanings.has(undefined) || hasFees || (kind === 'state' && meanings.has('out') && !meanings.has('in'))
  }
  const restOf = (column: TypeColumn): TypeColumn => withLines(column, (line) => !others.has(line))
  const open = columns.filter((column) => isOpen(restOf(column), column.lines.size > 1))
  if (!open.every(isAnswered)) questions.push(typeQuestion('types', 'Which of these are payments', open.map(restOf)))
  // Answers for a column of remarks say nothing of other such columns.
  const answered = columns.filter((column) => isAnswered(column) && (column.kind !== 'remark' || open.includes(column)))
  for (const column of answered) leaveOut(column, () => true)
  return others
}

/** The payments without a minus that went out. */
function findSent(
  columns: readonly TypeColumn[],
  { answers, questions }: PaymentSheet,
  { directions, hasMinus }: Pick<LineTypes, 'directions'> & { readonly hasMinus: boolean },
): ReadonlySet<Line> {
  const unclear = columns.map((column) => {
    const { kind, lines } = column
    const meanings = new Set(Array.from(lines.keys(), meaningOf))
    return withLines(column, (line, type) => {
      // Where other amounts have a minus, a refund without one may have come in.
      if (hasMinus) return kind === 'type' && directionOf(type) === 'out' && !isNegative(line)
      if (directions.has(line) || line.amounts[0]?.isOut === true || kind === 'state') return false
      if (kind !== 'type') return type !== OTHER && (kind === 'sign' || !/doubtful|failed/.test(meaningOf(type) ?? ''))
      // Beside "received", "paid" is the other direction.
      return lines.size > 1 && (meaningOf(type) !== 'paid' || meanings.has('in'))
    })
  })
  const open = unclear.filter(({ lines }) => lines.size > 0)
  if (open.length > 0 && answers.sent === undefined) {
    questions.push(typeQuestion('sent', 'They have no minus. Which of these went out (or none)', open))
  }
  const chosen = splitAnswer(answers.sent ?? 'none').map(plainType)
  const sent = columns.flatMap(({ lines }) => chosen.flatMap((type) => lines.get(type) ?? []))
  const byType = hasMinus ? [] : Array.from(directions.keys()).filter((line) => directions.get(line) === 'out')
  return new Set([...sent, ...byType].filter((line) => !isNegative(line)))
}
