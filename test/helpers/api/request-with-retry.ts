import { systemClock } from '../../../src/lib/clock.ts'
import { sendRequest } from './test-api.ts'

/** Retries a request as clients do: after the delay in `Retry-After`, and while the database is busy. */
export async function requestWithRetry(url: string, target: string): ReturnType<typeof sendRequest> {
  for (;;) {
    const response = await sendRequest(url, target)
    if (response.status !== 429 && response.status !== 503) return response
    await systemClock.sleep(Number(response.headers['retry-after'] ?? 1) * 1_000)
  }
}
