import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, attest, bob, round, statement } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

async function openDisk(t: TestContext) {
  const directory = await temporaryDirectory(t)
  const disk = new NodeDisk({ clock: new ManualClock(), logger: new RecordingLogger() }, { directory })
  defer(t, () => disk.close())
  return disk
}

function openHistory(disk: NodeDisk, { key = alice, network = 'test' } = {}) {
  const history = disk.openSigningHistory(key.address, { isNew: true })
  return {
    sign: (number: number, proposer = key) =>
      history.record([attest(statement({ network, round: round(number), proposer: proposer.address }), key)]),
    close: (number: number) => history.closeRound(network, round(number)),
    prune: () => history.forgetBefore(network, round(10)),
    listClosed: () => [1, 2, 3, 4, 5].filter((number) => history.isClosed(network, round(number))),
  }
}

describe('pruning a signing history', () => {
  it('merges the promises up to the newest pruned statement, and keeps the later ones', async (t) => {
    const history = openHistory(await openDisk(t))
    history.sign(1, bob)
    history.sign(3)
    history.close(3)
    history.close(5)
    history.prune()
    assert.deepEqual(history.listClosed(), [1, 2, 3, 5])
  })

  for (const [name, options] of Object.entries({ key: { key: bob }, network: { network: 'other' } })) {
    it(`neither drops nor extends the promises of another ${name}`, async (t) => {
      const disk = await openDisk(t)
      const [history, other] = [openHistory(disk), openHistory(disk, options)]
      history.sign(4)
      history.close(4)
      other.close(2)
      history.prune()
      other.prune()
      assert.deepEqual(other.listClosed(), [2])
    })
  }
})
