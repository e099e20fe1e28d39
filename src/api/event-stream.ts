import type { ServerResponse } from 'node:http'
import type { FastifyReply } from 'fastify'
import type { Components } from '../lib/components.ts'
import type { JsonObject } from '../lib/json.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import type { ApiLimits } from './server/access-control.ts'
import { HttpProblem } from './problem.ts'

export interface StreamEvent {
  readonly name: string
  /** Undefined for an event that does not belong to a pair. */
  readonly pair: string | undefined
  /** As it is sent to every client. */
  readonly text: string
}

/** The newest events with consecutive numbers. */
export class EventHistory {
  readonly #boot: string
  readonly #limit: number
  readonly #events: StreamEvent[] = []
  #last = 0

  /** @param boot - identifies this run of the node in event ids; letters and digits */
  constructor(boot: string, limit: number) {
    this.#boot = boot
    this.#limit = limit
  }

  /** The number of the newest event; 0 before the first. */
  get lastNumber(): number {
    return this.#last
  }

  add(name: string, data: JsonObject): void {
    this.#last += 1
    const text = `${this.formatIdLine()}event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
    this.#events.push({ name, pair: data['pair'] as string | undefined, text })
    if (this.#events.length > this.#limit) this.#events.shift()
  }

  /** Undefined when it was removed, or does not exist yet. */
  get(number: number): StreamEvent | undefined {
    return this.#events[number - this.#oldest]
  }

  /** The id of the newest event, as a line of a stream. */
  formatIdLine(): string {
    return `id: ${this.#boot}-${this.#last}\n`
  }

  /** The number of the event after the one with this id; undefined when events in between are lost. */
  findNumberAfter(id: string): number | undefined {
    const [, boot, digits] = /^([0-9A-Za-z]{1,64})-(\d{1,15})$/.exec(id) ?? []
    const next = Number(digits) + 1
    return boot === this.#boot && next >= this.#oldest && next <= this.#last + 1 ? next : undefined
  }

  get #oldest(): number {
    return this.#last - this.#events.length + 1
  }
}

/** How soon a browser reconnects, milliseconds. */
const RETRY_MS = 2_000
/** A client that was disconnected, or reloads its page, is back by then, milliseconds. */
const RESUME_WINDOW_MS = 60_000

const RESET = { detail: 'Events were missed: load what you show again.' }

interface Client {
  /** That limits apply to. */
  readonly address: string
  /** Whether the client is sent an event. */
  readonly accepts: (event: StreamEvent) => boolean
  readonly response: ServerResponse
  /** The number of the event that it is sent next. */
  next: number
}

/**
 * Server-sent events to all connected clients. Each client reads from the history at its own speed, so that a slow one uses
 * no memory; one that falls behind the history is disconnected, and resumes with the id of its last event.
 */
export class EventPublisher {
  readonly #components: Pick<Components, 'clock' | 'counters'>
  readonly #limits: ApiLimits
  readonly #history: EventHistory
  readonly #clients = new Set<Client>()
  readonly #heartbeat: ScheduledTask
  #lastLeftAtMs = Number.NEGATIVE_INFINITY

  constructor(components: Pick<Components, 'clock' | 'counters'>, boot: string, limits: ApiLimits) {
    this.#components = components
    this.#limits = limits
    this.#history = new EventHistory(boot, limits.events)
    this.#heartbeat = new ScheduledTask(components, () => this.#sendComments())
  }

  get clientCount(): number {
    return this.#clients.size
  }

  /** Whether a client is connected, or left so recently that it may resume. */
  get hasReaders(): boolean {
    return this.#clients.size > 0 || this.#components.clock.now().monoMs - this.#lastLeftAtMs < RESUME_WINDOW_MS
  }

  publish(name: string, data: JsonObject): void {
    this.#history.add(name, data)
    for (const client of this.#clients) this.#send(client)
  }

  /** Sends the event after which clients load everything again, because events were missed. */
  reset(): void {
    this.publish('reset', RESET)
  }

  /**
   * Turns a reply into an event stream: from the next event on, or from the one after `lastEventId`.
   *
   * @param lastEventId - of the last event that the client received
   * @throws {HttpProblem} when there are too many
   */
  open(reply: FastifyReply, lastEventId: string | undefined, reader: Pick<Client, 'address' | 'accepts'>): void {
    this.#requireRoom(reader.address)
    reply.hijack()
    const { raw: response } = reply
    for (const [name, value] of Object.entries(reply.getHeaders())) response.setHeader(name, value ?? '')
    response.writeHead(200)

    const resumed = lastEventId === undefined ? undefined : this.#history.findNumberAfter(lastEventId)
    const client: Client = { ...reader, response, next: resumed ?? this.#history.lastNumber + 1 }
    this.#clients.add(client)
    response.on('error', () => response.destroy())
    response.on('close', () => this.#remove(client, client.next <= this.#history.lastNumber ? 'slow' : 'left'))
    response.on('drain', () => this.#send(client))
    response.write(`retry: ${RETRY_MS}\n`)
    if (resumed !== undefined) response.write('\n')
    // An id without data: the client can resume even if no event has come.
    else if (lastEventId === undefined) response.write(`${this.#history.formatIdLine()}\n`)
    else response.write(`${this.#history.formatIdLine()}event: reset\ndata: ${JSON.stringify(RESET)}\n\n`)
    this.#heartbeat.runWithin(this.#limits.heartbeatMs)
    this.#send(client)
  }

  /** Ends all streams; idempotent. */
  close(): void {
    this.#heartbeat.cancel()
    for (const client of this.#clients) {
      client.response.end()
      this.#remove(client, 'closed')
    }
  }

  #requireRoom(address: string): void {
    const { streams, streamsPerClient } = this.#limits
    const own = [...this.#clients].filter((client) => client.address === address).length
    if (this.#clients.size < streams && own < streamsPerClient) return
    const detail =
      own < streamsPerClient ? 'There are too many event streams: try again later.' : 'You have too many event streams.'
    throw new HttpProblem(503, detail, { headers: { 'retry-after': '10' } })
  }

  #send(client: Client): void {
    const { response, accepts } = client
    while (client.next <= this.#history.lastNumber) {
      const event = this.#history.get(client.next)
      if (event === undefined) response.destroy()
      // It must read first what it was sent before.
      if (event === undefined || response.writableNeedDrain) return
      client.next += 1
      if (accepts(event)) response.write(event.text)
    }
  }

  /**
   * Comments keep connections open. They have the newest id, so that a client that is sent few events can resume, too. A
   * client that reads nothing gets none, and is disconnected by the socket's timeout.
   */
  #sendComments(): void {
    for (const { response } of this.#clients)
      if (!response.writableNeedDrain) response.write(`: keep-alive\n${this.#history.formatIdLine()}\n`)
    if (this.#clients.size > 0) this.#heartbeat.runWithin(this.#limits.heartbeatMs)
  }

  #remove(client: Client, reason: 'closed' | 'slow' | 'left'): void {
    if (!this.#clients.delete(client)) return
    this.#lastLeftAtMs = this.#components.clock.now().monoMs
    this.#components.counters.add('gp_http_streams_ended_total', { reason })
  }
}
