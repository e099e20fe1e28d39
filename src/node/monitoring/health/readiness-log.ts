import type { Components } from '../../../lib/components.ts'
import { RESTART_GRACE_MS } from './offline-signers.ts'
import type { ReadinessProblem } from './readiness.ts'

/** These problems are normal while this node starts or another one restarts, so they cause a warning only if they last. */
const RESTART_CODES: ReadonlySet<ReadinessProblem['code']> = new Set([
  'starting',
  'peers',
  'mesh',
  'signers',
  'isolated',
])

/**
 * Returns a function that logs when the node becomes ready, and why it stops being ready. Call that function every few seconds.
 * Each kind of problem causes one warning until the node is ready again.
 */
export function createReadinessLog({
  clock,
  logger,
}: Pick<Components, 'clock' | 'logger'>): (problems: readonly ReadinessProblem[]) => void {
  /** On the monotonic clock. Undefined while the node is ready. */
  let notReadySinceMs: number | undefined = clock.now().monoMs
  const warnedCodes = new Set<ReadinessProblem['code']>()

  return (problems) => {
    const wasReady = notReadySinceMs === undefined
    if (problems.length === 0) {
      if (!wasReady) logger.info('this node is ready')
      notReadySinceMs = undefined
      warnedCodes.clear()
      return
    }

    const { monoMs } = clock.now()
    notReadySinceMs ??= monoMs
    const hasLasted = monoMs - notReadySinceMs > RESTART_GRACE_MS
    const codes = problems.map(({ code }) => code)
    const newCodes = codes.filter((code) => !warnedCodes.has(code) && (hasLasted || !RESTART_CODES.has(code)))
    for (const code of newCodes) warnedCodes.add(code)

    const message = `this node is not ready: ${problems.map(({ reason }) => reason).join('; ')}`
    if (newCodes.length > 0) logger.warn(message, { codes })
    else if (wasReady) logger.info(message, { codes })
  }
}
