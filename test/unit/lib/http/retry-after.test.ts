import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseRetryAfter } from '../../../../src/lib/http/retry-after.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'

const NOW_MS = Date.UTC(2025, 0, 1, 12, 0, 0)

describe('parseRetryAfter', () => {
  const cases: readonly [title: string, retryAfter: unknown, date: unknown, expectedMs: number | undefined][] = [
    ['accepts a number of seconds', '120', undefined, 120_000],
    ['accepts a fraction', '1.5', undefined, 1_500],
    ['accepts zero seconds', '0', undefined, 0],
    ['converts a date to the time until then', 'Wed, 01 Jan 2025 12:00:30 GMT', undefined, 30_000],
    [
      'compares a date with the Date header of the response',
      'Wed, 01 Jan 2025 15:00:30 GMT',
      'Wed, 01 Jan 2025 15:00:00 GMT',
      30_000,
    ],
    ['accepts a date in the obsolete format', 'Wednesday, 01-Jan-25 12:00:30 GMT', undefined, 30_000],
    ['accepts an ISO date', '2025-01-01T13:00:30+01:00', undefined, 30_000],
    ['returns 0 for a date in the past', 'Wed, 01 Jan 2025 11:00:00 GMT', undefined, 0],
    ['limits a number of seconds to one day', '259200', undefined, DAY_MS],
    ['limits a date to one day from now', 'Sat, 04 Jan 2025 12:00:00 GMT', undefined, DAY_MS],
    ['ignores a Unix time', String(NOW_MS / 1_000 + 60), undefined, undefined],
    ['ignores a Unix time in milliseconds', String(NOW_MS), undefined, undefined],
    ['ignores a date in the distant future', 'Fri, 01 Jan 2125 12:00:00 GMT', undefined, undefined],
    ['ignores a missing header', undefined, undefined, undefined],
    ['ignores an empty header', '', undefined, undefined],
    ['ignores a negative number', '-5', undefined, undefined],
    ['ignores text that is not a date', 'soon', undefined, undefined],
    ['ignores a date without a time zone', '2025-01-01T12:00:30', undefined, undefined],
    ['ignores an invalid date', 'Xxx, 99 Foo 2025 12:00:30 GMT', undefined, undefined],
  ]
  for (const [title, retryAfter, date, expectedMs] of cases) {
    const headers = new Map(Object.entries({ 'retry-after': retryAfter, date }))
    it(title, () => assert.equal(parseRetryAfter(headers, NOW_MS), expectedMs))
  }
})
