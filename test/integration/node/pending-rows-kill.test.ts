import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { type TestContext, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { defer } from '../../helpers/defer.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const PROGRAM = fileURLToPath(new URL('../../helpers/db/write-rows-until-killed.ts', import.meta.url))
const KILLS = 4
const LINES_BEFORE_A_KILL = 400
const MINIMUM = 3

/** Returns a generator of numbers in [0, 1). @see https://en.wikipedia.org/wiki/Linear_congruential_generator */
function createRandom(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return state / 2 ** 32
  }
}

/** Everything that a node reported over all its runs, and its table, which is sometimes unavailable. */
class NodeRecord {
  readonly table = new Set<string>()
  /** Every statement that was on its disk at any time. */
  readonly kept = new Set<string>()
  /** The statements on its disk, as reported at its start and since. */
  pending = new Set<string>()
  /** The slots signed with its key, and the statement signed for each. */
  readonly signed = new Map<string, string>()
  responseCount = 0
  readonly #random: () => number

  constructor(random: () => number) {
    this.#random = random
  }

  /** @returns the response of the table */
  receive(line: string, { isUnavailable }: { readonly isUnavailable: boolean }): string | undefined {
    const [word = '', id = '', count = '', slot = '-'] = line.split(' ')
    switch (word) {
      case 'owes':
        this.pending = new Set(line.split(' ').slice(1).filter(Boolean))
        for (const known of this.kept) assert.ok(this.pending.has(known) || this.table.has(known), `${known} is lost`)
        // It may have been killed after the write and before the report.
        for (const known of this.pending) this.kept.add(known)
        return undefined
      case 'kept':
        this.kept.add(id)
        this.pending.add(id)
        return undefined
      case 'left':
        assert.ok(this.table.has(id), `${id} left the disk before the table had it`)
        this.pending.delete(id)
        return undefined
      case 'sent':
        assert.ok(Number(count) < MINIMUM || this.kept.has(id), `${id} was sent at quorum before it was on the disk`)
        if (slot !== '-') {
          assert.equal(this.signed.get(slot) ?? id, id, `${slot} is signed twice`)
          this.signed.set(slot, id)
        }
        return undefined
      case 'write':
        assert.ok(Number(count) >= MINIMUM && this.kept.has(id), `${id} was written before it was on the disk`)
        return this.#write(id, isUnavailable)
      default:
        return undefined
    }
  }

  #write(id: string, isUnavailable: boolean): string | undefined {
    const isLost = isUnavailable && this.#random() < 0.5
    if (isLost) return undefined
    const kind = this.table.has(id) ? 'present' : 'written'
    this.table.add(id)
    // An unavailable table may have committed the row without sending a response.
    if (isUnavailable) return undefined
    this.responseCount += 1
    return `${id} ${kind}`
  }
}

/** One run of the node, from its start until the test kills it. */
async function runUntilKilled(
  t: TestContext,
  record: NodeRecord,
  options: { readonly args: readonly string[]; readonly isUnavailable: boolean; readonly isDone: () => boolean },
): Promise<void> {
  const args = [PROGRAM, ...options.args, `${KILLS}`, `${LINES_BEFORE_A_KILL}`]
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  defer(t, () => void child.kill('SIGKILL'))
  child.stdin.on('error', () => undefined)
  const closed = once(child, 'close')
  let killed = false
  // Output from before the kill is read to the end; the checks only rely on what is on disk.
  for await (const line of createInterface({ input: child.stdout })) {
    const result = record.receive(line, options)
    if (killed) continue
    if (result !== undefined) child.stdin.write(`${result}\n`)
    if (options.isDone()) killed = child.kill('SIGKILL')
  }
  await closed
  assert.ok(killed, 'the node exited before it was killed')
}

describe('a node that is killed at a random time', { timeout: 300_000 }, () => {
  it('loses no statement that has a quorum, stores it before sending it, and signs no slot twice', async (t) => {
    const seed = Date.now() % 1_000_000
    t.diagnostic(`seed ${seed}`)
    const random = createRandom(seed)
    const directory = await temporaryDirectory(t)
    const startedAt = `${Date.now()}`
    const record = new NodeRecord(random)
    for (let run = 0; run < KILLS; run++) {
      let left = Math.ceil(random() * LINES_BEFORE_A_KILL)
      const args = [directory, `${run}`, startedAt]
      await runUntilKilled(t, record, { args, isUnavailable: random() < 0.5, isDone: () => --left <= 0 })
    }
    assert.ok(record.kept.size > KILLS, `${record.kept.size} statements at quorum`)

    const args = [directory, '-1', startedAt]
    await runUntilKilled(t, record, { args, isUnavailable: false, isDone: () => record.pending.size === 0 })
    assert.deepEqual(
      [...record.kept].filter((id) => !record.table.has(id)),
      [],
    )
    t.diagnostic(`${record.kept.size} at quorum, ${record.signed.size} signed, ${record.responseCount} answered`)
  })
})
