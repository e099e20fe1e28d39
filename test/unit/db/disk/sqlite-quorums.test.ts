import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import {
  type QuorumChange,
  addQuorumChange,
  getAcceptedQuorumAt,
  getQuorumAt,
} from '../../../../src/protocol/trust/quorum-history.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const intervalMs = 600_000
const ROUND_100 = 100 * intervalMs

function recordStarts(...all: readonly (readonly [minimumSigners: number, round: number])[]): readonly QuorumChange[] {
  return all.reduce<readonly QuorumChange[]>(
    (history, [minimumSigners, round]) =>
      addQuorumChange(history, { minimumSigners, nowMs: round * intervalMs, intervalMs }),
    [],
  )
}

describe('the quorum history', () => {
  it('applies the first configured quorum to all earlier rounds', () => {
    assert.equal(getQuorumAt(recordStarts([3, 100], [3, 200]), 0), 3)
    assert.equal(getQuorumAt([], ROUND_100), 1)
  })

  it('applies a higher quorum only from the second round after the change', () => {
    const history = recordStarts([3, 50], [4, 100])
    const getQuorum = (round: number): number => getQuorumAt(history, round * intervalMs)
    assert.deepEqual([0, 99, 100, 101, 102, 500].map(getQuorum), [3, 3, 3, 3, 4, 4])
  })

  it('applies a lower quorum to earlier rounds too, but never a quorum of 1', () => {
    const history = recordStarts([4, 50], [3, 100])
    const getQuorum = (round: number): number => getQuorumAt(history, round * intervalMs)
    assert.deepEqual([0, 97, 98, 100, 500].map(getQuorum), [3, 3, 3, 3, 3])
    const mistake = recordStarts([3, 50], [1, 100], [3, 200])
    const quorums = [97, 98, 201, 202].map((round) => getQuorumAt(mistake, round * intervalMs))
    assert.deepEqual(quorums, [2, 1, 1, 3])
  })

  it('accepts the former quorum from other nodes for another day, but not a single signer', () => {
    const rounds = [101, 102, 245, 246]
    const getQuorums = (history: readonly QuorumChange[]) =>
      rounds.map((round) => getAcceptedQuorumAt(history, round * intervalMs))
    assert.deepEqual(getQuorums(recordStarts([3, 50], [4, 100])), [3, 3, 3, 4])
    assert.deepEqual(getQuorums(recordStarts([1, 50], [3, 100])), [1, 2, 2, 3])
  })

  it('discards a change that was reverted before it took effect', () => {
    assert.deepEqual(recordStarts([3, 50], [4, 100], [3, 101]), [{ fromMs: 0, minimumSigners: 3 }])
    assert.deepEqual(
      recordStarts([3, 50], [4, 100], [5, 200]).map(({ minimumSigners }) => minimumSigners),
      [3, 4, 5],
    )
  })

  it('is stored on disk separately for each network', async (t) => {
    const directory = await temporaryDirectory(t)
    const open = (): NodeDisk =>
      new NodeDisk({ clock: new ManualClock(), logger: new RecordingLogger() }, { directory })
    const disk = open()
    assert.deepEqual(disk.quorums.load('a'), [])
    disk.quorums.replace('a', recordStarts([3, 50]))
    disk.quorums.replace('b', recordStarts([2, 50]))
    disk.quorums.replace('a', recordStarts([3, 50], [4, 100]))
    disk.close()
    const again = open()
    assert.deepEqual(again.quorums.load('a'), recordStarts([3, 50], [4, 100]))
    assert.deepEqual(again.quorums.load('b'), recordStarts([2, 50]))
    again.close()
  })
})
