/** What a test process sends to its parent: the result of each test, and `finished` after the last one. */
export type TestMessage =
  | { readonly kind: 'passed' }
  | { readonly kind: 'skipped'; readonly reason: string | undefined }
  | { readonly kind: 'failed'; readonly name: string; readonly error: string }
  | { readonly kind: 'finished' }

const PROGRESS_INTERVAL_MS = 5_000

/** Prints how many tests have passed, each failure as it occurs, and a summary with the names of the failed tests. */
export class TestReport {
  readonly #print: (text: string) => void
  readonly #startedAtMs = performance.now()
  readonly #failures: string[] = []
  readonly #skipReasons = new Set<string>()
  #passedCount = 0
  #skippedCount = 0
  #progressPrintedAtMs = Number.NEGATIVE_INFINITY

  constructor(print: (text: string) => void) {
    this.#print = print
  }

  get hasFailures(): boolean {
    return this.#failures.length > 0
  }

  add(message: TestMessage): void {
    if (message.kind === 'passed') {
      this.#passedCount += 1
      this.#printProgress()
    } else if (message.kind === 'skipped') {
      this.#skippedCount += 1
      if (message.reason !== undefined) this.#skipReasons.add(message.reason)
    } else if (message.kind === 'failed') {
      this.#failures.push(message.name)
      this.#print(`\nFAILED: ${message.name}\n${message.error}\n\n`)
    }
  }

  printSummary(): void {
    this.#printList('Failed tests', this.#failures)
    this.#printList('Why tests were skipped', [...this.#skipReasons])
    this.#print(`\n${this.#passedCount} passed, ${this.#failures.length} failed, ${this.#skippedCount} skipped\n`)
    this.#print(`in ${this.#formatElapsed()}\n`)
  }

  #printProgress(): void {
    if (performance.now() - this.#progressPrintedAtMs < PROGRESS_INTERVAL_MS) return
    this.#progressPrintedAtMs = performance.now()
    this.#print(`${this.#passedCount} passed after ${this.#formatElapsed()}\n`)
  }

  #printList(title: string, items: readonly string[]): void {
    if (items.length > 0) this.#print(`\n${title}:\n${items.map((item) => `  ${item}\n`).join('')}`)
  }

  #formatElapsed(): string {
    return `${((performance.now() - this.#startedAtMs) / 1_000).toFixed(0)} s`
  }
}
