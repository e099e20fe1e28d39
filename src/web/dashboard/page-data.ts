import { dayOf, startOfDay } from '../../protocol/days/day-record.ts'
import { roundAt } from '../../protocol/statement.ts'
import { errorText, fetchJson, pathOf } from './api-client.ts'
import type { Network, Peers, PendingStatement, PriceJson, RoundPage, SignedDaysJson } from './api-types.ts'
import { ROUNDS_PER_PAGE, type RangeId, type TimeWindow } from './chart-data.ts'
import { compareClocks, networkNow } from './network-time.ts'
import {
  NO_ROUNDS,
  PRICES_LIMIT,
  type PageStore,
  missingBefore,
  withNetwork,
  withNewestRounds,
  withOlderRounds,
  withZoom,
} from './page-state.ts'

const RETRY_MS = 3_000
/** Several events often come at once. */
const NETWORK_DELAY_MS = 1_000
const STATEMENTS_DELAY_MS = 200
/** Signed days are loaded that far back; the dialog has all. */
const RECENT_DAYS = 8

interface Selection {
  readonly pair: string
  readonly range: RangeId
  readonly window: TimeWindow | undefined
}

/**
 * Loads what the page shows. When a request fails, the page keeps what it has.
 *
 * @param onReload - called before data is loaded again
 * @param onLoaded - called when all but older rounds of the chart is there
 */
export function createLoader(store: PageStore, onReload: () => void, onLoaded: () => void) {
  /** Loads what no event reports: measurements, and rows that somebody has changed in the table. */
  async function refresh(): Promise<void> {
    const { isLoaded, lines } = store.state
    await succeeds(load(isLoaded ? lines : ROUNDS_PER_PAGE))
  }

  /** @param window - what the page shows in place of the range */
  async function select({ pair, range, window }: Selection): Promise<void> {
    const { state } = store
    const isNew = pair !== state.pair
    store.update(withZoom({ ...state, pair, range, ...(isNew && NO_ROUNDS) }, window))
    await succeeds((isNew ? loadTable(pair) : Promise.resolve()).then(() => loadPast(pair)))
  }

  /** @param limit - how many of the newest rounds */
  async function load(limit: number): Promise<void> {
    onReload()
    await loadNetwork()
    const { pair, network } = store.state
    if (network?.role === 'bootstrap' || pair === null) return onLoaded()
    await Promise.all([loadStatements(), loadTable(pair, limit)])
    onLoaded()
    await Promise.all([loadPast(pair), succeeds(loadSignedDays())])
  }

  async function loadNetwork(): Promise<void> {
    const askedMs = Date.now()
    try {
      const [network, peers] = await Promise.all([fetchJson<Network>('/v1/network'), fetchJson<Peers>('/v1/peers')])
      compareClocks(network, askedMs)
      store.update({ ...withNetwork(store.state, network, peers, networkNow()), networkError: null })
    } catch (error) {
      store.update({ networkError: errorText(error) })
      throw error
    }
  }

  async function loadStatements(): Promise<void> {
    const { statements } = await fetchJson<{ readonly statements: PendingStatement[] }>('/v1/statements')
    store.update({ statements, statementsAtMs: networkNow() })
  }

  /** @param limit - how many of the newest rounds */
  async function loadTable(pair: string, limit = ROUNDS_PER_PAGE): Promise<void> {
    try {
      const [{ prices }, page] = await Promise.all([
        fetchJson<{ readonly prices: PriceJson[] }>(pathOf('/v1/prices', { limit: PRICES_LIMIT }), 1),
        fetchJson<RoundPage>(pathOf('/v1/rounds', { pair, limit }), 1),
      ])
      const { state } = store
      if (state.pair === pair)
        store.update({ ...withNewestRounds(state, page), prices, isLoaded: true, tableError: null })
    } catch (error) {
      store.update({ tableError: errorText(error) })
      throw error
    }
  }

  /** The last days, when another one may be signed. */
  async function loadSignedDays(): Promise<void> {
    const { network, signedDays } = store.state
    const { intervalMs = 0 } = network?.constants ?? {}
    // Open networks sign none.
    if (network === null || network.signers === null) return
    const constants = { network: network.network, intervalMs }
    const today = dayOf(roundAt(networkNow(), intervalMs), constants)
    if (signedDays[0]?.day === today - 1) return
    const from = new Date(startOfDay(today - RECENT_DAYS, constants)).toISOString()
    const { days, overdue } = await fetchJson<SignedDaysJson>(pathOf('/v1/prices/signed-days', { from }))
    store.update({ signedDays: days, overdueDay: overdue })
  }

  /** What the page shows apart from the newest rounds, a page of the API at a time. */
  async function loadPast(pair: string): Promise<void> {
    const missing = (): number | undefined => {
      const { state } = store
      return state.pair === pair ? missingBefore(state, networkNow()) : undefined
    }
    for (let toMs = missing(); toMs !== undefined; toMs = missing()) {
      const query = { pair, to: new Date(toMs).toISOString(), limit: ROUNDS_PER_PAGE }
      const page = await fetchJson<RoundPage>(pathOf('/v1/rounds', query))
      if (missing() === toMs) store.update(withOlderRounds(store.state, page))
    }
  }

  return {
    /** Loads everything, at the start and when events were missed; retries until it succeeds. */
    loadAll: onceForSeveral(0, () => load(ROUNDS_PER_PAGE), RETRY_MS),
    reloadNetwork: onceForSeveral(NETWORK_DELAY_MS, loadNetwork),
    reloadStatements: onceForSeveral(STATEMENTS_DELAY_MS, loadStatements),
    refresh,
    select,
  }
}

/**
 * Loads something after a delay, for all calls until then; calls during the request lead to another one.
 *
 * @param retryMs - when it is loaded again after a failure; undefined if others do that
 */
function onceForSeveral(delayMs: number, load: () => Promise<void>, retryMs?: number): () => void {
  let isDue = false
  let isBusy = false
  const work = async (): Promise<void> => {
    isBusy = true
    while (isDue) {
      await new Promise((resolve) => setTimeout(resolve, delayMs))
      isDue = false
      if ((await succeeds(load())) || retryMs === undefined) continue
      isDue = true
      await new Promise((resolve) => setTimeout(resolve, retryMs))
    }
    isBusy = false
  }
  return () => {
    isDue = true
    if (!isBusy) void work()
  }
}

async function succeeds(work: Promise<unknown>): Promise<boolean> {
  const [{ status }] = await Promise.allSettled([work])
  return status === 'fulfilled'
}
