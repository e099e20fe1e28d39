import { getErrorMessage } from './errors.ts'

/**
 * Runs a check whose only result is a warning. If the check fails, that is a warning too, so that it never stops the real work.
 *
 * @param subject - completes the words "could not check", as in `who can read key.json`
 */
export async function runWarningCheck(
  warn: (message: string) => void,
  subject: string,
  check: () => Promise<void>,
): Promise<void> {
  try {
    await check()
  } catch (error) {
    warn(describeFailedCheck(subject, error))
  }
}

/** The warning of {@link runWarningCheck}, for a synchronous check. */
export function describeFailedCheck(subject: string, error: unknown): string {
  return `could not check ${subject}: ${getErrorMessage(error)}`
}
