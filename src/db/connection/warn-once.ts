import type { Logger } from '../../lib/logger.ts'

const loggedWarnings = new Set<string>()

/** Logs each warning only once per process. Use it for problems that are found again for every connection. */
export function warnOnce(logger: Logger, message: string): void {
  if (loggedWarnings.has(message)) return
  loggedWarnings.add(message)
  logger.warn(message)
}
