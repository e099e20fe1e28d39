// The tests in test/smoke/api serve a fake node. These check that a real one passes its own settings and state to the API.
import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { type DayNumber, computeRecordId } from '../../../../src/protocol/days/day-record.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { NodeNetwork, type ObservedNode } from '../../../helpers/cluster/running-node.ts'
import { responders } from '../../../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { openTroubledNetwork } from '../../../helpers/node/troubled-network.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'

const SIGNERS = [alice, bob, carol, dave]
const GP_HTTPADDR = '127.0.0.1:0'

async function getJson<Json>({ httpUrl }: ObservedNode, path: string): Promise<Json> {
  return (await fetch(`${httpUrl}${path}`)).json() as Promise<Json>
}

async function getStatus({ httpUrl }: ObservedNode, path: string): Promise<number> {
  const response = await fetch(`${httpUrl}${path}`)
  await response.body?.cancel()
  return response.status
}

/** The source is down at first, so the only prices are those that the test writes. */
async function openNetwork(t: TestContext, env: Readonly<Record<string, string>>, stepMs = 100) {
  const database = await createTestDatabase(t)
  const options = { databaseUrl: database.url, signers: SIGNERS, quorum: 3, stepMs, env: { GP_HTTPADDR, ...env } }
  // The database ignores prices that are far ahead of its own clock. The clock starts with a round, so that no test crosses into the next.
  const startMs = getRoundAt(Date.now(), INTERVAL_MS) * INTERVAL_MS
  const network = await openTroubledNetwork(t, { ...options, startMs })
  network.setResponder(responders.status(503))
  return { database, network, nowMs: network.clock.now().wallMs }
}

describe("a real node's API", () => {
  it('describes the settings of its variables, and measures the age of a price in its own rounds', async (t) => {
    const intervalMs = 60_000
    const { database, network } = await openNetwork(t, { GP_FETCHPRICEINTERVAL: '60', GP_QUIETPERIOD: '20' })
    const node = await network.startNode('node', alice)
    await network.until(
      async () => (await database.query('TABLE networks')).length > 0,
      'the node has reached its database',
    )

    const signers = SIGNERS.map(({ address }) => address).toSorted()
    const described = await getJson<ApiJson<'Network'>>(node, '/v1/network')
    assert.partialDeepStrictEqual(described, {
      network: 'test-network',
      role: 'signer',
      self: alice.address,
      simulated: false,
      private: false,
      version: null,
      constants: { intervalMs, quietPeriodMs: 20_000, minimumSigners: 3, pairs: ['ETH-USD'] },
      client: { network: 'test-network', minimum: 3, intervalMs },
    })
    assert.deepEqual([described.signers?.toSorted(), described.client?.signers?.toSorted()], [signers, signers])
    for (const path of ['/readyz', '/healthz']) assert.equal(await getStatus(node, path), 503, path)
    // The node has just started, so it may have yet to sync the rounds whose deadline has passed.
    const startMs = network.clock.now().wallMs
    const download = (fromMs: number) => getStatus(node, `/v1/rounds?from=${new Date(fromMs).toISOString()}`)
    assert.deepEqual([await download(startMs - 5 * intervalMs), await download(startMs)], [503, 200])

    // A round and two quiet periods take 100 s, and the margin is 120 s. With the default rounds, both prices would be current.
    const table = openPriceTable(database, { intervalMs })
    for (const [ageMs, status] of [
      [300_000, 404],
      [215_000, 200],
    ] as const) {
      const observedAt = network.clock.now().wallMs - ageMs
      await table.write([priceRow({ observedAt, round: getRoundAt(observedAt, intervalMs) })])
      // Requests for the latest price share their queries, with a pause in between.
      await network.clock.advance(100)
      assert.equal(await getStatus(node, '/v1/prices/latest'), status, `${ageMs} ms`)
    }
  })

  it('describes the signed settings of the current round, whatever its variables say, and the change that is waiting', async (t) => {
    const { network, nowMs } = await openNetwork(t, { GP_MINIMUMSIGNERCOUNT: '2' })
    const first = firstVersion(SIGNERS.map((signer, index) => [signer, `member${index}`]))
    const second = nextVersion(first, { minimum: 4, firstRound: getRoundAt(nowMs, INTERVAL_MS) + 10 }, SIGNERS)
    await network.saveNetwork('node', { ...createSavedNetwork(first), chain: [first, second] })
    const node = await network.startNode('node', alice)

    const described = await getJson<ApiJson<'Network'>>(node, '/v1/network')
    assert.partialDeepStrictEqual(described, {
      pin: second.id,
      client: { pin: second.id },
      version: { id: second.id },
      constants: { minimumSigners: 3 },
      signedNames: { [alice.address]: 'member0' },
    })
    assert.equal(described.waitingChanges.length, 1)
    const versions = JSON.parse(JSON.stringify([first, second].map(toSignedVersionJson)))
    assert.deepEqual(await getJson(node, '/v1/network/versions'), versions)
  })

  it('lists a price as provisional until its row is written, and then as the latest', async (t) => {
    const env = {
      GP_SIGNERS: alice.address,
      GP_MINIMUMSIGNERCOUNT: '1',
      GP_FETCHPRICEINTERVAL: '60',
      GP_QUIETPERIOD: '20',
    }
    const { network } = await openNetwork(t, env, 3_000)
    network.setResponder(responders.ok())
    const node = await network.startNode('node', alice)
    const listProvisional = async (): Promise<readonly string[]> => {
      const { prices } = await getJson<ApiJson<'Provisional'>>(node, '/v1/prices/provisional')
      return prices.map(({ id }) => id)
    }

    await network.until(async () => (await listProvisional()).length > 0, 'a price has a quorum')
    const [id = ''] = await listProvisional()
    assert.equal(await getStatus(node, `/v1/prices/${id}`), 404)
    assert.partialDeepStrictEqual(await getJson(node, `/v1/statements/${id}/why`), { id, phase: 'quorum' })

    await network.until(async () => !(await listProvisional()).includes(id), 'the price is written')
    assert.equal(await getStatus(node, `/v1/prices/${id}`), 200)
    assert.equal(await getStatus(node, '/v1/prices/latest'), 200)
  })

  it('lists the signed days of its database, in the index for clients and for the dashboard', async (t) => {
    const { database, network, nowMs } = await openNetwork(t, {})
    const day = (Math.floor(nowMs / DAY_MS) - 2) as DayNumber
    const rounds = getDayRounds(day, { network: 'test-network', intervalMs: INTERVAL_MS })
    const signed = signDay(day, [{ pair: 'ETH-USD', round: rounds.from, ids: [] }], { signers: SIGNERS })
    await openPriceTable(database).days.saveDay(signed, rounds)
    const node = await network.startNode('node', alice)

    await network.until(async () => (await getStatus(node, '/v1/days/index.json')) === 200, 'the node has read the day')
    const id = computeRecordId(signed.record)
    assert.partialDeepStrictEqual(await getJson(node, '/v1/days/index.json'), { days: { [day]: id } })
    assert.partialDeepStrictEqual(await getJson(node, '/v1/prices/signed-days'), { days: [{ day, id }] })
  })

  it('says on a bootstrap node that its peers belong to another network, until they leave', async (t) => {
    const { url: databaseUrl } = await createTestDatabase(t)
    const network = await NodeNetwork.open(t, {
      databaseUrl,
      signers: 1,
      env: { GP_NETWORK: 'acme', GP_MINIMUMSIGNERCOUNT: '1' },
    })
    const bootstrap = await network.startBootstrap({ GP_NETWORK: 'gossip-price', GP_SIGNERS: '', GP_HTTPADDR })
    const getWarnings = async (): Promise<string> =>
      (await getJson<ApiJson<'Network'>>(bootstrap, '/v1/network')).requests.join()

    const member = await network.startNode('node1')
    await network.until(async () => (await getWarnings()).includes('GP_NETWORK=acme'), 'the bootstrap node warns')
    assert.equal(await getStatus(bootstrap, '/healthz'), 200)
    await member.stop()
    await network.until(async () => (await getWarnings()) === '', 'the warning ends')
  })
})
