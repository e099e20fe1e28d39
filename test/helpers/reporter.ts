import { relative } from 'node:path'
import process from 'node:process'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'
import type { TestMessage } from '../../scripts/test-run/test-report.ts'

/** Sends the result of each test to `scripts/test.ts`, which prints one report for all test processes. */
async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of events) {
    const { type, data } = event
    if (type === 'test:stderr' || type === 'test:stdout') yield data.message
    // `node:test` reports errors outside of any test this way. Its other diagnostics are counts.
    if (type === 'test:diagnostic' && data.message.startsWith('Error: ')) yield `\n${data.message}\n\n`
    const message = toMessage(event)
    if (message !== undefined) await send(message)
  }
  await send({ kind: 'finished' })
}

function toMessage({ type, data }: TestEvent): TestMessage | undefined {
  if (type !== 'test:complete') return undefined

  const { details, name, file = '', line = 1, skip } = data
  if (!details.passed) {
    // A file or suite also fails whenever one of its tests does.
    if (isFailureOfSubtests(details.error)) return undefined
    const error = inspect(details.error?.cause ?? details.error)
    return { kind: 'failed', name: `${name} (${relative('.', file)}:${line})`, error }
  }
  if (skip !== undefined) return { kind: 'skipped', reason: typeof skip === 'string' ? skip : undefined }
  return details.type === 'suite' || name === file ? undefined : { kind: 'passed' }
}

function isFailureOfSubtests(error: Error | undefined): boolean {
  return error !== undefined && 'failureType' in error && error.failureType === 'subtestsFailed'
}

function send(message: TestMessage): Promise<void> {
  return new Promise((resolve, reject) => {
    if (process.send === undefined) throw new Error('this reporter only works under `npm test`')
    process.send(message, (error) => (error === null ? resolve() : reject(error)))
  })
}

// oxlint-disable-next-line import/no-default-export -- Node.js requires it of a reporter
export default report
