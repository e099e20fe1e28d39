/** What commands need from their process: settings from the environment, loggers, and an orderly shutdown. */

import { accessSync, constants, openSync } from 'node:fs'
import { WriteStream } from 'node:tty'
import { requireVariables } from '../config/config.ts'
import { readEnvironment } from '../config/environment.ts'
import type { VariableKey, VariableValues } from '../config/variables.ts'
import { systemClock } from '../lib/clock.ts'
import { getErrorCode, isBug } from '../lib/errors.ts'
import { hostLookups } from '../lib/host-lookups.ts'
import { type FlushableLogger, type LoggerOptions, createLogger } from '../node/monitoring/logging/logger.ts'
import { type StopRequest, EXIT_CODES, watchForStop } from '../node/runtime/stop-signals.ts'
import { supportsColor } from './output/terminal.ts'

/**
 * Reads and validates only the given GP_* variables, so that a command isn't stopped by a variable that it doesn't use.
 *
 * @throws {ConfigError}
 */
export function readVariables<Key extends VariableKey>(...keys: readonly Key[]): Pick<VariableValues, Key> {
  return requireVariables(readEnvironment(), keys)
}

/** Creates the logger of a long-running process, such as a node. It writes to standard output. */
export function createProcessLogger(options: LoggerOptions): FlushableLogger {
  const stream = reopenOtherUsersTerminal() ?? process.stdout
  return createLogger({ stream, clock: systemClock }, { color: supportsColor(stream), ...options })
}

/** Creates the logger of a short-lived command. It writes to standard error, because standard output is for the result. */
export function createCommandLogger(level: LoggerOptions['level'] = 'warn'): FlushableLogger {
  const color = supportsColor(process.stderr)
  return createLogger({ stream: process.stderr, clock: systemClock }, { level, format: 'text', color })
}

/**
 * Starts a service, waits for a stop signal or a fatal error, stops the service and exits the process. The exit code is 0 after
 * a signal, and {@link EXIT_CODES.configuration} after a fatal error.
 *
 * @param stopTimeoutMs - how long stopping may take before the process exits anyway
 * @throws whatever `start` throws
 */
export async function runUntilStopped(
  logger: FlushableLogger,
  start: (request: StopRequest) => Promise<{ stop(): Promise<void> }>,
  stopTimeoutMs = 10_000,
): Promise<never> {
  makeNonBlocking(process.stdout)
  makeNonBlocking(process.stderr)
  hostLookups.logTo(logger.child('dns'))
  const request = watchForStop({ clock: systemClock, logger: logger.child('process') }, { deadlineMs: stopTimeoutMs })

  // If a stop is requested during startup, wait up to half of the timeout for startup to finish, and then abandon it. That is safe
  // at any point of the startup.
  const startAbandoned = request.reason.then(() => systemClock.sleep(stopTimeoutMs / 2))
  const starting = start(request).catch((error: unknown) => {
    // Ctrl-C also kills the child processes that startup is waiting for, such as initdb. Their errors are expected.
    if (request.signal.aborted) return undefined
    request.end()
    throw error
  })
  const service = await Promise.race([starting, startAbandoned])

  const reason = await request.reason
  if (service === undefined) logger.warn('stopped during startup')
  else await service.stop()

  if (reason.kind === 'fatal') {
    const { error } = reason
    if (isBug(error)) logger.bug('stopped because of an unexpected error; please report this', { error })
    else logger.error(error.message)
  }
  await logger.flush()
  process.exit(reason.kind === 'fatal' ? EXIT_CODES.configuration : 0)
}

/**
 * Opens the terminal through /dev/tty if it belongs to another user, as it does after `su`. To write to a terminal without
 * blocking, Node.js has to reopen it by its device name. That isn't permitted for another user's terminal, so writes to
 * `process.stdout` would always block.
 *
 * @returns undefined if `process.stdout` can be used as it is
 */
function reopenOtherUsersTerminal(): WriteStream | undefined {
  if (!process.stdout.isTTY) return undefined
  try {
    // On Linux, this path is a link to the device of standard output.
    accessSync('/proc/self/fd/1', constants.W_OK)
    return undefined
  } catch (error) {
    if (getErrorCode(error) !== 'EACCES') return undefined
    const terminal = new WriteStream(openSync('/dev/tty', 'w'))
    makeNonBlocking(terminal)
    return terminal
  }
}

/** Makes writes to a terminal asynchronous. By default they block, so pausing the terminal with Ctrl-S would freeze the process. */
function makeNonBlocking(stream: NodeJS.WriteStream): void {
  const { _handle: handle } = stream as { readonly _handle?: { setBlocking(isBlocking: boolean): void } }
  if (stream.isTTY) handle?.setBlocking(false)
}
