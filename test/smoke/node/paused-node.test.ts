import assert from 'node:assert/strict'
import { it } from 'node:test'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { createSavedNetwork, signAsLeader } from '../../helpers/agreements/members/half-signed.ts'
import { firstVersion } from '../../helpers/agreements/members/version-chains.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { openTroubledNetwork } from '../../helpers/node/troubled-network.ts'
import { INTERVAL_MS, alice, bob, round } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

it('a node that has signed an incomplete change neither proposes nor co-signs from its start on', async (t) => {
  const database = await createTestDatabase(t)
  const network = await openTroubledNetwork(t, {
    databaseUrl: database.url,
    signers: [alice, bob],
    quorum: 2,
    stepMs: 1_000,
  })
  const { clock } = network
  const first = firstVersion(
    [
      [alice, 'oslo'],
      [bob, 'lima'],
    ],
    { minimum: 2 },
  )
  const firstRound = getRoundAt(clock.now().wallMs, INTERVAL_MS)
  const decisions = signAsLeader(first, { deviation: 1, firstRound }, [alice, bob])
  await network.saveNetwork('alice', { ...createSavedNetwork(first), decisions })
  await network.saveNetwork('bob', createSavedNetwork(first))
  const openDisk = (name: string) =>
    new NodeDisk({ clock, logger: new RecordingLogger() }, { directory: network.getDataDir(name) })
  // Without a complete signing history, a node would sign nothing in its first round anyway.
  for (const [name, { address }] of Object.entries({ alice, bob })) {
    const disk = openDisk(name)
    disk.openSigningHistory(address, { isNew: true })
    disk.close()
  }

  const paused = await network.startNode('alice', alice)
  const other = await network.startNode('bob', bob)
  const hasRefused = () => paused.counters.count('gp_refusals_total', { code: 'paused' }) > 0
  await network.until(() => hasRefused() || other.committed() > 0, 'the paused node has responded to a proposal')
  await paused.stop()

  const disk = openDisk('alice')
  const signed = disk.openSigningHistory(alice.address, { isNew: false }).loadSince(first.version.network, round(0))
  disk.close()
  assert.deepEqual([hasRefused(), signed], [true, []])
})
