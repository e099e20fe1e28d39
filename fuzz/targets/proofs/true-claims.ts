/** Compares what the checker reports with what happened in a history. It computes the truth without the checker's code. */
import type { SignedFile } from '../../../src/addons/receipts/check-file.ts'
import type { JsonObject } from '../../../src/lib/json.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { ListedPrice } from '../../../src/protocol/proofs/price-list.ts'
import type { PriceStatement, StatementId } from '../../../src/protocol/statement.ts'
import { assertRule } from '../../target.ts'
import type { History, HistoryRound } from './history.ts'

type SignedList = Exclude<SignedFile, { readonly kind: 'price' }>

/** A mean is a floating-point number here. Any two true prices differ by far more than this. */
const TOLERANCE = 1e-6

/** @param document - the JSON for which the checker returned `result` */
export function assertTrueClaims(result: SignedFile, document: JsonObject, history: History): void {
  if (result.kind !== 'price') {
    assertTrueList(result, history)
    return
  }

  const { id, statement } = result.price
  const round = findRound(id, history)
  assertRule(round !== undefined, 'the network signed the price')
  assertRule(result.verdict.role !== 'price' || round.median?.id === id, "a proposal is not its round's price")
  const readablePrice = document['price'] ?? toNumber(statement)
  assertRule(Number(readablePrice) === toNumber(statement), 'the readable price is the signed one')
}

function assertTrueList({ kind, list, verdict }: SignedList, history: History): void {
  const timeZone = kind === 'closes' ? 'UTC' : list.about[0]
  const formatter = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'medium' })
  const pairRounds = history.days.flatMap(({ rounds }) => rounds).filter(({ pair }) => pair === list.pair)
  const statements = pairRounds.flatMap(({ median }) => median?.statement ?? [])

  for (const [index, entry] of list.prices.entries()) {
    const outcome = verdict.results[index]
    if (outcome === 'unproven') continue
    const areSigned = entry.prices.every(({ id }) => findRound(id, history) !== undefined)
    assertRule(areSigned, 'the network signed each price')
    // With the warning about other offsets, the checker claims nothing about local times and days.
    if (list.hasOtherOffsets === true) continue

    const [label, price] = entry.texts
    const truePrice = findTruePrice(entry, statements, formatter)
    if (typeof entry.at === 'number') assertRule(label === formatter.format(entry.at), 'each local time is correct')
    if (outcome === 'proven') {
      const isTrue = truePrice !== undefined && Math.abs(Number(price) - truePrice) < TOLERANCE
      assertRule(isTrue, 'a proven price is the true one')
    } else if (outcome === 'no-price') {
      assertRule(truePrice === undefined, 'a day without a price had none')
    } else if (outcome === 'no-record') {
      const day = history.days.find((candidate) => candidate.day * DAY_MS === Date.parse(label))
      assertRule(day?.signed === undefined, 'a day without a record has none')
    }
  }
}

/** @param statements - all prices of the pair, oldest first */
function findTruePrice(
  { at, rule }: ListedPrice,
  statements: readonly PriceStatement[],
  formatter: Intl.DateTimeFormat,
): number | undefined {
  const applies = ({ observedAt }: PriceStatement): boolean =>
    typeof at === 'number' ? observedAt <= at : formatter.format(observedAt).startsWith(at)
  const prices = statements.filter(applies).map(toNumber)
  return rule === 'mean' ? prices.reduce((sum, price) => sum + price, 0) / prices.length : prices.at(-1)
}

function findRound(id: StatementId, { days }: History): HistoryRound | undefined {
  return days.flatMap(({ rounds }) => rounds).find(({ ids }) => ids.includes(id))
}

/** All prices in a history are whole numbers. */
function toNumber({ price }: PriceStatement): number {
  return Number(price / 10n ** 18n)
}
