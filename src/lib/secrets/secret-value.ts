import { inspect } from 'node:util'

export const REDACTED = '[redacted]'

/** Wraps a value that must not appear in logs or errors. However it is printed or serialized, it shows as {@link REDACTED}. */
export class SecretValue<T> {
  readonly #value: T

  constructor(value: T) {
    this.#value = value
  }

  /** Returns the secret. Call this only where the value is actually used. */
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
