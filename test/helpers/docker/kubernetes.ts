/** Runs `kubectl` and `helm` in a new namespace of the cluster that `kubectl` points to. Each test file gets its own namespace. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const IMAGE = process.env['KUBERNETES_TEST_IMAGE'] ?? ''
const POSTGRES_IMAGE = process.env['KUBERNETES_TEST_POSTGRES_IMAGE']
/** Every poll starts a process in a pod, so frequent polls would slow down a small cluster. */
const POLL_INTERVAL_MS = 3_000

export const NAMESPACE = `gossip-price-test-${randomBytes(4).toString('hex')}`
export const ROUND_SECONDS = Number(process.env['KUBERNETES_TEST_ROUND'] ?? 10)
export const TIMEOUT_MS = 600_000
export const skip = IMAGE === '' && 'KUBERNETES_TEST_IMAGE is not set'

const tagIndex = IMAGE.lastIndexOf(':')
/** The chart's values that select the images. */
export const IMAGE_VALUES = {
  image: { repository: IMAGE.slice(0, tagIndex), tag: IMAGE.slice(tagIndex + 1) },
  postgres: POSTGRES_IMAGE === undefined ? {} : { image: POSTGRES_IMAGE },
}

async function run(program: string, args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, ['--namespace', NAMESPACE, ...args])
  return stdout.trim()
}

export const kubectl = (...args: string[]) => run('kubectl', args)
export const helm = (...args: string[]) => run('helm', args)
export const cli = (pod: string, ...args: string[]) => kubectl('exec', pod, '-c', 'node', '--', 'gossip-price', ...args)

/** Creates the namespace, which enforces the restricted Pod Security Standard. */
export async function createNamespace(): Promise<void> {
  assert.match(IMAGE, /:[\w.-]+$/, 'KUBERNETES_TEST_IMAGE must end with a tag')
  await kubectl('create', 'namespace', NAMESPACE)
  await kubectl('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce=restricted')
}

export async function deleteNamespace(): Promise<void> {
  await kubectl('delete', 'namespace', NAMESPACE, '--ignore-not-found')
}

/** Polls until a condition holds. Commands fail while a pod is starting, so the last error is only reported after the timeout. */
export async function waitUntil(description: string, condition: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS
  let lastError: unknown
  while (performance.now() < deadlineMs) {
    try {
      if (await condition()) return
    } catch (error) {
      lastError = error
    }
    await sleep(POLL_INTERVAL_MS)
  }
  throw new Error(`timed out while waiting until ${description}`, { cause: lastError })
}

/** Waits until the response of a pod's health check matches a pattern, whether or not the check passes. */
export async function waitForCheck(pod: string, path: string, pattern = /^ready$/): Promise<void> {
  const check = () => kubectl('exec', pod, '-c', 'node', '--', '/app/health.sh', path).catch(({ stdout }) => stdout)
  await waitUntil(`${path} of ${pod} matches ${pattern}`, async () => pattern.test(await check()))
}
