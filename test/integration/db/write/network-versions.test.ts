import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createPostgresPriceReader } from '../../../../src/db/read/postgres-price-reader.ts'
import { noopMetrics } from '../../../../src/lib/measurements.ts'
import { isErr } from '../../../../src/lib/result.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { createRowReader } from '../../../../src/verify/row-reader.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { buildPinnedChain } from '../../../../src/protocol/members/pinned-chain.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { tableOf } from '../../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, bob, carol } from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion } from '../../../helpers/members/version-chains.ts'

const founders = [alice, bob, carol] as const
const first = firstVersion([
  [alice, `=1+1 <b>"lagos"</b>`],
  [bob, 'مرحبا'],
  [carol, ''],
])
const second = nextVersion(first, { quietPeriod: 10_000, firstRound: 10 }, founders)

it('stores each version of a network once, and returns all of them with their signatures', async (t) => {
  const database = await createTestDatabase(t)
  const table = tableOf(database)
  await table.saveVersions([first])
  await table.saveVersions([first, second])
  await table.saveVersions([first, second])
  assert.deepEqual(
    await database.query('SELECT network, number::int, first_round::int, parent FROM network_versions'),
    [
      { network: 'test-network', number: 1, first_round: 0, parent: `0x${'00'.repeat(32)}` },
      { network: 'test-network', number: 2, first_round: 10, parent: first.id },
    ],
  )
  const options = { url: database.url, network: 'test-network' }
  const prices = createPostgresPriceReader({ logger: new RecordingLogger(), ...noopMetrics }, options)
  database.defer(() => prices.close())
  assert.deepEqual(await prices.listVersions(), [first, second].map(toSignedVersionJson))
  const reader = createRowReader({ logger: new RecordingLogger() }, { url: database.url })
  database.defer(() => reader.close())
  const read = await reader.readVersions(second.id)
  const chain = buildPinnedChain(nobleSecp256k1, read, first.id)
  assert.deepEqual(isErr(chain) || chain.map(({ version }) => version), [first.version, second.version])
  assert.deepEqual(await reader.readVersions(`${first.id.slice(0, -1)}x` as typeof first.id), [])
})

it('a role that may write prices can write versions without another grant', async (t) => {
  const database = await createTestDatabase(t)
  const { role, url } = await database.createRole()
  const migration = `DROP TABLE network_versions, gossip_price_migrations CASCADE;
    DELETE FROM pgmigrations WHERE name IN ('0005_network_versions', '0012_final_after_quiet_period')`
  await database.query(
    `${migration}; GRANT SELECT, INSERT ON prices TO ${role}; GRANT SELECT, INSERT, UPDATE ON networks TO ${role}`,
  )
  await assert.rejects(tableOf(database, { url }).saveVersions([first]), { code: 'not-migrated' })
  await tableOf(database).saveVersions([])
  await tableOf(database, { url }).saveVersions([first])
  assert.equal((await query(url, 'SELECT FROM network_versions')).length, 1)
  await assert.rejects(database.query('DELETE FROM network_versions'), /append-only/)
})
