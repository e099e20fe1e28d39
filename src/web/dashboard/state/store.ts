import { getDayOfRound, getDayStartMs } from '../../../protocol/days/day-record.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import { formatError, fetchJson, buildPath } from './api-client.ts'
import type { Network, Peers, PendingStatement, PriceJson, RoundPage, SignedDaysJson } from './api-types.ts'
import { ROUNDS_PER_PAGE } from '../chart/chart-data.ts'
import type { StreamMessage } from './event-stream.ts'
import { fetchFailureReason } from './missing-rounds.ts'
import { updateClockOffset, getNetworkTimeMs } from './network-time.ts'
import { type PageLink, choosePair } from './page-link.ts'
import {
  EMPTY_STATE,
  NO_ROUNDS,
  type PageState,
  applyEvent,
  getConstants,
  getPricesLimit,
  findUnloadedBeforeMs,
  withNetwork,
  withNewestRounds,
  withOlderRounds,
  withZoom,
} from './page-state.ts'
import { createRowChecker } from '../verification/row-checker.ts'

const RETRY_DELAY_MS = 3_000
/** Several events often come at once. */
const NETWORK_DELAY_MS = 1_000
const STATEMENTS_DELAY_MS = 200
/** Signed days are loaded that far back; the dialog has all. */
const RECENT_DAYS = 8

const STATEMENT_EVENT_KINDS: ReadonlySet<string> = new Set(['statement', 'signature', 'refusal', 'price'])

/**
 * Holds the state of the page, and loads it. When a request fails, the page keeps what it has.
 *
 * @param render - called once per frame, however often the state changes
 */
export function createStore(link: PageLink, render: () => void) {
  let state = withZoom({ ...EMPTY_STATE, pair: link.pair, range: link.range }, link.window)
  let frame = 0
  const checker = createRowChecker(link.pin, () => state.network, update)
  /** Why rounds have no price, by pair and round, and which of them were requested since the last reload. */
  const reasons = new Map<string, string>()
  const askedReasons = new Set<string>()
  /** Loads everything, at the start and when events were missed; retries until it succeeds. */
  const loadAll = coalesceLoads(0, () => load(ROUNDS_PER_PAGE), RETRY_DELAY_MS)
  const reloadNetwork = coalesceLoads(NETWORK_DELAY_MS, loadNetwork)
  const reloadStatements = coalesceLoads(STATEMENTS_DELAY_MS, loadStatements)

  function current(): PageState {
    return { ...state, nowMs: getNetworkTimeMs() }
  }

  /** Without changes, it renders although only the time has changed. */
  function update(changes: Partial<PageState> = {}): void {
    state = { ...state, ...changes }
    cancelAnimationFrame(frame)
    frame = requestAnimationFrame(render)
  }

  function receive(message: StreamMessage): void {
    const { nodes, network } = state
    const { kind, data } = message
    update(applyEvent(current(), message))
    if (kind === 'open' || kind === 'reset') loadAll()
    // The database may have stopped or begun to respond.
    if (kind === 'health') refresh()
    if (STATEMENT_EVENT_KINDS.has(kind)) reloadStatements()
    const hasChanged = kind === 'node' && nodes.get(data.signer)?.node.state !== data.state
    // This node has just asked its exchanges.
    const isOwn = kind === 'statement' && data.proposer === network?.self
    if (kind === 'peer' || hasChanged || isOwn) reloadNetwork()
  }

  /** Loads what no event reports: measurements, and rows that somebody has changed in the table. */
  function refresh(): void {
    void didSucceed(load(state.isLoaded ? state.tableRowCount : ROUNDS_PER_PAGE))
  }

  /** Shows the prices that a link names. */
  function select({ pair: named, range, window }: PageLink): void {
    const pair = choosePair(getConstants(state).pairs, named)
    const isNew = pair !== state.pair
    const isSame = !isNew && range === state.range && JSON.stringify(window) === JSON.stringify(state.zoom?.window)
    if (pair === null || isSame) return
    update(withZoom({ ...state, pair, range, ...(isNew && NO_ROUNDS) }, window))
    void didSucceed((isNew ? loadTable(pair) : Promise.resolve()).then(() => loadPast(pair)))
  }

  /** Why a round of the selected pair has no price. Empty until that is known: the first call requests it. */
  function reasonOf(round: number): string {
    const key = `${state.pair} ${round}`
    const loadReason = async (): Promise<void> => {
      askedReasons.add(key)
      reasons.set(key, await fetchFailureReason(state.pair, round))
      update()
    }
    if (!askedReasons.has(key)) void didSucceed(loadReason())
    return reasons.get(key) ?? ''
  }

  /** @param limit - how many of the newest rounds */
  async function load(limit: number): Promise<void> {
    checker.forgetFailures()
    // Signatures and refusals can arrive later.
    askedReasons.clear()
    await loadNetwork()
    const { pair, network } = state
    if (network?.role === 'bootstrap' || pair === null) return update({ isShown: true })
    await Promise.all([loadStatements(), loadTable(pair, limit)])
    update({ isShown: true })
    await Promise.all([loadPast(pair), didSucceed(loadSignedDays())])
  }

  async function loadNetwork(): Promise<void> {
    const askedMs = Date.now()
    try {
      const [network, peers] = await Promise.all([fetchJson<Network>('/v1/network'), fetchJson<Peers>('/v1/peers')])
      updateClockOffset(network, askedMs)
      update({ ...withNetwork(current(), network, peers), networkError: null })
    } catch (error) {
      update({ networkError: formatError(error) })
      throw error
    }
  }

  async function loadStatements(): Promise<void> {
    const { statements } = await fetchJson<{ readonly statements: PendingStatement[] }>('/v1/statements')
    update({ statements, statementsLoadedAtMs: getNetworkTimeMs() })
  }

  /** @param limit - how many of the newest rounds */
  async function loadTable(pair: string, limit = ROUNDS_PER_PAGE): Promise<void> {
    try {
      const [{ prices }, page] = await Promise.all([
        fetchJson<{ readonly prices: PriceJson[] }>(buildPath('/v1/prices', { limit: getPricesLimit(state) }), 1),
        fetchJson<RoundPage>(buildPath('/v1/rounds', { pair, limit }), 1),
      ])
      if (state.pair === pair) update({ ...withNewestRounds(state, page), prices, isLoaded: true, tableError: null })
    } catch (error) {
      update({ tableError: formatError(error) })
      throw error
    }
  }

  /** The last days, when another one may be signed. */
  async function loadSignedDays(): Promise<void> {
    const { network, signedDays } = state
    // Open networks sign none.
    if (network === null || network.signers === null) return
    const constants = { ...getConstants(state), network: network.network }
    const today = getDayOfRound(getRoundAt(getNetworkTimeMs(), constants.intervalMs), constants)
    if (signedDays[0]?.day === today - 1) return
    const from = new Date(getDayStartMs(today - RECENT_DAYS, constants)).toISOString()
    const { days, overdue } = await fetchJson<SignedDaysJson>(buildPath('/v1/prices/signed-days', { from }))
    const [newest] = days
    if (newest !== undefined && newest.id !== signedDays[0]?.id) checker.forgetUnsigned(Date.parse(newest.endTime))
    update({ signedDays: days, overdueDay: overdue })
  }

  /** What the page shows apart from the newest rounds, a page of the API at a time. */
  async function loadPast(pair: string): Promise<void> {
    const missing = (): number | undefined => (state.pair === pair ? findUnloadedBeforeMs(current()) : undefined)
    for (let toMs = missing(); toMs !== undefined; toMs = missing()) {
      const query = { pair, to: new Date(toMs).toISOString(), limit: ROUNDS_PER_PAGE }
      const page = await fetchJson<RoundPage>(buildPath('/v1/rounds', query))
      if (missing() === toMs) update(withOlderRounds(state, page))
    }
  }

  return { checker, current, update, receive, loadAll, refresh, select, reasonOf }
}

/**
 * Loads something after a delay, for all calls until then; calls during the request lead to another one.
 *
 * @param retryMs - when it is loaded again after a failure; undefined if others do that
 */
function coalesceLoads(delayMs: number, load: () => Promise<void>, retryMs?: number): () => void {
  let isDue = false
  let isBusy = false
  const work = async (): Promise<void> => {
    isBusy = true
    while (isDue) {
      await new Promise((resolve) => setTimeout(resolve, delayMs))
      isDue = false
      if ((await didSucceed(load())) || retryMs === undefined) continue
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

async function didSucceed(work: Promise<unknown>): Promise<boolean> {
  const [{ status }] = await Promise.allSettled([work])
  return status === 'fulfilled'
}
