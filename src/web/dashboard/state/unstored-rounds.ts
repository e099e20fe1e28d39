import { toSentence, formatCount } from '../../../lib/text.ts'
import { selectMedianStatement } from '../../../protocol/median-statement.ts'
import { type Price, isPriceParseError, parsePrice } from '../../../protocol/price.ts'
import type { ProvedPrice, RoundJson } from './api-types.ts'
import { mergeRounds } from '../chart/chart-data.ts'
import { formatTimeToMinute } from '../ui/format.ts'
import { type PageState, getConstants } from './page-state.ts'

/** Why prices are missing or not stored, and what becomes of them; empty while the database works. */
export function describeDatabaseOutage({ network, tableError, isLoaded, nowMs }: PageState): string {
  const outage = network?.outage ?? null
  const older = isLoaded || tableError === null ? '' : ' Older prices cannot be loaded right now.'
  if (outage === null) return tableError === null ? '' : `${toSentence(tableError)}${older}`
  const { since, waitingRows } = outage
  const waiting = `${formatCount(waitingRows, 'signed price')} ${waitingRows === 1 ? 'is' : 'are'} waiting`
  return `This node has been unable to write to its database since ${formatTimeToMinute(Date.parse(since), nowMs)}. Nothing is lost: ${waiting} on the node's disk.${older}`
}

let last: { readonly key: string; readonly from: PageState['rounds']; readonly rounds: PageState['rounds'] } | undefined

/**
 * Adds the signed prices that wait for the database to those that it has.
 *
 * @returns the same rounds as before while nothing has changed, so that the chart is not drawn again
 */
export function withUnstoredRounds(state: PageState): PageState {
  const { isLoaded, tableError, network, rounds: from } = state
  const isTableAway = !isLoaded || tableError !== null || (network?.outage ?? null) !== null
  const prices = isTableAway ? listUnstoredPrices(state) : []
  if (prices.length === 0) return state
  const key = prices.map(({ id, signerCount }) => id + String(signerCount)).join()
  if (last?.key !== key || last.from !== from) {
    const byRound = [...Map.groupBy(prices, ({ round }) => round).values()]
    const rounds = byRound.flatMap((each) => toUnstoredRound(each, getConstants(state).intervalMs))
    last = { key, from, rounds: mergeRounds(from, rounds) }
  }
  return { ...state, rounds: last.rounds }
}

/** Statements of the selected pair that would be in the database, if it took them. */
function listUnstoredPrices({
  network,
  rounds,
  statements,
  statementsLoadedAtMs: statementsAtMs,
  pair,
  nowMs,
}: PageState): readonly ProvedPrice[] {
  return statements.flatMap((pending): readonly ProvedPrice[] => {
    const { id, price, round, observedTime, source, proposer, proof, quietEndsInMs } = pending
    // Whoever opens the page during an outage has no other price.
    const isDue = rounds.length === 0 || (quietEndsInMs ?? 0) <= nowMs - statementsAtMs
    if (pending.pair !== pair || proof === undefined || !isDue || isPriceParseError(parsePrice(price))) return []
    const signers = pending.signers.map(({ signer }) => signer)
    const statement = { id, network: network?.network ?? '', pair, price, round, observedTime, source, proposer }
    const row = { signers, signerCount: signers.length, lastSignedTime: observedTime, createdTime: '', disputed: false }
    return [{ ...statement, ...row, proof }]
  })
}

/** @param unstored - all prices of a round */
function toUnstoredRound(unstored: readonly ProvedPrice[], intervalMs: number): RoundJson | readonly [] {
  const statements = unstored.map((each) => {
    return { each, id: each.id, statement: { price: parsePrice(each.price) as Price, source: each.source } }
  })
  const median = selectMedianStatement(statements)?.each
  if (median === undefined) return []
  const { pair, round, price, id, observedTime: time, signers } = median
  const [startTime = '', endTime = ''] = [round, round + 1].map((each) => new Date(each * intervalMs).toISOString())
  const prices = unstored.map((each) => each.price)
  const proposals = { median: price, prices, proposers: unstored.map((each) => each.proposer) }
  return { pair, round, startTime, endTime, price, id, time, final: false, signers, unstored, ...proposals }
}
