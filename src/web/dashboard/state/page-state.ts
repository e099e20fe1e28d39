import type {
  Network,
  Peer,
  Peers,
  PendingStatement,
  PriceJson,
  RoundJson,
  RoundPage,
  SeenNode,
  SignedDaysJson,
} from './api-types.ts'
import {
  MAX_LOADED_ROUNDS,
  type RangeId,
  type TimeWindow,
  mergeRounds,
  getTimeRange,
  selectRoundsAround,
} from '../chart/chart-data.ts'
import type { DialogContent } from '../ui/dialog.ts'
import type { StreamMessage } from './event-stream.ts'
import { DAY_MS } from '../ui/format.ts'
import { type LinkChanges, choosePair } from './page-link.ts'
import { isDecimal } from '../ui/price-format.ts'
import type { RowChecker } from '../verification/row-checker.ts'

export interface NodeSnapshot {
  readonly node: SeenNode
  readonly receivedAtMs: number
}

/** A bootstrap node that is connected, or was while this page was open. */
export interface BootstrapNode {
  readonly peer: Peer
  readonly isConnected: boolean
}

/** All that the page shows. Immutable: every change creates the next one. */
export interface PageState {
  /** By the clocks of the nodes. */
  readonly nowMs: number
  /** Whether the page has appeared. */
  readonly isShown: boolean
  readonly network: Network | null
  /** Why it could not be loaded. */
  readonly networkError: string | null
  /** Of this page's node. */
  readonly selfPeerId: string | null
  /** By signer. */
  readonly nodes: ReadonlyMap<string, NodeSnapshot>
  /** By peer id. */
  readonly bootstraps: ReadonlyMap<string, BootstrapNode>
  /** Those that are not committed, and when this page received them: their countdowns start there. */
  readonly statements: readonly PendingStatement[]
  readonly statementsLoadedAtMs: number
  /**
   * The statements of the selected pair that were committed, disputed or expired most recently, as their last event
   * described them. The node stops listing a statement shortly before it reports the row, and this bridges the gap.
   */
  readonly settledStatements: readonly PendingStatement[]
  /** The newest committed statements of all pairs, newest first. */
  readonly prices: readonly PriceJson[]
  /** The last ones, newest first; empty in a network that signs no days. */
  readonly signedDays: SignedDaysJson['days']
  /** The last day, if it should be signed and is not. */
  readonly overdueDay: SignedDaysJson['overdue']
  /** The selected pair. */
  readonly pair: string | null
  /** Whether the rounds of the pair were loaded. */
  readonly isLoaded: boolean
  /** Why they could not be loaded. */
  readonly tableError: string | null
  /** Of the selected pair, newest first. */
  readonly rounds: readonly RoundJson[]
  /** Whether there are no older ones. */
  readonly hasOldestRound: boolean
  /** How many rounds the table shows. */
  readonly tableRowCount: number
  /** Whether the network page is open instead of the price page. */
  readonly isNetworkPage: boolean
  /** The rounds on the network page that the user has expanded or collapsed. */
  readonly expandedRounds: ReadonlyMap<number, boolean>
  readonly range: RangeId
  /** What the chart shows in place of the range; null without one. */
  readonly zoom: Zoom | null
  readonly connection: 'connecting' | 'live' | 'lost'
}

/** What a view gets: the state, and what it can do. */
export interface Page extends PageState {
  readonly checker: RowChecker
  readonly update: (changes: Partial<PageState>) => void
  /** Why a round has no price; empty until that is known. */
  readonly getFailureReason: (round: number) => string
  /** Changes the address of the page, and shows what it names. */
  readonly navigate: (choices: LinkChanges) => void
  /** Opens the dialog. @param contentOf - called again whenever the page is rendered; undefined when there is nothing newer */
  readonly openDialog: (contentOf: (page: Page) => DialogContent | undefined) => void
}

/** With values that do no harm while the constants are unknown. */
export function getConstants({ network }: PageState) {
  return { pairs: [], intervalMs: 1, quietPeriodMs: 0, minimumSigners: 0, ...network?.constants }
}

/** Until a statement is committed; Infinity without a quorum. */
export function getQuietLeftMs(
  { nowMs, statementsLoadedAtMs: statementsAtMs }: PageState,
  { signers, minimum, quietEndsInMs }: PendingStatement,
): number {
  return signers.length < minimum ? Infinity : Math.max(0, statementsAtMs + (quietEndsInMs ?? 0) - nowMs)
}

/** A part of the past. */
export interface Zoom {
  readonly window: TimeWindow
  /** All in the window, and the next ones on both sides, newest first. */
  readonly rounds: readonly RoundJson[]
  /** Whether there are no others to load. */
  readonly isLoaded: boolean
}

/** What the chart and the list show, newest first. */
export function getVisibleRounds({ zoom, rounds }: PageState): readonly RoundJson[] {
  return zoom?.rounds ?? rounds
}

/** Fewer prices make no chart. */
const MIN_CHART_PRICES = 3

export function hasTooFewPricesForChart({ isLoaded, rounds }: PageState): boolean {
  return isLoaded && rounds.length < MIN_CHART_PRICES
}

export const DEFAULT_TABLE_ROWS = 5

const MIN_PRICES = 20
const MAX_PRICES = 250
export const LISTED_ROUNDS = 5

/**
 * How many of the newest rows the page keeps. The network page lists whole rounds, and one extra row shows that the
 * oldest of them is complete.
 */
export function getPricesLimit({ isNetworkPage, network, nodes }: PageState): number {
  if (!isNetworkPage) return MIN_PRICES
  const rowsPerRound = nodes.size * (network?.constants?.pairs.length ?? 1)
  return Math.min(MAX_PRICES, Math.max(MIN_PRICES, LISTED_ROUNDS * rowsPerRound + 1))
}

/** Of a pair whose rounds are not loaded yet. */
export const NO_ROUNDS = {
  isLoaded: false,
  rounds: [],
  hasOldestRound: true,
  tableRowCount: DEFAULT_TABLE_ROWS,
} as const

export const EMPTY_STATE: PageState = {
  nowMs: 0,
  isShown: false,
  network: null,
  networkError: null,
  selfPeerId: null,
  nodes: new Map(),
  bootstraps: new Map(),
  statements: [],
  statementsLoadedAtMs: 0,
  settledStatements: [],
  prices: [],
  signedDays: [],
  overdueDay: null,
  pair: null,
  tableError: null,
  ...NO_ROUNDS,
  isNetworkPage: false,
  expandedRounds: new Map(),
  range: '24h',
  zoom: null,
  connection: 'connecting',
}

/** The state after a message of the stream. Statements, of which several change at once, are loaded again. */
export function applyEvent(state: PageState, { kind, data }: StreamMessage): PageState {
  const { network, pair, nodes, nowMs } = state
  if (kind === 'open' || kind === 'lost') return { ...state, connection: kind === 'open' ? 'live' : 'lost' }
  if (kind === 'price') return withPrice(state, data)
  if (kind === 'statement' && data.pair === pair) return withSettledStatement(state, data)
  if (kind === 'round' && data.pair === pair) return withRounds(state, [data])
  if (kind === 'health' && network !== null) return { ...state, network: { ...network, health: data } }
  if (kind === 'node') return { ...state, nodes: new Map(nodes).set(data.signer, { node: data, receivedAtMs: nowMs }) }
  return state
}

const SETTLED_PHASES: ReadonlySet<string> = new Set(['committed', 'disputed', 'expired'])
/** Enough for two rounds of a large network. */
const MAX_SETTLED_STATEMENTS = 128

function withSettledStatement(state: PageState, statement: PendingStatement): PageState {
  if (!SETTLED_PHASES.has(statement.phase)) return state
  const others = state.settledStatements.filter(({ id }) => id !== statement.id)
  return { ...state, settledStatements: [statement, ...others].slice(0, MAX_SETTLED_STATEMENTS) }
}

const getSortKey = ({ observedTime, id }: PriceJson): string => `${observedTime} ${id}`

function withPrice(state: PageState, price: PriceJson): PageState {
  const prices = [price, ...state.prices.filter(({ id }) => id !== price.id)]
  const newestFirst = prices.toSorted((a, b) => (getSortKey(a) < getSortKey(b) ? 1 : -1))
  return { ...state, prices: newestFirst.slice(0, getPricesLimit(state)) }
}

/** Anybody may claim to be a bootstrap node. */
const MAX_BOOTSTRAP_NODES = 4

/** The state with the network and the peers as loaded. Bootstrap nodes that have left are still shown. */
export function withNetwork(state: PageState, network: Network, { peerId: selfPeerId, peers }: Peers): PageState {
  const bootstraps = new Map<string, BootstrapNode>()
  for (const peer of peers) if (peer.bootstrap) bootstraps.set(peer.peerId, { peer, isConnected: true })
  for (const [peerId, { peer }] of state.bootstraps) {
    if (!bootstraps.has(peerId)) bootstraps.set(peerId, { peer, isConnected: false })
  }
  return {
    ...state,
    network,
    selfPeerId,
    nodes: new Map(network.nodes.map((node) => [node.signer, { node, receivedAtMs: state.nowMs }])),
    bootstraps: new Map([...bootstraps].slice(0, MAX_BOOTSTRAP_NODES)),
    pair: choosePair(network.constants?.pairs ?? [], state.pair),
  }
}

/** The state zoomed to a window, with those of its prices that are there; without one, it shows the range. */
export function withZoom(state: PageState, window: TimeWindow | undefined): PageState {
  const zoom = window === undefined ? null : { window, rounds: [], isLoaded: false }
  return withZoomedRounds(
    { ...state, tableRowCount: DEFAULT_TABLE_ROWS, zoom },
    state.rounds,
    state.isLoaded && state.hasOldestRound,
  )
}

/** The state with further rounds of the window that it is zoomed to. @param isLoaded - whether there are no others to load */
export function withZoomedRounds(state: PageState, further: readonly RoundJson[], isLoaded: boolean): PageState {
  if (state.zoom === null) return state
  const { window } = state.zoom
  const rounds = selectRoundsAround(mergeRounds(further, state.zoom.rounds), window)
  const isWhole = Date.parse(rounds.at(-1)?.startTime ?? '') < window.fromMs
  return { ...state, zoom: { window, rounds, isLoaded: isLoaded || isWhole } }
}

/** The state with the newest rounds. When more were missed than a page has, the list is replaced, so that it has no gap. */
export function withNewestRounds(state: PageState, { rounds, next }: RoundPage): PageState {
  const isMissing = next !== null && (rounds.at(-1)?.round ?? 0) > (state.rounds[0]?.round ?? -1)
  return isMissing
    ? { ...withRounds({ ...state, rounds: [] }, rounds), hasOldestRound: false }
    : withRounds(state, rounds)
}

/**
 * The time before which the page lacks rounds: of the part of the past that it shows, or else of the selected range and the last
 * 24 hours; undefined if it has all.
 */
export function findUnloadedBeforeMs({
  zoom,
  range,
  rounds,
  hasOldestRound: isWhole,
  nowMs,
}: PageState): number | undefined {
  if (zoom !== null && !zoom.isLoaded) return Date.parse(zoom.rounds.at(-1)?.startTime ?? '') || zoom.window.toMs
  const oldestMs = Date.parse(rounds.at(-1)?.startTime ?? '')
  const spanMs = Math.max(getTimeRange(range).spanMs ?? Infinity, DAY_MS)
  return isWhole || rounds.length >= MAX_LOADED_ROUNDS || !(oldestMs > nowMs - spanMs) ? undefined : oldestMs
}

/** The state with the rounds that it lacked. */
export function withOlderRounds(state: PageState, { rounds, next }: RoundPage): PageState {
  const valid = rounds.filter(({ price }) => isDecimal(price))
  const isLast = next === null || valid.length === 0
  const { zoom } = state
  if (zoom === null || zoom.isLoaded) return { ...withRounds(state, valid), hasOldestRound: isLast }
  return withZoomedRounds(state, valid, isLast || zoom.rounds.length + valid.length >= MAX_LOADED_ROUNDS)
}

/** The state with further rounds; those with invalid prices are left out. */
export function withRounds(state: PageState, rounds: RoundPage['rounds']): PageState {
  const valid = rounds.filter(({ price }) => isDecimal(price))
  const next = { ...state, rounds: mergeRounds(valid, state.rounds) }
  const { toMs = 0 } = state.zoom?.window ?? {}
  // Later ones would seem to follow a gap.
  const zoomed = valid.filter(({ startTime }) => Date.parse(startTime) < toMs)
  return zoomed.length === 0 ? next : withZoomedRounds(next, zoomed, state.zoom?.isLoaded === true)
}
