import { statSync } from 'node:fs'
import { getErrorMessage } from './errors.ts'
import type { Logger } from './logger.ts'

interface FollowedFile {
  readonly path: string
  /** The content that was read at startup. */
  readonly initial: string
  /** Reads and validates the file. Its errors are logged, so they must not contain secrets. */
  readonly read: () => string
}

/**
 * Keeps up with a file that is replaced while the process runs, such as a certificate that is renewed every few weeks.
 *
 * @returns a function that rereads the file and returns its content. While the file is missing or invalid, as it can be in
 *   the middle of a renewal, the function returns the last valid content and logs one warning
 */
export function followFile(logger: Logger, { path, initial, read }: FollowedFile): () => string {
  let value = initial
  let lastProblem: string | undefined
  return () => {
    try {
      // Don't reread a pipe, such as a shell's `<(command)`: its content can be read only once.
      if (!statSync(path).isFile()) return value
      const current = read()
      if (current !== value) logger.info(`${path} has changed, and its new content is used from now on`)
      value = current
      lastProblem = undefined
    } catch (error) {
      const problem = getErrorMessage(error)
      if (problem !== lastProblem) {
        logger.warn(`cannot reload ${path}, so its previous content is still used: ${problem}`)
      }
      lastProblem = problem
    }
    return value
  }
}
