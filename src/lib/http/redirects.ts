import { CodedError } from '../errors.ts'

/** The same limit as in `fetch`. */
export const MAX_REDIRECTS = 20
export const REDIRECT_STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])

export class RedirectError extends CodedError<'bad-redirect'> {
  override readonly name = 'RedirectError'
}

/**
 * Returns the URL to which a `Location` header points.
 *
 * @throws {RedirectError} if it is not an HTTP URL
 */
export function resolveRedirect(from: URL, location: string): URL {
  const target = URL.parse(location, from.href)
  if (target === null || !/^https?:$/.test(target.protocol)) {
    throw new RedirectError('bad-redirect', 'the server redirects to something other than an HTTP URL')
  }
  return target
}

export function createRedirectLimitError(): RedirectError {
  return new RedirectError('bad-redirect', `the server redirects more than ${MAX_REDIRECTS} times`)
}
