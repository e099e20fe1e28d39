// Help and usage errors, which all commands of the simulator handle in the same way.

import { CodedError } from '../../src/lib/errors.ts'

interface Output {
  readonly write: (text: string) => void
  readonly writeError: (text: string) => void
}

interface Command<Options> {
  readonly help: string
  /** The arguments that print the help, for example `liar --help`. */
  readonly helpArgs: string
  parse(): Options
  /** @returns the exit code */
  run(options: Options): Promise<number>
}

/** Creates the error for an invalid command line. Commands print its message without a stack trace. */
export function createUsageError(message: string, options?: ErrorOptions): CodedError<'usage'> {
  return new CodedError('usage', message, options)
}

/**
 * Runs a command, or prints its help if the options include `--help`. A usage error from `parse` or `run` is printed too.
 *
 * @returns the exit code
 */
export async function runOrPrintUsage<Options extends { readonly help?: boolean }>(
  { write, writeError }: Output,
  command: Command<Options>,
): Promise<number> {
  try {
    const options = command.parse()
    if (options.help !== true) return await command.run(options)
    write(command.help)
    return 0
  } catch (error) {
    if (!isUsageError(error)) throw error
    writeError(`${error.message}\n(${command.helpArgs} lists the options)\n`)
    return 1
  }
}

function isUsageError(error: unknown): error is CodedError<'usage'> {
  return error instanceof CodedError && error.code === 'usage'
}
