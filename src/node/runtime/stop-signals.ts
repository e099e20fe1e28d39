import { isatty } from 'node:tty'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'

export const EXIT_CODES = {
  /** An error that may not recur, so a restart can help. */
  failed: 1,
  /** Rows could not be verified, which doesn't mean that any of them is invalid. */
  notVerified: 2,
  /**
   * A restart won't help until the configuration, the disk or an address has been fixed. This is `EX_CONFIG`.
   *
   * @see https://man.openbsd.org/sysexits.3
   */
  configuration: 78,
} as const

/** Ctrl-C reaches a process twice, from the terminal and through npm. Signals within this time count as one request. */
const DUPLICATE_SIGNAL_MS = 500
/** How often a process that npm started checks whether npm is still running. */
const PARENT_CHECK_MS = 1_000

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const

type StopReason = { readonly kind: 'asked' } | { readonly kind: 'fatal'; readonly error: Error }

export interface StopRequest {
  /** Resolves with the first reason to stop, which is a signal, the exit of the parent process, or a call to `fail`. */
  readonly reason: Promise<StopReason>
  /** Aborts when `reason` resolves. The abort reason is the error that was passed to `fail`, or else a generic error. */
  readonly signal: AbortSignal
  /** Requests a stop because of a fatal error. */
  readonly fail: (error: Error) => void
  /** Stops watching the parent process, which would otherwise keep this process alive after a failed startup. */
  readonly end: () => void
}

/**
 * Whether this process is attached to a terminal, and should therefore stop when the terminal closes.
 *
 * A process under `nohup` must survive SIGHUP. `nohup` arranges that by ignoring the signal, but Node.js resets all signal
 * handlers at startup. So we detect `nohup` by its other effect: it redirects stdout and stderr, and on Linux also stdin.
 */
function hasTerminal(): boolean {
  return isatty(1) || isatty(2) || (process.platform === 'linux' && isatty(0))
}

/**
 * Watches for reasons to stop this process. After the first one, the process has `deadlineMs` to shut down gracefully. It exits
 * immediately when that time is up, or when it receives a second signal.
 */
export function watchForStop(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  { deadlineMs }: { readonly deadlineMs: number },
): StopRequest {
  const { promise: firstReason, resolve } = Promise.withResolvers<StopReason>()
  const stopping = new AbortController()
  let stoppingSinceMs: number | undefined
  let cancelParentCheck: (() => void) | undefined

  function beginStop(reason: StopReason): void {
    stoppingSinceMs = clock.now().monoMs
    clock.after(deadlineMs, () => {
      logger.error('shutdown timed out: exiting immediately; the next start resumes from what is saved on disk')
      process.exit(EXIT_CODES.failed)
    })
    stopping.abort(reason.kind === 'fatal' ? reason.error : new Error('stopped'))
    resolve(reason)
  }

  function requestStop(cause: string): void {
    if (stoppingSinceMs === undefined) {
      logger.info(`stopping: ${cause}`)
      beginStop({ kind: 'asked' })
    } else if (clock.now().monoMs - stoppingSinceMs >= DUPLICATE_SIGNAL_MS) {
      logger.warn('received a second request to stop: exiting immediately')
      process.exit(EXIT_CODES.failed)
    }
  }

  /** When a parent exits, its children are adopted by another process, so their parent's pid changes. */
  function watchParent(): void {
    const parentPid = process.ppid
    const check = (): void => {
      if (process.ppid === parentPid) cancelParentCheck = clock.after(PARENT_CHECK_MS, check)
      else requestStop('the parent process has exited')
    }
    check()
  }

  // If npm is killed, its child processes keep running, so they have to notice that themselves. A node in a cluster inherits
  // npm's variables too, but it doesn't have to poll, because its channel to the supervisor closes.
  const isStartedByNpm = process.env['npm_lifecycle_event'] !== undefined && !process.connected
  if (isStartedByNpm) watchParent()

  for (const signal of STOP_SIGNALS) process.on(signal, () => requestStop(signal))

  // Check this now, because by the time SIGHUP arrives, the terminal is already gone.
  const isOnTerminal = hasTerminal()
  process.on('SIGHUP', () => {
    if (isOnTerminal) {
      requestStop('SIGHUP')
      return
    }

    logger.info('ignoring SIGHUP because this process has no terminal; send SIGTERM to stop it')
    if (!isStartedByNpm) return
    // npm exits on SIGHUP, which must not stop this process. Start watching the new parent once npm is gone.
    cancelParentCheck?.()
    cancelParentCheck = clock.after(PARENT_CHECK_MS, watchParent)
  })

  // A node in a cluster must not outlive its supervisor, even if the supervisor is killed.
  if (process.connected) process.once('disconnect', () => requestStop('the cluster that started this node has exited'))

  return {
    reason: firstReason,
    signal: stopping.signal,
    fail(error) {
      if (stoppingSinceMs === undefined) beginStop({ kind: 'fatal', error })
    },
    end() {
      cancelParentCheck?.()
      process.channel?.unref()
    },
  }
}
