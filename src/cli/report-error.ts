import { parseEnv } from 'node:util'
import { systemClock } from '../lib/clock.ts'
import { isBug } from '../lib/errors.ts'
import { readTextFileLeniently } from '../lib/files.ts'
import type { LogFormat } from '../lib/logger.ts'
import { addPriority, isJournal } from '../node/monitoring/logging/journal.ts'
import { createLogger } from '../node/monitoring/logging/logger.ts'
import { formatError } from './errors.ts'
import { describeDirectoryChangedByNpm } from './options/npm-options.ts'
import { supportsColor } from './output/terminal.ts'

/** Writes the error that a command has failed with to standard error: a bug as a log record, and anything else as one line. */
export function reportError(error: unknown, { stack = process.env['GP_LOGLEVEL'] === 'debug' } = {}): void {
  if (isUnexpected(error)) {
    reportBug('the command failed unexpectedly; please report this', error)
    return
  }
  const message = formatError(error, { stack })
  const note = describeDirectoryChangedByNpm(message, process.env)
  const text = note === undefined ? message : `${message}${note}\n`
  process.stderr.write(isJournal(process.stderr) ? addPriority(text, 'error') : text)
}

/** Whether a command's failure is our bug. Built-ins throw the last two classes for bad input, but we must explain bad input. */
function isUnexpected(error: unknown): boolean {
  return isBug(error) || error instanceof RangeError || error instanceof SyntaxError
}

/** Logs a bug to standard error, in the configured format. */
export function reportBug(message: string, error: unknown): void {
  const stream = process.stderr
  const options = { level: 'error', format: readLogFormat(), color: supportsColor(stream) } as const
  createLogger({ stream, clock: systemClock }, options).child('process').bug(message, { error })
}

/**
 * Reads GP_LOGFORMAT without the code in `config`. That code rejects a `.env` with any problem, and would make the bundle for
 * `--help` several times as large.
 */
function readLogFormat(): LogFormat {
  const format = (process.env['GP_LOGFORMAT'] ?? readEnvFile()['GP_LOGFORMAT'])?.trim().toLowerCase()
  return format === 'text' || format === 'json' ? format : 'auto'
}

function readEnvFile(): NodeJS.Dict<string> {
  try {
    return parseEnv(readTextFileLeniently('.env'))
  } catch {
    // A missing or unreadable file must not keep the bug from being reported.
    return {}
  }
}
