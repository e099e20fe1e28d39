import { ConfigError, formatProblems } from '../config/problem.ts'
import { toFullPath } from '../lib/full-path.ts'
import { redact, redactMessage } from '../lib/secrets/redact-settings.ts'
import { FATAL_TABLE_ERROR_CODES, TableUnavailableError } from '../core/consensus/price-rows.ts'
import { KeyError } from '../core/keys/key-error.ts'
import { EmbeddedPostgresError } from '../db/embedded/binaries.ts'
import { InstallationError } from '../db/schema/installation.ts'
import { TextFileError } from '../lib/decode-text.ts'
import { CodedError, getErrorMessage } from '../lib/errors.ts'
import { redactUrls } from '../lib/secrets/redact-urls.ts'
import { EXIT_CODES } from '../node/runtime/stop-signals.ts'

/**
 * - `no-database`: no database is configured, and no node is running in the working directory.
 * - `failed`: anything else.
 */
export type CommandErrorCode = 'failed' | 'no-database'

/** Thrown when a command fails. Its message is shown to the user, so it should say what went wrong and what to do about it. */
export class CommandError extends CodedError<CommandErrorCode> {
  override readonly name = 'CommandError'

  constructor(message: string, options?: ErrorOptions & { readonly code?: CommandErrorCode }) {
    super(options?.code ?? 'failed', message, options)
  }
}

const FULL_DISK_HINT =
  'Free some disk space. If df -h shows enough space, check with df -i whether the disk is out of inodes.'

/** The codes of embedded Postgres errors that a restart won't fix. */
const PERMANENT_POSTGRES_ERRORS = new Set<string>(['no-binaries', 'cannot-run', 'other-version', 'password-lost'])

/** Formats an error for the terminal, with credentials removed from URLs. The result ends with a newline. */
export function formatError(error: unknown, { stack }: { readonly stack: boolean }): string {
  if (error instanceof ConfigError) {
    const { problems } = error
    const count = problems.length === 1 ? 'a problem' : `${problems.length} problems`
    return [`gossip-price: the configuration has ${count}`, ...formatProblems(problems)].join('\n  ') + '\n'
  }

  const message = expandQuotedPath(getErrorMessage(error), error)
  const lines = [`gossip-price: ${redactUrls(message)}`]
  if (/ENOSPC|No space left on device/.test(message)) lines.push(FULL_DISK_HINT)
  if (stack && error instanceof Error && error.stack !== undefined) lines.push(redactUrls(error.stack))
  return `${lines.join('\n')}\n`
}

/** An error of the file system quotes its path as it was given. If it is behind `message`, this shows where that path leads. */
function expandQuotedPath(message: string, error: unknown): string {
  if (!(error instanceof Error)) return message
  const { path, syscall } = error as NodeJS.ErrnoException
  if (path === undefined || syscall === undefined) return expandQuotedPath(message, error.cause)
  return message.replace(`${syscall} '${path}'`, () => `${syscall} '${toFullPath(path)}'`)
}

/** Removes secrets from an error of the argument parser. An argument that we don't expect could be a bare password. */
export function redactUsageError(message: string): string {
  const withoutValues = message
    .replace(/(?<=too many arguments.* but got \d+):.*/s, '.\n')
    .replace(/(?<=unknown option '[^=']*=).*(?=')/s, '…')
    .replace(/(?<=unknown command ').*(?=')/s, (command) => redact(command))
  return redactMessage(withoutValues)
}

/** Returns the exit code for an error. Service managers use it to decide whether restarting the process can help. */
export function getExitCode(error: unknown): number {
  return needsConfigurationChange(error) ? EXIT_CODES.configuration : EXIT_CODES.failed
}

function needsConfigurationChange(error: unknown): boolean {
  if (error instanceof InstallationError) return true
  if (error instanceof EmbeddedPostgresError) return PERMANENT_POSTGRES_ERRORS.has(error.code)
  if (error instanceof TableUnavailableError) return FATAL_TABLE_ERROR_CODES.has(error.code)
  return error instanceof ConfigError || error instanceof KeyError || error instanceof TextFileError
}
