import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Attestation, type PriceStatement, getSlotKey } from '../../../../src/protocol/statement.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'
import { useVersions } from '../../../helpers/core/late-changes.ts'

const ISOLATED = 3
const STOPPED = 4

/** With five signers, the three that are connected can't close a round, so they wait for its short deadline. */
function createNetwork(): CursorNetwork {
  return new CursorNetwork({ nodes: 5, tables: 'shared', settings: { pairs: ['ETH-USD'] } })
}

/** Starts all nodes but the stopped one, and cuts off the isolated one just before round 0. */
async function start(network: CursorNetwork): Promise<CursorNetwork> {
  network.start(0, 1, 2, ISOLATED)
  await network.runUntil({ round: 0, seconds: -1 })
  network.world.network.startOutage((...link) => link.includes(ISOLATED))
  await network.runUntil({ round: 0, seconds: 1 })
  return network
}

/** Creates the stopped node's proposal, which only the isolated node has co-signed. One more signature would make it a row. */
function createCoSigned(network: CursorNetwork, fields: Partial<PriceStatement> = {}): Attestation {
  const row = network.createRow({ proposer: STOPPED, round: 0 }, fields)
  const signers = new Set([STOPPED, ISOLATED].map((index) => network.getMachine(index).key.address))
  return { ...row, signatures: new Map([...row.signatures].filter(([signer]) => signers.has(signer))) }
}

function addToSigningHistory(network: CursorNetwork, attestation: Attestation): void {
  network.getMachine(ISOLATED).disk.write(({ signed }) => signed.set(getSlotKey(attestation.statement), attestation))
}

async function isFinalAfterShortDeadline(network: CursorNetwork): Promise<boolean> {
  await network.runUntil({ round: 0, seconds: 200 })
  assert.equal(network.countRows({ node: 0, round: 0 }), 3)
  return network.getCursor({ node: 0 }) > 0
}

describe('a node that shares a database and has no peers', () => {
  it('lets a round become final if it has co-signed nothing in it', async () => {
    assert.equal(await isFinalAfterShortDeadline(await start(createNetwork())), true)
  })

  it('keeps a round open in which it has co-signed a statement that has no row', async () => {
    const network = createNetwork()
    useVersions(network)
    await start(network)
    addToSigningHistory(network, createCoSigned(network))
    assert.equal(await isFinalAfterShortDeadline(network), false)
  })

  it('keeps a round open in which it has co-signed a pair that was since removed from GP_PAIRS', async () => {
    const network = await start(createNetwork())
    addToSigningHistory(network, createCoSigned(network, { pair: 'BTC-USD' }))
    assert.equal(await isFinalAfterShortDeadline(network), false)
  })

  it('keeps a round open in which its key has co-signed a statement with another data directory', async () => {
    const network = await start(createNetwork())
    const { engine, clock } = network.getMachine(ISOLATED).process ?? assert.fail()
    engine?.handle({ kind: 'received', attestation: createCoSigned(network), reemit: false }, clock.now())
    assert.equal(await isFinalAfterShortDeadline(network), false)
  })
})
