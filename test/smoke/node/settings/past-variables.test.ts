import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlClient } from '../../../../src/agreements/members/control-socket.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import { VARIABLES } from '../../../../src/config/variables.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { readPastVariables, recordVariables } from '../../../../src/node/settings/past-variables.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { openTroubledNetwork } from '../../../helpers/node/troubled-network.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

describe("the record of a node's variables", () => {
  it('gets a dated line for each change, which has every variable of the network and nothing else', async (t) => {
    const dataDir = await temporaryDirectory(t)
    const env = {
      GP_NETWORK: 'acme',
      GP_PAIRS: 'BTC-EUR,ETH-USD',
      GP_SOURCE: 'coinbase,kraken',
      GP_FETCHPRICEINTERVAL: '60',
      GP_QUIETPERIOD: '2.5',
      GP_MINIMUMSIGNERCOUNT: '2',
      GP_MAXIMUMSIGNERCOUNT: '5',
      GP_MAXDEVIATION: '0.1234567',
      GP_SIGNERS: [`${alice.address}@5-`, bob.address].toSorted().join(),
    }
    const secrets = { GP_DATADIR: dataDir, GP_DATABASEURL: 'postgres://user:secret@127.0.0.1:1/prices' }
    for (const network of ['acme', 'acme', 'mistake', 'acme']) {
      const config = requireConfig({ ...env, ...secrets, GP_NETWORK: network })
      await recordVariables({ clock: systemClock, logger: new RecordingLogger(), config })
    }

    const lines = (await readPastVariables(dataDir)).map((line) => line.split(' '))
    assert.deepEqual(
      lines.map(([, network]) => network),
      ['GP_NETWORK=acme', 'GP_NETWORK=mistake', 'GP_NETWORK=acme'],
    )
    const [time = '', ...assignments] = lines[0] ?? []
    assert.equal(new Date(time).toISOString(), time)
    assert.deepEqual(Object.fromEntries(assignments.map((assignment) => assignment.split('='))), env)
    const networkVariables = Object.values(VARIABLES).filter(({ section }) => section === 'network')
    assert.deepEqual(
      networkVariables.map(({ name }) => name).filter((name) => !(name in env)),
      [],
    )
  })

  it('is written by a node, which also tells backup its key', async (t) => {
    const { url } = await createTestDatabase(t)
    const network = await openTroubledNetwork(t, { databaseUrl: url, signers: [alice], quorum: 1 })
    await network.startNode('node', alice)
    const dataDir = network.getDataDir('node')

    assert.match((await readPastVariables(dataDir)).join('\n'), /^\S+ GP_NETWORK=test-network [^/\n]*$/)
    assert.deepEqual((await createControlClient(dataDir).connection()).key, {
      address: alice.address,
      isManaged: false,
    })
  })
})
