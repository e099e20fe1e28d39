import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { OperatedNetwork, ROUND_MS } from '../../../helpers/node/operated-network.ts'
import { type TestSigner, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'

const STRANGERS = [testSigner(91), testSigner(92), testSigner(93)] as const
const listSigners = (...keys: readonly TestSigner[]) => keys.map(({ address }) => address).join()
const listHonestIds = ({ honestRows }: OperatedNetwork) =>
  honestRows.map(({ attestation }) => attestation.id).toSorted()

async function openNetwork(t: TestContext, keys: readonly TestSigner[], quorum: number) {
  const network = await OperatedNetwork.open(t)
  const start = (key: TestSigner, signers: string) =>
    network.start(key, { GP_SIGNERS: signers, GP_MINIMUMSIGNERCOUNT: `${quorum}` })
  for (const key of keys) await start(key, 'anyone')
  return { network, start }
}

describe('once an open network is closed,', () => {
  it("a node reports a stranger's row, and restores only the other rows", async (t) => {
    const { network, start } = await openNetwork(t, [alice], 1)
    const fields = { round: network.round, observedAt: network.round * ROUND_MS, proposer: STRANGERS[0].address }
    const foreignRow = priceRow(fields, STRANGERS)
    const { id } = foreignRow.attestation
    await network.getNode(alice).writer.write([foreignRow])
    await network.runRound()

    const node = await start(alice, alice.address)
    const invalidIds = (await node.audit()).map(({ row }) => row.id)
    assert.deepEqual(invalidIds, [id])

    await network.deleteRows([id, ...listHonestIds(network)])
    await node.restoreLostRows()
    assert.deepEqual(await network.readServedIds(), listHonestIds(network))
    assert.ok(network.getDisk(alice).pendingRows.find({ ...fields, id, network: 'test-network' }))
  })

  it('correcting a mistyped list brings back the written and the unwritten rows', async (t) => {
    const keys = [alice, bob, carol, dave]
    const { network, start } = await openNetwork(t, keys, 3)
    await network.runRound()
    await network.runRound(async () => {
      for (const key of keys) await start(key, listSigners(...STRANGERS))
    })
    await network.deleteRows(listHonestIds(network))

    const node = await start(alice, listSigners(...keys))
    await node.restoreLostRows()
    assert.equal(network.honestRows.length, 8)
    assert.deepEqual(await network.readServedIds(), listHonestIds(network))
    assert.deepEqual(await node.audit(), [])
  })

  it('a day with the rows of a forgotten key waits until that key is listed', async (t) => {
    const { network, start } = await openNetwork(t, [bob], 1)
    const forgottenRound = network.round
    await network.runRound()
    await network.stop(bob)
    await start(alice, 'anyone')
    await network.runRound()

    const node = await start(alice, alice.address)
    await network.runRound()
    await network.fastForwardDays(1)
    assert.deepEqual(node.days.getSignedDays(), [])

    const corrected = await start(alice, `${alice.address},${bob.address}@-${forgottenRound}`)
    await network.runMinutes()
    assert.equal(corrected.days.getSignedDays().length, 1)
    assert.deepEqual(await network.readServedIds(), listHonestIds(network))
  })
})
