import { relative } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

/** The interval between progress lines. */
const PROGRESS_MS = 5_000

/** Prints how many tests have ended, each failure as it occurs, and a summary with the names of the failed tests. */
async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const startedAtMs = performance.now()
  let printedAtMs = Number.NEGATIVE_INFINITY
  const failures: string[] = []
  let passed = 0
  let skipped = 0
  const reasons = new Set<string>()
  const formatElapsed = (): string => `${((performance.now() - startedAtMs) / 1000).toFixed(0)} s`
  for await (const { type, data } of events) {
    if (type === 'test:stderr' || type === 'test:stdout') yield data.message
    // `node:test` reports errors outside of any test this way. Its other diagnostics are counts.
    if (type === 'test:diagnostic' && data.message.startsWith('Error: ')) yield `\n${data.message}\n\n`
    if (type !== 'test:complete') continue
    const { details, name, file = '', line = 1 } = data
    if (!details.passed) {
      // A file or suite also fails whenever one of its tests does.
      if (isFailureOfSubtests(details.error)) continue
      failures.push(`${name} (${relative('.', file)}:${line})`)
      yield `\nFAILED: ${failures.at(-1)}\n${inspect(details.error?.cause ?? details.error)}\n\n`
    } else if (data.skip !== undefined) {
      skipped += 1
      if (typeof data.skip === 'string') reasons.add(data.skip)
    } else if (details.type !== 'suite' && name !== file) {
      passed += 1
      if (performance.now() - printedAtMs < PROGRESS_MS) continue
      printedAtMs = performance.now()
      yield `${passed} passed after ${formatElapsed()}\n`
    }
  }
  if (failures.length > 0) yield `\nFailed tests:\n${failures.map((failure) => `  ${failure}\n`).join('')}`
  if (reasons.size > 0) yield `\nWhy tests were skipped:\n${Array.from(reasons, (reason) => `  ${reason}\n`).join('')}`
  yield `\n${passed} passed, ${failures.length} failed, ${skipped} skipped\nin ${formatElapsed()}\n`
}

function isFailureOfSubtests(error: Error | undefined): boolean {
  return error !== undefined && 'failureType' in error && error.failureType === 'subtestsFailed'
}

// oxlint-disable-next-line import/no-default-export -- Node.js requires it of a reporter
export default report
