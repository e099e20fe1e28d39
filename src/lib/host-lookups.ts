import dns, { type LookupAddress, type LookupOptions } from 'node:dns'
import type { LookupFunction } from 'node:net'
import { waitAtMost } from './async.ts'
import { type Clock, systemClock } from './clock.ts'
import { RecentMap } from './recent-map.ts'
import { HOUR_MS } from './time.ts'

/** A lookup that takes longer than this is slow. */
export const SLOW_LOOKUP_MS = 500
/** How long to wait for a lookup where time isn't scarce. The resolver spends five seconds on each name server that is down. */
export const LOOKUP_TIMEOUT_MS = 12_000
/** An older answer is never used. This is long enough to last from one round to the next. */
const MAX_ANSWER_AGE_MS = HOUR_MS
/** Peers can announce any number of host names. */
export const MAX_HOSTS = 256

export const DNS_ADVICE = "check this machine's name servers (/etc/resolv.conf)"

interface Answer {
  readonly addresses: LookupAddress[]
  /** On the monotonic clock. */
  readonly receivedAtMs: number
}

/**
 * Looks up host names with the operating system's resolver, and keeps a slow resolver from using up the time limit of every connection.
 *
 * This is not a cache: each connection starts a lookup, or joins a running one. Only if that lookup is slow does the connection use
 * the previous answer. So a slow resolver fails at most the first attempt, and no time limit has to be extended.
 */
export class HostLookups {
  readonly #clock: Clock
  /** Sharing lookups matters, because Node.js runs only two at a time. The keys are the same as in `#answers`. */
  readonly #running = new Map<string, Promise<LookupAddress[]>>()
  readonly #answers = new RecentMap<string, Answer>({ limit: MAX_HOSTS })
  /** By host: until when a slow lookup has held up a connection, on the monotonic clock. It is Infinity during the wait. */
  readonly #delayedUntilMs = new RecentMap<string, number>({ limit: MAX_HOSTS })

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The value for the option `lookup` of a socket or an HTTP request. */
  readonly lookup: LookupFunction = (host, options, callback) => void this.#respond(host, options, callback)

  /** Whether a connection to this host has had to wait for DNS in the last `periodMs`. Call this to explain a timeout. */
  hasDelayed(host: string, periodMs: number): boolean {
    return (this.#delayedUntilMs.get(host) ?? -Infinity) > this.#clock.now().monoMs - periodMs
  }

  hasDelayedAnyHost(periodMs: number): boolean {
    return [...this.#delayedUntilMs.keys()].some((host) => this.hasDelayed(host, periodMs))
  }

  /** Resolves when the running lookups have ended, or after {@link LOOKUP_TIMEOUT_MS}. */
  async waitForRunningLookups(): Promise<void> {
    await waitAtMost(this.#clock, LOOKUP_TIMEOUT_MS, Promise.allSettled(this.#running.values()))
  }

  async #respond(...[host, options, callback]: Parameters<LookupFunction>): Promise<void> {
    const result = await this.#getAddresses(host, options).catch((error: Error) => error)
    if (!Array.isArray(result)) return callback(result, [])
    const [first] = result
    if (options.all === true || first === undefined) return callback(null, result)
    return callback(null, first.address, first.family)
  }

  async #getAddresses(host: string, { family = 0, hints = 0 }: LookupOptions): Promise<LookupAddress[]> {
    const key = `${host} ${family} ${hints}`
    const lookup = this.#running.get(key) ?? this.#startLookup(key, host, { family, hints })
    const previous = this.#answers.get(key)
    if (previous === undefined || this.#clock.now().monoMs - previous.receivedAtMs > MAX_ANSWER_AGE_MS) {
      return this.#waitForLookup(host, lookup)
    }
    const addresses = await waitAtMost(this.#clock, SLOW_LOOKUP_MS, lookup)
    return addresses === 'timeout' ? previous.addresses : addresses
  }

  #startLookup(key: string, host: string, options: LookupOptions): Promise<LookupAddress[]> {
    const { promise, resolve, reject } = Promise.withResolvers<LookupAddress[]>()
    dns.lookup(host, { ...options, all: true }, (error, addresses) => {
      if (error === null) {
        this.#answers.set(key, { addresses, receivedAtMs: this.#clock.now().monoMs })
        resolve(addresses)
      } else {
        // An old answer must not hide that the name no longer resolves.
        this.#answers.delete(key)
        reject(error)
      }
    })
    const lookup = promise.finally(() => this.#running.delete(key))
    this.#running.set(key, lookup)
    return lookup
  }

  async #waitForLookup(host: string, lookup: Promise<LookupAddress[]>): Promise<LookupAddress[]> {
    const startedAtMs = this.#clock.now().monoMs
    this.#delayedUntilMs.set(host, Infinity)
    try {
      return await lookup
    } finally {
      const { monoMs } = this.#clock.now()
      // A connection that joined the lookup just before its end must not erase the wait of an earlier one.
      if (monoMs - startedAtMs > SLOW_LOOKUP_MS) this.#delayedUntilMs.set(host, monoMs)
      else if (this.#delayedUntilMs.get(host) === Infinity) this.#delayedUntilMs.delete(host)
    }
  }
}

/** All connections of a process share their lookups, as they share the resolver. */
export const hostLookups = new HostLookups(systemClock)
