import { raceSignal } from '../../../lib/async.ts'
import { getOrInsert } from '../../../lib/memoize.ts'

interface RunningRequest<Response> {
  readonly response: Promise<Response>
  readonly cancellation: AbortController
  callers: number
}

/** Lets callers share a request while it is running. Nothing is cached, so a later caller always gets a new response. */
export class SharedRequests<Response> {
  readonly #running = new Map<string, RunningRequest<Response>>()

  isRunning(key: string): boolean {
    return this.#running.has(key)
  }

  /**
   * Waits for the running request with this key, or starts it with `send`.
   *
   * @param signal - ends this caller's wait. The request is aborted when no caller is left.
   */
  async join(key: string, signal: AbortSignal, send: (signal: AbortSignal) => Promise<Response>): Promise<Response> {
    const request = getOrInsert(this.#running, key, () => {
      const cancellation = new AbortController()
      return { response: send(cancellation.signal), cancellation, callers: 0 }
    })
    request.callers += 1
    try {
      return await raceSignal(request.response, signal)
    } finally {
      request.callers -= 1
      if (request.callers === 0) {
        this.#running.delete(key)
        request.cancellation.abort(signal.reason)
      }
    }
  }
}
