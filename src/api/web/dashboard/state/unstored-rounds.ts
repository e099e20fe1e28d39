/**
 * Keeps the page useful during a database outage. The signers continue to sign prices, and the node lists them as pending
 * statements until it can write them. This file turns these "unstored" prices into rounds that the page can display.
 */

import { formatCount, toSentence } from '../../../../lib/text.ts'
import { selectMedianStatement } from '../../../../protocol/median-statement.ts'
import { type Price, isPriceParseError, parsePrice } from '../../../../protocol/price.ts'
import type { PriceJson, ProvedPrice, RoundJson } from '../../site/api-types.ts'
import { formatTimeToMinute } from '../../site/ui/time-format.ts'
import { mergeRounds } from '../chart/chart-data.ts'
import { type PageState, getSettings } from './page-state.ts'

/** Explains a database outage, or why rounds could not be loaded. Returns an empty string if the database works. */
export function describeDatabaseOutage({ network, roundsError, isLoaded, nowMs }: PageState): string {
  const messages: string[] = []
  if (network?.outage) {
    const { since, waitingRows } = network.outage
    const verb = waitingRows === 1 ? 'is' : 'are'
    messages.push(
      `This node has been unable to write to its database since ${formatTimeToMinute(Date.parse(since), nowMs)}.`,
      `Nothing is lost: ${formatCount(waitingRows, 'signed price')} ${verb} waiting on the node's disk.`,
    )
  } else if (roundsError !== null) {
    messages.push(toSentence(roundsError))
  }
  if (!isLoaded && roundsError !== null) messages.push('Older prices cannot be loaded right now.')
  return messages.join(' ')
}

interface MergeCache {
  /** Identifies the unstored prices and their signature counts. */
  readonly key: string
  readonly storedRounds: readonly RoundJson[]
  readonly mergedRounds: readonly RoundJson[]
}

let cache: MergeCache | undefined

/**
 * Adds the unstored rounds to the rounds from the database. The merged array is cached, because the chart is redrawn whenever
 * it receives a different array.
 */
export function withUnstoredRounds(state: PageState): PageState {
  const { isLoaded, roundsError, network, rounds: storedRounds } = state
  const isDatabaseAvailable = isLoaded && roundsError === null && !network?.outage
  if (isDatabaseAvailable) return state
  const prices = listUnstoredPrices(state)
  if (prices.length === 0) return state

  const key = prices.map(({ id, signerCount }) => `${id}${signerCount}`).join()
  if (cache?.key !== key || cache.storedRounds !== storedRounds) {
    const { intervalMs } = getSettings(state)
    const unstoredRounds: RoundJson[] = []
    for (const roundPrices of Map.groupBy(prices, ({ round }) => round).values()) {
      const round = toUnstoredRound(roundPrices, intervalMs)
      if (round !== undefined) unstoredRounds.push(round)
    }
    cache = { key, storedRounds, mergedRounds: mergeRounds(storedRounds, unstoredRounds) }
  }
  return { ...state, rounds: cache.mergedRounds }
}

/** Lists the selected pair's statements that would be rows by now if the database were available. */
function listUnstoredPrices(state: PageState): readonly ProvedPrice[] {
  const elapsedMs = state.nowMs - state.statementsLoadedAtMs
  const prices: ProvedPrice[] = []
  for (const statement of state.statements) {
    const { id, pair, price, round, observedTime, source, proposer, proof, quietEndsInMs } = statement
    if (pair !== state.pair || proof === undefined || isPriceParseError(parsePrice(price))) continue

    // A price is normally shown only after its quiet period, the wait for late signatures. If the page was opened during the
    // outage, it has no other price to show, so it doesn't wait.
    const isQuietPeriodOver = (quietEndsInMs ?? 0) <= elapsedMs
    if (!isQuietPeriodOver && state.rounds.length > 0) continue

    const signers = statement.signers.map(({ signer }) => signer)
    prices.push({
      id,
      network: state.network?.network ?? '',
      pair,
      price,
      round,
      observedTime,
      source,
      proposer,
      signers,
      signerCount: signers.length,
      lastSignedTime: observedTime,
      // An empty time marks the price as not written yet.
      createdTime: '',
      disputed: false,
      proof,
    })
  }
  return prices
}

/** Builds a round from its unstored prices, choosing the median by the same rule as the node. */
function toUnstoredRound(unstored: readonly ProvedPrice[], intervalMs: number): RoundJson | undefined {
  const candidates = unstored.map((row) => ({
    row,
    id: row.id,
    statement: { price: parsePrice(row.price) as Price, source: row.source },
  }))
  const median = selectMedianStatement(candidates)?.row
  if (median === undefined) return undefined

  const { pair, round, price, id, observedTime, signers } = median
  return {
    pair,
    round,
    startTime: new Date(round * intervalMs).toISOString(),
    endTime: new Date((round + 1) * intervalMs).toISOString(),
    price,
    id,
    time: observedTime,
    final: false,
    signers,
    unstored,
    median: price,
    prices: unstored.map((row) => row.price),
    proposers: unstored.map((row) => row.proposer),
  }
}

/** Whether a price is in the database. The node can create receipts only for such prices. */
export function isStored({ createdTime }: PriceJson): boolean {
  return createdTime !== ''
}
