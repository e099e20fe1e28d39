import { inspect } from 'node:util'

export const REDACTED = '[redacted]'

/** Contains a value that logs and errors must not show: it is always printed as {@link REDACTED}. */
export class SecretValue<T> {
  readonly #value: T

  constructor(value: T) {
    this.#value = value
  }

  /** The value itself, for where it is used. */
  reveal(): T {
    return this.#value
  }

  toString(): string {
    return REDACTED
  }

  toJSON(): string {
    return REDACTED
  }

  [inspect.custom](): string {
    return REDACTED
  }
}

const USER_PART = /\b([a-z][a-z0-9+.-]*:\/\/)([^\s@/:]*)(:?)\S*@/gi
const SECRET_PARAMETER = /([?&][a-z_-]*(?:password|secret|token|key)=)[^&\s]*/gi

/** Removes passwords from the URLs in a text. User names of database URLs are not secret, and stay. */
export function redactUrls(text: string): string {
  return text
    .replace(USER_PART, (_, scheme: string, user: string, colon: string) => redactUserInfo(scheme, user, colon))
    .replace(SECRET_PARAMETER, `$1${REDACTED}`)
}

/** The part of a URL up to its `@`. A user name without a password may be a token, except in database URLs. */
export function redactUserInfo(scheme: string, user: string, colon: string): string {
  if (colon !== '') return `${scheme}${user}:${REDACTED}@`
  return `${scheme}${/^postgres/i.test(scheme) ? user : REDACTED}@`
}
