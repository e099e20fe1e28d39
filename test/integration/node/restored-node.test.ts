import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import { requireConfig } from '../../../src/config/config.ts'
import { NO_VERSION, createConfiguredVersion } from '../../../src/protocol/members/network-version.ts'
import type { SignedVersion } from '../../../src/protocol/members/version-chain.ts'
import { nextVersion } from '../../helpers/agreements/members/version-chains.ts'
import { NodeNetwork, type ObservedNode } from '../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
} from '../../helpers/protocol/statements.ts'

const ROUND = Math.floor(OBSERVED_AT / INTERVAL_MS)
const FOUNDERS = [alice, bob, carol]
const ENV = {
  GP_NETWORK: 'test-network',
  GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
  GP_SIGNERS: FOUNDERS.map(({ address }) => address).join(','),
  GP_HTTPADDR: '127.0.0.1:0',
}
const CONFIGURED = {
  id: NO_VERSION,
  version: createConfiguredVersion(requireConfig(ENV).settings),
  signatures: new Map(),
}

function toMembers(signers: readonly TestSigner[]) {
  return signers
    .map(({ address }) => ({ signer: address, name: '' }))
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
}

const ADDED = nextVersion(CONFIGURED, { members: toMembers([...FOUNDERS, dave]), firstRound: ROUND - 1 }, FOUNDERS)
const REMOVED = nextVersion(ADDED, { members: toMembers([alice, bob, dave]), firstRound: ROUND + 1 }, FOUNDERS)

/** Starts a node that has nothing but its original variables, on a database with one row that the added signer has signed. */
async function restoreNode(t: TestContext, stored: readonly SignedVersion[]) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write([priceRow({}, [alice, bob, dave])])
  await table.versions.saveVersions(stored)
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env: ENV })
  return { network, node: await network.startNode('node1') }
}

async function get<T>({ httpUrl }: ObservedNode, path: string): Promise<T> {
  const response = await fetch(`${httpUrl}${path}`)
  return (await response.json()) as T
}

describe('a node that has lost its versions, and has no peers', { timeout: 120_000, concurrency: true }, () => {
  it('adopts the stored changes of members before it audits the rows, and keeps them', async (t) => {
    const { network, node } = await restoreNode(t, [ADDED, REMOVED])
    await network.until(async () => /^gp_audited_rows 1$/m.test(await node.metrics.text()), 'the row is verified')
    assert.deepEqual(node.logger.at('error'), [])
    await node.stop()

    const unreachable = 'postgres://127.0.0.1:1/prices'
    const restarted = await network.startNode('node1', { GP_DATABASEURL: unreachable })
    network.expectErrors(restarted)
    const { version } = await get<ApiJson<'Network'>>(restarted, '/v1/network')
    assert.equal(version?.id, REMOVED.id)
  })

  it('is unhealthy if the stored changes contradict each other', async (t) => {
    const rival = nextVersion(CONFIGURED, { minimum: 2, firstRound: ROUND - 1, number: 2 }, FOUNDERS)
    const { network, node } = await restoreNode(t, [ADDED, rival])
    network.expectErrors(node)
    await network.until(async () => {
      const { health } = await get<ApiJson<'Network'>>(node, '/v1/network')
      return health.problems.some(({ code }) => code === 'conflicting-versions')
    }, 'the conflict is reported')
  })

  it('ignores a stored change that too few of its signers have signed, with a warning', async (t) => {
    const forged = nextVersion(CONFIGURED, { members: toMembers([...FOUNDERS, dave]), firstRound: ROUND - 1 }, [alice])
    const { network, node } = await restoreNode(t, [forged])
    network.expectErrors(node)
    await network.until(() => node.line('error', /^FALSE ROW/) !== undefined, 'the row is reported')
    await network.until(() => node.line('warn', /do not descend from GP_SIGNERS/) !== undefined, 'the node warns')
  })
})
