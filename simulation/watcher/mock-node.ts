import type { Random } from '../../src/lib/clock.ts'
import { MAX_TIMER_MS } from '../../src/lib/async.ts'
import { drawOne } from '../runtime/random-streams.ts'
import { MockEvents } from './mock-events.ts'
import { MockTable } from './mock-table.ts'
import type { PriceHistory } from './price-history.ts'
import type { VirtualClock } from './virtual-clock.ts'
import type { NodePlan, RequestFailure } from './watcher-scenario.ts'

const KEEP_ALIVE_MS = 15_000
/** How often a dishonest node sends a false event. */
const FALSE_EVENT_MS = 10_000

export interface NodeEnvironment {
  readonly clock: VirtualClock
  readonly history: PriceHistory
  readonly faultRounds: number
  readonly random: Random
}

/** Serves the routes that `watchPrices` uses, with the faults of a {@link NodePlan}, and counts what it serves. */
export class MockNode {
  readonly plan: NodePlan
  readonly table: MockTable
  requestCount = 0
  rowCount = 0
  readonly #events = new MockEvents()
  readonly #clock: VirtualClock
  readonly #history: PriceHistory
  readonly #random: Random
  #pendingRequestCount = 0

  constructor(plan: NodePlan, { clock, history, faultRounds, random }: NodeEnvironment) {
    this.plan = plan
    this.table = new MockTable(history, plan, faultRounds, random)
    this.#clock = clock
    this.#history = history
    this.#random = random
    this.#scheduleEvents()
  }

  get openConnectionCount(): number {
    return this.#pendingRequestCount + this.#events.openStreamCount
  }

  async fetch(url: URL, signal: AbortSignal): Promise<Response> {
    signal.throwIfAborted()
    this.requestCount += 1
    this.#pendingRequestCount += 1
    try {
      await this.#clock.sleep(this.plan.latencyMs / 2, signal)
      const failure = this.#drawFailure(url)
      if (failure === 'refused') throw new TypeError('fetch failed')
      if (failure === 'hangs') await this.#clock.sleep(MAX_TIMER_MS, signal)
      const response = typeof failure === 'number' ? createResponse(failure) : this.#respond(url, signal)
      await this.#clock.sleep(this.plan.latencyMs / 2, signal)
      return response
    } finally {
      this.#pendingRequestCount -= 1
    }
  }

  get #isDown(): boolean {
    return this.#history.isDuring(this.plan.outage, this.#clock.nowMs)
  }

  #drawFailure({ pathname, searchParams }: URL): RequestFailure | undefined {
    const { outage, flakiness, streamFault, lie } = this.plan
    if (this.#isDown) return outage?.failure
    const isFlaky = flakiness !== undefined && this.#history.isDuring(flakiness, this.#clock.nowMs)
    if (isFlaky && this.#random() < flakiness.fraction) return flakiness.failure

    if (pathname === '/v1/stream') return streamFault === 'loses-events' ? undefined : streamFault
    if (lie === 'cuts-pages' && searchParams.has('cursor')) return 503
    return lie === 'hangs' ? 'hangs' : undefined
  }

  #respond({ pathname, searchParams }: URL, signal: AbortSignal): Response {
    switch (pathname) {
      case '/v1/prices':
        return createResponse(200, this.#listPrices(searchParams))
      case '/v1/prices/finality':
        return createResponse(200, JSON.stringify({ firstOpenRound: this.#getCursor() }))
      case '/v1/stream':
        return createResponse(200, '', this.#events.open(searchParams.get('lastEventId'), signal))
      default:
        return createResponse(404)
    }
  }

  /** A page's cursor is the time at which its last row was observed. */
  #listPrices(query: URLSearchParams): string {
    const { lie } = this.plan
    const limit = Number(query.get('limit'))
    const endMs = Date.parse(query.get('to') ?? '9999-01-01')
    const beforeMs = Math.min(endMs, Number(query.get('cursor') ?? Infinity))
    const found = this.table.listRows(this.#clock.nowMs, beforeMs, limit + 1)
    const page = found.slice(0, limit)
    this.rowCount += page.length

    if (lie === 'endless-pages') {
      // The client skips rows that are too old or unsigned, but only a last row that is too old ends the list.
      const unsignedRow = found[0]?.json.replace(/"signatures":\[.*\]/, '"signatures":[]') ?? '{}'
      const oldRows = Array.from({ length: limit }, () => '{"round":-1}')
      return formatPage([unsignedRow, ...oldRows, unsignedRow], String(endMs))
    }
    const items = page.map((row) => (lie === 'forges-signatures' && this.#random() < 0.1 ? row.forgedJson : row.json))
    return formatPage(items, found.length > limit ? String(page.at(-1)?.observedAtMs) : null)
  }

  #getCursor(): number {
    const { roundOffset } = this.#history
    const cursor = roundOffset + this.table.getFirstOpenRound(this.#clock.nowMs)
    return this.plan.lie === 'random-cursor' ? drawOne(this.#random, [0, roundOffset, cursor, 1e15]) : cursor
  }

  #scheduleEvents(): void {
    const { outage, lie } = this.plan
    const { startMs, firstRound } = this.#history
    // Rows of a round that arrive together share an event.
    const changes = new Map(this.table.arrivals.map((arrival) => [`${arrival.row.round} ${arrival.atMs}`, arrival]))
    for (const { row, atMs } of changes.values()) {
      if (atMs > startMs) this.#clock.after(atMs - startMs, () => this.#announce(row.round))
    }
    this.#clock.every(KEEP_ALIVE_MS, () => this.#events.sendKeepAlive())

    if (outage !== undefined) {
      const delayMs = this.#history.getStartMs(outage.from) - startMs
      this.#clock.after(delayMs, () => this.#events.restart(outage.failure === 'hangs'))
    }
    if (lie === 'announces-old-rounds') this.#clock.every(FALSE_EVENT_MS, () => this.#announce(firstRound))
    if (lie === 'sends-resets') this.#clock.every(FALSE_EVENT_MS, () => this.#events.emit('reset', {}))
  }

  #announce(round: number): void {
    const isLost = this.plan.streamFault === 'loses-events' && this.#random() < 0.5
    if (!isLost) this.#events.emit('round', { round: this.#history.roundOffset + round })
  }
}

function formatPage(items: readonly string[], next: string | null): string {
  return `{"prices":[${items.join(',')}],"next":${JSON.stringify(next)}}`
}

/** Returns only what the client uses of a response. Reading a real one would wait for the real event loop. */
function createResponse(status: number, text = '', body?: object): Response {
  const response = {
    ok: status === 200,
    status,
    headers: new Map([['retry-after', '1']]),
    body,
    text: async () => text,
    json: async (): Promise<unknown> => JSON.parse(text),
  }
  return response as unknown as Response
}
