import { accessSync, constants, openSync } from 'node:fs'
import { WriteStream } from 'node:tty'
import { requireVariables } from '../config/config.ts'
import { readEnvironment } from '../config/environment.ts'
import type { VariableValues, VariableKey } from '../config/variables.ts'
import { systemClock } from '../lib/clock.ts'
import { getErrorCode } from '../lib/errors.ts'
import { EXIT_CODES, type StopRequest, watchForStop } from '../node/stop-signals.ts'
import { type FlushableLogger, type LoggerOptions, createLogger } from '../monitoring/logger.ts'
import { supportsColor } from './output/terminal.ts'

/** Reads some GP_* variables. @throws {ConfigError} */
export function readSettings<Key extends VariableKey>(...keys: readonly Key[]): Pick<VariableValues, Key> {
  return requireVariables(readEnvironment(), keys)
}

/** The log of a process that runs until it is stopped, on standard output. */
export function createProcessLogger(options: LoggerOptions): FlushableLogger {
  const stream = terminalOfOther() ?? process.stdout
  return createLogger({ stream, clock: systemClock }, { colour: supportsColor(stream), ...options })
}

/**
 * The terminal of this process, if it belongs to another user, as after `su`. Node.js cannot open it by its own name, and
 * then always waits for it.
 */
function terminalOfOther(): WriteStream | undefined {
  if (!process.stdout.isTTY) return undefined
  try {
    accessSync('/proc/self/fd/1', constants.W_OK)
  } catch (error) {
    if (getErrorCode(error) !== 'EACCES') return undefined
    const terminal = new WriteStream(openSync('/dev/tty', 'w'))
    neverWaitFor(terminal)
    return terminal
  }
  return undefined
}

/** Warnings and errors of a command that ends by itself, on standard error. */
export function createCommandLogger(level: LoggerOptions['level'] = 'warn'): FlushableLogger {
  const colour = supportsColor(process.stderr)
  return createLogger({ stream: process.stderr, clock: systemClock }, { level, format: 'text', colour })
}

/**
 * Starts something, waits for a reason to stop, stops it, and ends the process: with 0 on request, with
 * {@link EXIT_CODES.configuration} when it cannot go on.
 *
 * @param stopTimeoutMs - the process ends after this time, whatever is still running
 * @throws what `start` throws
 */
export async function runUntilStopped(
  logger: FlushableLogger,
  start: (request: StopRequest) => Promise<{ stop(): Promise<void> }>,
  stopTimeoutMs = 10_000,
): Promise<never> {
  for (const stream of [process.stdout, process.stderr]) neverWaitFor(stream)
  const request = watchForStop({ clock: systemClock, logger: logger.child('process') }, { deadlineMs: stopTimeoutMs })
  // A start may take long to be interrupted, and can be killed at any moment.
  const timeout = request.reason.then(() => systemClock.sleep(stopTimeoutMs / 2))
  const starting = start(request).catch((error: unknown) => {
    // Ctrl-C also reaches what the start waits for, such as the programs of Postgres.
    if (request.signal.aborted) return undefined
    request.end()
    throw error
  })
  const running = await Promise.race([starting, timeout])
  const reason = await request.reason
  if (running === undefined) logger.warn('stopped during the start')
  else await running.stop()
  if (reason.kind === 'fatal') logger.error(reason.error.message)
  await logger.flush()
  process.exit(reason.kind === 'fatal' ? EXIT_CODES.configuration : 0)
}

/** Node.js waits until a terminal takes what is written, and one that Ctrl-S has stopped takes nothing. */
function neverWaitFor(terminal: NodeJS.WriteStream): void {
  const { _handle: handle } = terminal as { readonly _handle?: { setBlocking(blocks: boolean): void } }
  if (terminal.isTTY) handle?.setBlocking(false)
}
