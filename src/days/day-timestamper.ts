import { createHash, randomBytes } from 'node:crypto'
import axios, { isAxiosError } from 'axios'
import { withTimeout } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import { InvalidDataError } from '../lib/errors.ts'
import { isLoopback } from '../lib/loopback.ts'
import { DAY_MS, HOUR_MS } from '../lib/time.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { encodeUtf8, formatUtcTime } from '../lib/text.ts'
import type { DayTimestamp } from '../protocol/days/day-proof.ts'
import { type DayNumber, type SignedDay, formatDay } from '../protocol/days/day-record.ts'
import { toBase64, toHex } from '../protocol/hex.ts'
import { getTimestampRoots } from '../protocol/timestamps/authorities.ts'
import { UnknownAuthorityError } from '../protocol/timestamps/timestamp-error.ts'
import { verifyTimestampResponse, encodeTimestampRequest } from '../protocol/timestamps/timestamp.ts'
import { listSignatures } from '../protocol/statement.ts'

/** A stamp that this node has verified. */
export interface VerifiedTimestamp extends DayTimestamp {
  readonly day: DayNumber
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** Where the stamps of a network are stored. Other nodes can use the same one. */
export interface TimestampTable {
  readTimestampedDays(): Promise<readonly Pick<VerifiedTimestamp, 'day' | 'timeMs'>[]>
  /** Keeps the first one of a day. */
  saveTimestamp(stamp: VerifiedTimestamp): Promise<void>
}

interface TimestamperOptions extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly table: TimestampTable
  /** All complete records, as this node has verified them. */
  readonly getSignedDays: () => readonly SignedDay[]
  /** Tried in turn; at least one. */
  readonly servers: readonly URL[]
  /** Certificates of further authorities, in base64. */
  readonly roots: readonly string[]
}

/** Nodes that share a database look for new records at different times within this, so that mostly one of them asks. */
const CHECK_MS = 120_000
/** Sectigo asks for it. */
const PAUSE_MS = 15_000
const TIMEOUT_MS = 30_000
/** A stamp with another time than that of this machine would stay in the table for ever. */
const CLOCK_TOLERANCE_MS = 600_000
const OLD_MS = 3 * DAY_MS
/** Ten times as much as a usual answer. */
const LARGEST_BYTES = 65_536

/** Gets a timestamp for each complete record. Nothing else in a node depends on it. */
export class DayTimestamper {
  readonly #options: TimestamperOptions
  readonly #checking: ScheduledTask
  readonly #stopped = new AbortController()
  /** Of the records that were there at the last attempt, and when all are compared with the table again. */
  #attempted = { days: '', untilMs: 0 }
  #nextRequestMs = 0
  /** The time of the newest stamp; undefined while none is known. */
  #lastMs: number | undefined
  /** Why the last attempt failed. */
  #fault: string | undefined

  constructor(options: TimestamperOptions) {
    this.#options = options
    this.#checking = new ScheduledTask(options, () => void this.check())
    this.#checking.runWithin(options.random() * CHECK_MS)
  }

  stop(): void {
    this.#stopped.abort()
    this.#checking.cancel()
  }

  /** What an operator has to know; undefined while there are stamps. */
  getProblem(): string | undefined {
    const [lastMs, fault] = [this.#lastMs, this.#fault]
    if (lastMs === undefined) return fault && `this node has no timestamp yet: ${fault}`
    if (this.#options.clock.now().wallMs - lastMs <= OLD_MS) return undefined
    return `the last timestamp is from ${formatUtcTime(lastMs)}: ${fault ?? 'no day was signed since'}`
  }

  /** Stamps what is new, and every hour what has failed, or what the table has lost. It runs by itself, and never rejects. */
  async check(): Promise<void> {
    const { clock, random, logger, getSignedDays: signedDays } = this.#options
    const { signal } = this.#stopped
    const all = signedDays().toSorted((a, b) => a.record.day - b.record.day)
    // The stamp of the newest record covers those in its history.
    const covered = new Set(all.at(-1)?.historyDays)
    const recent = all.filter(({ record }) => !covered.has(record.day))
    const [days, { monoMs }] = [recent.map(({ id }) => id).join(), clock.now()]
    try {
      if (days === this.#attempted.days && monoMs < this.#attempted.untilMs) return
      this.#attempted = { days, untilMs: monoMs + HOUR_MS }
      await this.#stampMissing(recent)
      this.#fault = undefined
    } catch (error) {
      if (signal.aborted) return
      this.#fault = (error as Error).message
      logger.warn(`could not get a timestamp for a signed day, retrying in an hour: ${this.#fault}`)
    } finally {
      if (!signal.aborted) this.#checking.runWithin((0.5 + random() / 2) * CHECK_MS)
    }
  }

  async #stampMissing(days: readonly SignedDay[]): Promise<void> {
    const { table, logger } = this.#options
    for (let rest = days; rest.length > 0;) {
      await this.#pause()
      // Only now, since another node may be stamping them, too.
      const stamps = await table.readTimestampedDays()
      if (stamps.length > 0) this.#lastMs = Math.max(...stamps.map(({ timeMs }) => timeMs))
      const [next, ...others] = rest.filter(({ record }) => stamps.every(({ day }) => day !== record.day))
      if (next === undefined) return
      rest = others
      const { record, signatures } = next
      const text = JSON.stringify({ record, signatures: listSignatures(signatures) })
      const { authority, ...stamp } = await this.#askInTurn(encodeUtf8(text))
      await table.saveTimestamp({ ...stamp, day: record.day, text })
      logger.info(`${authority} has stamped the record of ${formatDay(record.day, record.network)}`)
      this.#lastMs = stamp.timeMs
    }
  }

  async #pause(): Promise<void> {
    const { clock } = this.#options
    const waitMs = this.#nextRequestMs - clock.now().monoMs
    if (waitMs > 0) await clock.sleep(waitMs, this.#stopped.signal)
  }

  /** @throws with what each server did */
  async #askInTurn(data: Uint8Array): Promise<Answer> {
    const { servers, clock } = this.#options
    const faults: string[] = []
    for (const url of servers) {
      await this.#pause()
      try {
        return await this.#ask(url, data)
      } catch (error) {
        this.#stopped.signal.throwIfAborted()
        faults.push(`${url.host} ${describeFault(error)}`)
      } finally {
        this.#nextRequestMs = clock.now().monoMs + PAUSE_MS
      }
    }
    throw new Error(faults.join('; '))
  }

  async #ask(url: URL, data: Uint8Array): Promise<Answer> {
    const { clock, roots } = this.#options
    const nonce = toHex(Buffer.concat([Buffer.of(1), randomBytes(7)]))
    const request = encodeTimestampRequest(toHex(createHash('sha256').update(data).digest()), nonce)
    // The timeout of axios starts again with every byte.
    const { data: answer } = await withTimeout({ clock, ms: TIMEOUT_MS, signal: this.#stopped.signal }, (signal) =>
      axios.post<Buffer>(url.href, Buffer.from(request), {
        headers: { 'Content-Type': 'application/timestamp-query', 'User-Agent': 'gossip-price' },
        responseType: 'arraybuffer',
        maxContentLength: LARGEST_BYTES,
        maxRedirects: 0,
        signal,
        ...(isLoopback(url) && { proxy: false }),
      }),
    )
    const stamp = await verifyTimestampResponse(answer, data, {
      subtle: crypto.subtle,
      roots: getTimestampRoots(roots),
      nonce,
    })
    const { wallMs } = clock.now()
    if (Math.abs(stamp.timeMs - wallMs) <= CLOCK_TOLERANCE_MS) return { ...stamp, token: toBase64(answer) }
    const times = `it says ${formatUtcTime(stamp.timeMs)}, and this machine ${formatUtcTime(wallMs)}`
    throw new InvalidDataError(`${times}, so one of the two clocks is wrong`)
  }
}

type Answer = Pick<VerifiedTimestamp, 'token' | 'timeMs'> & { readonly authority: string }

/** Follows the name of a server. */
function describeFault(error: unknown): string {
  const advice = 'check GP_TIMESTAMPURL, or add another server there'
  if (!isAxiosError(error)) {
    const roots = error instanceof UnknownAuthorityError && 'if you trust it, name its certificate in GP_TIMESTAMPROOTS'
    return `gave no valid timestamp (${(error as Error).message}): ${roots || advice}`
  }
  if (error.code === 'ERR_CANCELED') return `gave no answer in ${TIMEOUT_MS / 1_000} s: ${advice}`
  const status = error.response?.status
  return `${status === undefined ? `gave no answer (${error.code})` : `answered HTTP ${status}`}: ${advice}`
}
