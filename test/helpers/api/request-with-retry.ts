import { systemClock } from '../../../src/lib/clock.ts'
import { askAt } from './test-api.ts'

/** Repeats a request as clients do: after the time that the server asks for, and while the database is busy. */
export async function requestWithRetry(url: string, target: string): ReturnType<typeof askAt> {
  for (;;) {
    const answer = await askAt(url, target)
    if (answer.status !== 429 && answer.status !== 503) return answer
    await systemClock.sleep(Number(answer.headers['retry-after'] ?? 1) * 1_000)
  }
}
