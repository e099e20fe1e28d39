import { namesInSource } from '../../exchanges/exchanges.ts'
import { asSentence, counted } from '../../lib/text.ts'
import type { Member } from '../../protocol/members/network-version.ts'
import { isSimulatedNetwork } from '../../protocol/network.ts'
import { formatPrice } from '../../protocol/price.ts'
import type { FileVerdict, InvalidFile, ValidFile } from '../../protocol/proofs/judge-file.ts'
import {
  readableMoments,
  readableNumber,
  readableSigners,
  readableSource,
  readableTime,
} from '../../protocol/proofs/readable-text.ts'
import type { PriceStatement } from '../../protocol/statement.ts'
import { MARKS } from '../receipt/receipt-verdict.ts'

/** What the page says of a file. */
export interface FileDescription {
  /** `warn`: what the page shows is signed, but the file can show more. `unknown`: it cannot be checked here. */
  readonly state: 'good' | 'warn' | 'bad' | 'unknown'
  readonly title: string
  /** A sentence with a price and its time. The price stands out. */
  readonly price?: readonly [before: string, price: string, after: string]
  readonly text: string
  /** Several prices, after the headings. */
  readonly rows?: readonly (readonly string[])[]
}

type SignedDescription = FileDescription & Required<Pick<FileDescription, 'price'>>

/** Whose prices the page checks. */
export interface KnownNetwork {
  readonly network: string
  readonly members: readonly Member[]
  /** Whether anybody may sign, or the page does not know who may. */
  readonly isOpen: boolean
}

const GENUINE = { state: 'good', title: 'Genuine' } as const

export function describeFile(verdict: FileVerdict, known: KnownNetwork): FileDescription {
  if (verdict.fault !== undefined) return describeInvalid(verdict, known)
  const described = verdict.kind === 'price' ? describePrice(verdict, known) : describeList(verdict, known)
  const unknown = `Anybody can sign prices. Compare the signers with a list that you trust: ${verdict.verdict.signers.join(', ')}.`
  const text = known.isOpen ? unknown : described.text
  if (verdict.foreign !== undefined) {
    const [amount] = /(?<=>)\d[\d,.]*(?: [A-Z]+)?$/.exec(verdict.foreign) ?? []
    const [title, cause] =
      amount === undefined
        ? ['Compare: the file can show something else', 'Somebody has changed it, or a newer program has made it.']
        : [`Changed: the file shows ${amount}, which nobody has signed`, 'Ask for the original file.']
    const [before, ...price] = described.price
    return {
      ...described,
      state: 'warn',
      title,
      price: [`What was signed: ${before}`, ...price],
      text: `Rely only on what this page shows. ${cause} ${text}`,
    }
  }
  const title = 'Unchanged, but this page does not know its signers'
  return known.isOpen ? { ...described, state: 'warn', title, text } : described
}

function describeInvalid(
  { fault: { code, message }, prices }: InvalidFile,
  { network }: KnownNetwork,
): FileDescription {
  const price = prices?.kind === 'price' ? { price: priceSentence(prices.price.statement, 'Not confirmed: ') } : {}
  const reason = readableMoments(asSentence(message))
  if (code === 'no-price') return { state: 'unknown', title: 'No signed price', text: 'None of its days has a price.' }
  if (code === 'other-network') {
    const text = `${reason} This page knows only who signs for ${network}. Check the file on the web site of a member of the other network.`
    return { state: 'unknown', title: 'Cannot be checked here', ...price, text }
  }
  const [title, advice] =
    prices === undefined
      ? ['changed or damaged', 'Ask for the original file.']
      : [`not signed by ${network}`, 'If its signers have left since it was made, a new file is valid: ask for one.']
  return {
    state: 'bad',
    title: `Not genuine: ${title}`,
    ...price,
    text: `Do not rely on this file. ${reason} ${advice}`,
  }
}

function describePrice(
  { price, verdict }: ValidFile & { readonly kind: 'price' },
  { network, members }: KnownNetwork,
): SignedDescription {
  const { signers, recordSigners, role, note = [] } = verdict
  const who = readableSigners(role === undefined ? signers : recordSigners, members)
  const what = role === 'price' ? `that this was the price of the network ${network}` : 'this price and time'
  const more =
    'signers can sign several prices for the same time: a file that is made after the end of the day proves which one counts'
  const state = role === 'proposal' ? ({ state: 'warn', title: 'Signed, but another price counted' } as const) : GENUINE
  const text = [
    `the signatures of ${who} prove ${what}, but not that it was the market price`,
    role === undefined ? more : [],
    note,
  ]
  return { ...state, price: priceSentence(price.statement), text: text.flat().map(asSentence).join(' ') }
}

function describeList(
  { kind, list, verdict }: Exclude<ValidFile, { readonly kind: 'price' }>,
  { network, members }: KnownNetwork,
): SignedDescription {
  const { about, offsets, pair, prices } = list
  const { results, signers, unproven = [], notes } = verdict
  const who = readableSigners(signers, members)
  const what = results.includes('signed') ? 'these prices' : `that these were the prices of the network ${network}`
  const zone = offsets === '' ? [] : `the file takes ${about[0]} as ${offsets}`
  const text = [`the signatures of ${who} prove ${what}, but not that they were market prices`, unproven, zone, notes]
  const state = unproven.length === 0 ? GENUINE : ({ state: 'warn', title: 'Some prices are not proven' } as const)
  const [base = '', quote = ''] = pair.split('-')
  const [first, last] = [prices[0], prices.at(-1)].map((each) => readableMoments(each?.texts[0].slice(0, 10) ?? ''))
  const count = prices.filter((each) => each.prices.length > 0).length
  const headings = kind === 'closes' ? ['Day', quote, 'Time (UTC)'] : [`Time (${about[0]})`, quote, 'Time of the price']
  const rows = prices.map(({ texts: [at, price, time = ''] }, index) => {
    return [at, readableNumber(price), time, MARKS[results[index] ?? 'fault'].mark]
  })
  return {
    ...state,
    price: [
      `${simulated(network)}1 ${base} in ${quote}`,
      counted(count, kind === 'closes' ? 'closing price' : 'price'),
      first === last ? `on ${first}` : `from ${first} to ${last}`,
    ],
    text: readableMoments(text.flat().map(asSentence).join(' ')),
    rows: [[...headings, 'Proof'], ...rows],
  }
}

function priceSentence(
  { network, pair, price, observedAt, source }: PriceStatement,
  before = '',
): readonly [string, string, string] {
  const [base = '', quote = ''] = pair.split('-')
  const place = isSimulatedNetwork(network) ? '' : `at ${readableSource(namesInSource(source))} `
  const amount = `${readableNumber(formatPrice(price))} ${quote}`
  return [`${before || simulated(network)}1 ${base} was`, amount, `${place}on ${readableTime(observedAt)}`]
}

function simulated(network: string): string {
  return isSimulatedNetwork(network) ? 'Simulated: ' : ''
}
