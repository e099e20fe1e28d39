import type { ServerResponse } from 'node:http'
import type { FastifyReply } from 'fastify'
import type { Components } from '../lib/components.ts'
import type { JsonObject } from '../lib/json.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { HttpProblem } from './problem.ts'
import type { ApiLimits } from './server/access-control.ts'

export interface StreamEvent {
  readonly name: string
  /** Undefined for an event that doesn't belong to a pair. */
  readonly pair: string | undefined
  /** The event in the wire format of server-sent events. It is serialized once and shared by all clients. */
  readonly text: string
}

const EVENT_ID_PATTERN = /^(?<bootId>[0-9A-Za-z]{1,64})-(?<number>\d{1,15})$/

/** Buffers the most recent events. Events are numbered consecutively from 1, and an event's id is `BOOTID-NUMBER`. */
export class EventBuffer {
  readonly #bootId: string
  readonly #limit: number
  readonly #events: StreamEvent[] = []
  #lastNumber = 0

  /** @param bootId - letters and digits that identify this run of the node */
  constructor(bootId: string, limit: number) {
    this.#bootId = bootId
    this.#limit = limit
  }

  /** The number of the newest event, or 0 if there has been none. */
  get lastNumber(): number {
    return this.#lastNumber
  }

  add(name: string, data: JsonObject): void {
    this.#lastNumber += 1
    const text = `${this.formatIdLine()}event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
    this.#events.push({ name, pair: data['pair'] as string | undefined, text })
    if (this.#events.length > this.#limit) this.#events.shift()
  }

  /** Returns undefined if the event is no longer buffered, or hasn't happened yet. */
  get(number: number): StreamEvent | undefined {
    return this.#events[number - this.#oldestNumber]
  }

  /** Formats the id of the newest event as a line of the stream. */
  formatIdLine(): string {
    return `id: ${this.#bootId}-${this.#lastNumber}\n`
  }

  /** Returns the number of the event that follows the given id, or undefined if a client can't resume there without a gap. */
  findNumberAfter(id: string): number | undefined {
    const { bootId, number } = EVENT_ID_PATTERN.exec(id)?.groups ?? {}
    if (bootId !== this.#bootId) return undefined

    const nextNumber = Number(number) + 1
    const canResume = nextNumber >= this.#oldestNumber && nextNumber <= this.#lastNumber + 1
    return canResume ? nextNumber : undefined
  }

  get #oldestNumber(): number {
    return this.#lastNumber - this.#events.length + 1
  }
}

/** Tells browsers how long to wait before they reconnect. */
const RECONNECT_DELAY_MS = 2_000
/** A client that lost its connection, or is reloading its page, is expected to be back within this time. */
const RESUME_WINDOW_MS = 60_000

const RETRY_LATER = { headers: { 'retry-after': '10' } }
const RESET_DATA = { detail: 'Some events were missed: reload your data.' }

interface Client {
  /** Identifies the client by its IP address, for the limit on streams per client. See `getClientKey`. */
  readonly clientKey: string
  /** Decides which events the client receives. */
  readonly accepts: (event: StreamEvent) => boolean
  readonly response: ServerResponse
  /** The number of the next event to send to the client. */
  nextNumber: number
}

/**
 * Sends server-sent events to all connected clients. Each client reads from the shared buffer at its own pace, so a slow client
 * fills only its socket. If a client's next event has already left the buffer, the client is disconnected. It then reconnects
 * with the id of its last event, and is told to reload its data.
 */
export class EventPublisher {
  readonly #components: Pick<Components, 'clock' | 'counters'>
  readonly #limits: ApiLimits
  readonly #buffer: EventBuffer
  readonly #clients = new Set<Client>()
  readonly #heartbeat: ScheduledTask
  /** When a client last disconnected, on the monotonic clock. */
  #lastDisconnectMs = Number.NEGATIVE_INFINITY

  constructor(components: Pick<Components, 'clock' | 'counters'>, bootId: string, limits: ApiLimits) {
    this.#components = components
    this.#limits = limits
    this.#buffer = new EventBuffer(bootId, limits.events)
    this.#heartbeat = new ScheduledTask(components, () => this.#sendHeartbeats())
  }

  get clientCount(): number {
    return this.#clients.size
  }

  /** Whether a client is connected, or disconnected so recently that it may still resume. */
  get hasCurrentOrRecentClients(): boolean {
    if (this.#clients.size > 0) return true
    return this.#components.clock.now().monoMs - this.#lastDisconnectMs < RESUME_WINDOW_MS
  }

  publish(name: string, data: JsonObject): void {
    this.#buffer.add(name, data)
    for (const client of this.#clients) this.#sendPendingEvents(client)
  }

  /** Tells all clients that events were missed, so that they reload their data. */
  reset(): void {
    this.publish('reset', RESET_DATA)
  }

  /**
   * Turns a reply into an event stream.
   *
   * @param lastEventId - the id after which to resume. Without it, the stream starts with the next event.
   * @throws {HttpProblem} if too many streams are open
   */
  open(reply: FastifyReply, lastEventId: string | undefined, subscriber: Pick<Client, 'clientKey' | 'accepts'>): void {
    this.#assertBelowStreamLimits(subscriber.clientKey)
    // A pipelined response has no socket until the previous one has ended, and gets no `close` event if that never happens.
    if (reply.raw.socket === null)
      throw new HttpProblem(503, 'An event stream needs a connection of its own.', RETRY_LATER)
    reply.hijack()
    const { raw: response } = reply
    // The client may have left while its request was waiting for the database. No event would then free its slot.
    if (response.req.socket.destroyed) return
    for (const [name, value] of Object.entries(reply.getHeaders())) response.setHeader(name, value ?? '')
    response.writeHead(200)

    const resumeNumber = lastEventId === undefined ? undefined : this.#buffer.findNumberAfter(lastEventId)
    const client: Client = { ...subscriber, response, nextNumber: resumeNumber ?? this.#buffer.lastNumber + 1 }
    this.#clients.add(client)
    response.on('error', () => response.destroy())
    response.on('timeout', () => resetConnection(response))
    response.on('drain', () => this.#sendPendingEvents(client))
    response.on('close', () => {
      const wasBehind = client.nextNumber <= this.#buffer.lastNumber
      this.#removeClient(client, wasBehind ? 'slow' : 'left')
    })

    response.write(`retry: ${RECONNECT_DELAY_MS}\n`)
    if (resumeNumber !== undefined) {
      // The client can resume. This blank line only ends the `retry` message, and the missed events follow below.
      response.write('\n')
    } else if (lastEventId === undefined) {
      // An id without any data lets the client resume even if it disconnects before its first event.
      response.write(`${this.#buffer.formatIdLine()}\n`)
    } else {
      // The client wants to resume, but the events that it missed are gone.
      response.write(`${this.#buffer.formatIdLine()}event: reset\ndata: ${JSON.stringify(RESET_DATA)}\n\n`)
    }

    this.#heartbeat.runWithin(this.#limits.heartbeatMs)
    this.#sendPendingEvents(client)
  }

  /** Ends all streams. It is safe to call this more than once. */
  close(): void {
    this.#heartbeat.cancel()
    for (const client of this.#clients) {
      client.response.end()
      this.#removeClient(client, 'closed')
    }
  }

  #assertBelowStreamLimits(clientKey: string): void {
    const { streams, streamsPerClient } = this.#limits
    const clientStreamCount = [...this.#clients].filter((client) => client.clientKey === clientKey).length
    if (clientStreamCount >= streamsPerClient)
      throw new HttpProblem(503, 'You have too many event streams.', RETRY_LATER)
    if (this.#clients.size >= streams) {
      throw new HttpProblem(503, 'There are too many event streams: try again later.', RETRY_LATER)
    }
  }

  #sendPendingEvents(client: Client): void {
    const { response, accepts } = client
    while (client.nextNumber <= this.#buffer.lastNumber) {
      const event = this.#buffer.get(client.nextNumber)
      if (event === undefined) {
        // The client is so slow that its next event is no longer buffered.
        resetConnection(response)
        return
      }
      // The client hasn't read the earlier events yet. Sending continues on `drain`.
      if (response.writableNeedDrain) return

      client.nextNumber += 1
      if (accepts(event)) response.write(event.text)
    }
  }

  /**
   * Sends a comment to keep each connection open, followed by the newest event id. Without that id, a client whose filter accepts
   * few events would be left with an id that is too old to resume from. A client that has stopped reading gets no comment, so the
   * socket's timeout disconnects it.
   */
  #sendHeartbeats(): void {
    for (const { response } of this.#clients) {
      if (!response.writableNeedDrain) response.write(`: keep-alive\n${this.#buffer.formatIdLine()}\n`)
    }
    if (this.#clients.size > 0) this.#heartbeat.runWithin(this.#limits.heartbeatMs)
  }

  #removeClient(client: Client, reason: 'closed' | 'slow' | 'left'): void {
    const wasConnected = this.#clients.delete(client)
    if (!wasConnected) return
    this.#lastDisconnectMs = this.#components.clock.now().monoMs
    this.#components.counters.add('gp_http_streams_ended_total', { reason })
  }
}

/** After a normal close, the kernel would keep the unsent events for minutes, while a new client takes the free slot. */
function resetConnection({ socket }: ServerResponse): void {
  if (socket?.destroyed === false) socket.resetAndDestroy()
}
