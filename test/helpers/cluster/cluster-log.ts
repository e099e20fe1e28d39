import { type LogRecord, parseRecord } from '../../../src/node/monitoring/logging/log-format.ts'
import { TIMEOUT_MS } from '../until.ts'

const LINES_SHOWN = 30

/** A line of one node's log. */
export interface NodeRecord extends LogRecord {
  readonly node: string
}

/** The round and proposer of a statement. */
interface Slot {
  readonly round: number
  readonly proposer: string
}

/** The log lines of all nodes of a cluster, across restarts, with methods that wait for more lines. */
export class ClusterLog {
  readonly records: NodeRecord[] = []
  /** Lines that are not log records, such as the output of a crash. */
  readonly strays: string[] = []
  /** Statements that any node saw at quorum. */
  readonly atQuorum = new Set<string>()
  /** Statements whose signature set any node has closed. They are on disk, and will be written to Postgres next. */
  readonly closed = new Set<string>()
  /** Statements that any node wrote to the table or found there. */
  readonly committed = new Set<string>()
  /** The round and proposer of each statement, by id. */
  readonly #slots = new Map<string, Slot>()
  readonly #coSigned: { readonly node: string; readonly id: string }[] = []
  readonly #watchers = new Set<() => void>()

  take(node: string, line: string): void {
    const record = parseRecord(line)
    if (record === undefined) this.strays.push(`${node}: ${line}`)
    else this.#note({ ...record, node })
    for (const watcher of this.#watchers) watcher()
  }

  /** Records with level error. */
  getErrors(): NodeRecord[] {
    return this.records.filter(({ level }) => level === 'error')
  }

  /** Number of rounds with a committed row. */
  countCommittedRounds(): number {
    return this.#countRounds(this.committed)
  }

  /** Returns the records of `node` whose message matches. The search starts at index `from` of all nodes' records. */
  findRecords(node: string, pattern: RegExp, from = 0): NodeRecord[] {
    return this.records.slice(from).filter((record) => record.node === node && pattern.test(record.msg))
  }

  /**
   * Resolves when `condition` holds, which is checked after every line. Rejects with the last lines after a few
   * minutes.
   */
  async until(condition: () => boolean, what: string): Promise<void> {
    if (condition()) return
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const watcher = (): void => {
      if (condition()) resolve()
    }
    const timer = setTimeout(
      () => reject(new Error(`timed out while waiting until ${what}:\n${this.#formatTail()}`)),
      TIMEOUT_MS,
    )
    this.#watchers.add(watcher)
    try {
      await promise
    } finally {
      clearTimeout(timer)
      this.#watchers.delete(watcher)
    }
  }

  /** Resolves when this many more rounds have committed rows. */
  async waitForRounds(count: number): Promise<void> {
    const known = this.countCommittedRounds()
    await this.until(() => this.countCommittedRounds() >= known + count, `${count} more rounds have rows`)
  }

  /** Resolves when this many more rounds have closed signature sets, and every statement at quorum is closed. */
  async waitForClosedRounds(count: number): Promise<void> {
    const known = this.#countRounds(this.closed)
    const areAllClosed = (): boolean => [...this.atQuorum].every((id) => this.closed.has(id))
    await this.until(
      () => this.#countRounds(this.closed) >= known + count && areAllClosed(),
      `sets of ${count} more rounds are closed`,
    )
  }

  /** Resolves when this many more lines have been logged. */
  async waitForLines(count: number): Promise<void> {
    const known = this.records.length
    await this.until(() => this.records.length >= known + count, `${count} more lines are written`)
  }

  /** Returns a message for each signer that, according to the logs, signed two statements for one slot. */
  findDoubleSigners(): string[] {
    const signed = new Map<string, Set<string>>()
    const note = (signer: string, { round, proposer }: Slot, id: string): void => {
      const key = `${signer} signed in round ${round} of ${proposer}`
      signed.set(key, (signed.get(key) ?? new Set()).add(id))
    }
    for (const [id, slot] of this.#slots) note('the proposer', slot, id)
    for (const { node, id } of this.#coSigned) {
      const slot = this.#slots.get(id)
      if (slot !== undefined) note(node, slot, id)
    }
    return [...signed].filter(([, ids]) => ids.size > 1).map(([key, ids]) => `${key}: ${[...ids].join(', ')}`)
  }

  #countRounds(ids: ReadonlySet<string>): number {
    return new Set([...ids].flatMap((id) => this.#slots.get(id)?.round ?? [])).size
  }

  #note(record: NodeRecord): void {
    this.records.push(record)
    const { msg, node, id } = record
    if (typeof id !== 'string') return
    if (msg.startsWith('proposed ')) this.#slots.set(id, { round: Number(record['round']), proposer: node })
    else if (msg.startsWith('co-signed ')) this.#coSigned.push({ node, id })
    else if (msg.startsWith('quorum: ')) this.atQuorum.add(id)
    else if (msg.startsWith('closed: ')) this.closed.add(id)
    else if (msg.startsWith('committed ')) this.committed.add(id)
  }

  #formatTail(): string {
    const shown = this.records
      .slice(-LINES_SHOWN)
      .map(({ node, level, time, msg }) => `${node} ${time} ${level} ${msg}`)
    return [...this.strays.slice(-LINES_SHOWN), ...shown].join('\n')
  }
}
