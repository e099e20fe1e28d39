import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { NodeDiskError } from '../../../../../src/db/disk/sqlite.ts'
import { BEAT_INTERVAL_MS, getBeatDelayMs } from '../../../../../src/lib/beat.ts'
import { createDiskWatch } from '../../../../../src/node/monitoring/health/node-disk-watch.ts'
import { defer } from '../../../../helpers/defer.ts'
import { fakeDiskSpace } from '../../../../helpers/disk-space.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

/** Starts a watch on a beat; `checks` runs the given number of further checks. */
async function startWatch(t: TestContext, disk: { tryToWrite(): void; failures?: NodeDiskError[] }) {
  const file = join(await temporaryDirectory(t), 'node.sqlite')
  await writeFile(file, '')
  const clock = new ManualClock()
  const watch = createDiskWatch(
    { clock },
    { file, checkWritable: () => disk.tryToWrite(), takeFailure: () => disk.failures?.shift() },
  )
  defer(t, () => watch.stop())
  await clock.advance(getBeatDelayMs(clock))
  watch.start()
  const runChecks = (count: number): Promise<void> => clock.advance(count * BEAT_INTERVAL_MS)
  return { watch, runChecks, directory: dirname(file) }
}

describe('disk watch', () => {
  it('writes to the disk once a minute', async (t) => {
    let writes = 0
    const { watch, runChecks } = await startWatch(t, { tryToWrite: () => writes++ })
    assert.equal(writes, 1)
    await runChecks(3)
    assert.equal(writes, 1)
    await runChecks(1)
    assert.equal(writes, 2)
    assert.equal(watch.getProblem(), undefined)
  })

  it("reports a failure of the node's own reads and writes, even though its test write succeeds", async (t) => {
    const failure = new NodeDiskError('unusable', 'the reason')
    const { watch, runChecks } = await startWatch(t, {
      tryToWrite: () => undefined,
      failures: [failure, failure],
    })
    await runChecks(1)
    assert.equal(watch.getProblem(), failure.message)
    await runChecks(1)
    assert.equal(watch.getProblem(), undefined)
  })

  it('warns about little free space, with a limit that suits the size of the disk', async (t) => {
    const { watch, runChecks, directory } = await startWatch(t, { tryToWrite: () => undefined })
    const space = { totalBytes: 0, freeBytes: 0 }
    fakeDiskSpace(t, directory, space)
    for (const [totalMb, freeMb, expected] of [
      [2_147, 900, 'healthy'],
      [2_147, 220, 'healthy'],
      [2_147, 210, 'warning'],
      [500_000, 1_001, 'healthy'],
      [500_000, 999, 'warning'],
      [500_000, 0.5, 'problem'],
      [200, 101, 'healthy'],
      [30, 3.4, 'warning'],
      // Some file systems report no size.
      [0, 0, 'healthy'],
    ] as const) {
      Object.assign(space, { totalBytes: totalMb * 1e6, freeBytes: freeMb * 1e6 })
      await runChecks(1)
      const states = [watch.getProblem() && 'problem', watch.getWarning() && 'warning'].filter(Boolean)
      assert.equal(states.join() || 'healthy', expected, `${freeMb} of ${totalMb} MB`)
    }
  })

  it('retries at every check while writing fails', async (t) => {
    let isBroken = true
    const { watch, runChecks } = await startWatch(t, {
      tryToWrite() {
        if (isBroken) throw new Error('disk I/O error')
      },
    })
    await runChecks(2)
    assert.match(watch.getProblem() ?? '', /disk I\/O error/)
    isBroken = false
    await runChecks(1)
    assert.equal(watch.getProblem(), undefined)
  })
})
