import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, attest, bob, digest, round, statement } from '../../../helpers/protocol/statements.ts'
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
    listSigned: (number: number) => history.loadRound(network, round(number)).map(({ id }) => id),
    prune: () => history.forgetBefore(network, round(10)),
    listClosed: () => [1, 2, 3, 4, 5].filter((number) => history.isClosed(network, round(number))),
  }
}

describe('closing a round', () => {
  it('lists exactly what the key has signed in that round and network, also a second time', async (t) => {
    const disk = await openDisk(t)
    const history = openHistory(disk)
    openHistory(disk, { key: bob }).sign(2)
    openHistory(disk, { network: 'other' }).sign(2)
    history.sign(1)
    history.sign(2)
    const signedIds = [digest(statement({ network: 'test', round: round(2) }))]
    assert.deepEqual([history.close(2), history.close(2), history.listSigned(2)], [signedIds, signedIds, signedIds])
  })

  it('is refused if the list could be incomplete, because the round has been pruned', async (t) => {
    const disk = await openDisk(t)
    const history = openHistory(disk)
    history.sign(3)
    history.prune()
    assert.deepEqual([history.close(2), history.close(3), history.close(4)], [undefined, undefined, []])
    for (const options of [{ key: bob }, { network: 'other' }])
      assert.deepEqual(openHistory(disk, options).close(3), [])
  })
})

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

describe('a restart with another round length', () => {
  it('keeps the promises in other networks', async (t) => {
    const disk = await openDisk(t)
    const other = openHistory(disk, { network: 'other' })
    disk.settings.save('other', { intervalMs: 1_000, signers: ANYONE })
    other.close(2)
    disk.settings.save('test', { intervalMs: 2_000, signers: ANYONE })
    assert.deepEqual(other.listClosed(), [2])
  })
})
