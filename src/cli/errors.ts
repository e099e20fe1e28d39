import { ConfigError, formatProblems } from '../config/problem.ts'
import { FATAL_TABLE_ERROR_CODES, TableUnavailableError } from '../core/consensus/price-rows.ts'
import { EmbeddedPostgresError } from '../db/embedded/binaries.ts'
import { KeyError } from '../keys/key-error.ts'
import { TextFileError } from '../lib/decode-text.ts'
import { getErrorMessage } from '../lib/errors.ts'
import { redactUrls } from '../lib/secret-value.ts'
import { EXIT_CODES } from '../node/stop-signals.ts'

/** A command cannot be carried out. The message says why, and what to do instead. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
}

/** Rows could not be verified, which does not mean that one is false. */
export class NotVerifiedError extends Error {
  override readonly name = 'NotVerifiedError'

  constructor(cause: unknown) {
    super(getErrorMessage(cause), { cause })
  }
}

/** An error for people, with a line feed at the end. */
export function formatError(error: unknown, { stack }: { readonly stack: boolean }): string {
  if (error instanceof ConfigError) {
    const { problems } = error
    const count = problems.length === 1 ? 'a problem' : `${problems.length} problems`
    return [`gossip-price: the configuration has ${count}`, ...formatProblems(problems)].join('\n  ') + '\n'
  }
  const frames = stack && error instanceof Error && error.stack !== undefined ? `\n${redactUrls(error.stack)}` : ''
  const message = getErrorMessage(error)
  const hint = /ENOSPC|No space left on device/.test(message) ? `\n${FULL_DISK}` : ''
  return `gossip-price: ${redactUrls(message)}${hint}${frames}\n`
}

const FULL_DISK = 'Free disk space. If df -h shows enough, df -i shows whether the disk can hold more files.'

/** Errors of the embedded Postgres that a restart does not correct. */
const PERMANENT = new Set<string>(['no-binaries', 'cannot-run', 'other-version', 'password-lost'])

export function getExitCode(error: unknown): number {
  if (error instanceof NotVerifiedError) return EXIT_CODES.notVerified
  if (error instanceof EmbeddedPostgresError && PERMANENT.has(error.code)) return EXIT_CODES.configuration
  if (error instanceof TableUnavailableError && FATAL_TABLE_ERROR_CODES.has(error.code)) return EXIT_CODES.configuration
  const isConfiguration = error instanceof ConfigError || error instanceof KeyError || error instanceof TextFileError
  return isConfiguration ? EXIT_CODES.configuration : EXIT_CODES.failed
}
