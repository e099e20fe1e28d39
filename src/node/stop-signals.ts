import { isatty } from 'node:tty'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'

/** Exit codes. */
export const EXIT_CODES = {
  /** An error that may not happen again. */
  failed: 1,
  /** Rows could not be verified, which does not mean that one is false. */
  notVerified: 2,
  /**
   * Starting again does not help before the configuration, the disk or an address is corrected: EX_CONFIG.
   *
   * @see https://man.openbsd.org/sysexits.3
   */
  configuration: 78,
} as const

/** Ctrl-C reaches a process from the terminal and once more through npm: that is one request, milliseconds. */
const SAME_REQUEST_MS = 500

/** How often a process that npm started looks whether npm is still there, milliseconds. */
const PARENT_CHECK_MS = 1_000

const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Why a process is to stop. */
type StopReason = { readonly kind: 'asked' } | { readonly kind: 'fatal'; readonly error: Error }

export interface StopRequest {
  /** Resolves with the first reason to stop: a signal, the end of the process that started this one, or `fail`. */
  readonly reason: Promise<StopReason>
  /** Aborted at the same time: with the error of `fail`, or with one that only says that the process is stopping. */
  readonly signal: AbortSignal
  readonly fail: (error: Error) => void
  /** Watches no more: a process whose start failed must not live on for this alone. */
  readonly end: () => void
}

/**
 * Whether the end of a terminal concerns this process. `nohup` replaces it, on Linux also as the input. That it ignores
 * SIGHUP cannot be seen: Node.js resets that when it starts.
 */
function hasTerminal(): boolean {
  return isatty(1) || isatty(2) || (process.platform === 'linux' && isatty(0))
}

/**
 * Watches for reasons to stop this process. From the first one on its time is counted: what has not ended after
 * `deadlineMs`, or when a second signal comes, is ended there and then.
 */
export function watchForStop(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  { deadlineMs }: { readonly deadlineMs: number },
): StopRequest {
  const { promise: reason, resolve } = Promise.withResolvers<StopReason>()
  const stopping = new AbortController()
  // When npm is killed, its child processes go on.
  const stopWithParent = process.env['npm_lifecycle_event'] !== undefined
  let stoppingSinceMs: number | undefined

  const stop = (why: StopReason): void => {
    stoppingSinceMs = clock.now().monoMs
    clock.after(deadlineMs, () => {
      logger.error('stopping took too long: ending at once; what is on the disk is taken up at the next start')
      process.exit(EXIT_CODES.failed)
    })
    stopping.abort(why.kind === 'fatal' ? why.error : new Error('stopped'))
    resolve(why)
  }
  const ask = (who: string): void => {
    if (stoppingSinceMs === undefined) {
      logger.info(`stopping: ${who}`)
      stop({ kind: 'asked' })
    } else if (clock.now().monoMs - stoppingSinceMs >= SAME_REQUEST_MS) {
      logger.warn('asked to stop a second time: ending at once')
      process.exit(EXIT_CODES.failed)
    }
  }
  let cancelLook: (() => void) | undefined
  const watchParent = (): void => {
    const parent = process.ppid
    const look = (): void => {
      if (process.ppid === parent) cancelLook = clock.after(PARENT_CHECK_MS, look)
      else ask('the process that started this one is gone')
    }
    look()
  }
  if (stopWithParent) watchParent()
  for (const signal of SIGNALS) process.on(signal, () => ask(signal))
  // A terminal that was closed is none any more.
  const isOnTerminal = hasTerminal()
  process.on('SIGHUP', () => {
    if (isOnTerminal) return ask('SIGHUP')
    logger.info('continuing after SIGHUP, since no terminal is used; SIGTERM stops this process')
    if (!stopWithParent) return
    // npm ends at this signal.
    cancelLook?.()
    cancelLook = clock.after(PARENT_CHECK_MS, watchParent)
  })
  // A node of a cluster whose parent was killed must not live on without it.
  if (process.connected) process.once('disconnect', () => ask('the cluster that started this node is gone'))
  return {
    reason,
    signal: stopping.signal,
    fail: (error) => {
      if (stoppingSinceMs === undefined) stop({ kind: 'fatal', error })
    },
    end() {
      cancelLook?.()
      process.channel?.unref()
    },
  }
}
