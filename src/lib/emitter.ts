import type { Logger } from './logger.ts'

/** Passes each event to all subscribers. An error in one is logged, and does not affect the others. */
export class Emitter<Event extends { readonly kind: string }> {
  readonly #logger: Logger
  readonly #listeners = new Set<(event: Event) => void>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** @returns ends the subscription */
  subscribe(listener: (event: Event) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  emit(event: Event): void {
    for (const listener of this.#listeners) {
      try {
        listener(event)
      } catch (error) {
        this.#logger.error('an event was not handled: please report this', { kind: event.kind, error })
      }
    }
  }
}
