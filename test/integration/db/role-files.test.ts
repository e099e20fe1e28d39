import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import { WRITER_PRIVILEGES } from '../../../src/db/connection/privilege-advice.ts'
import { SQL_STATE } from '../../../src/db/connection/sql-state.ts'
import { readSchema } from '../../../src/db/schema/schema-file.ts'
import { getErrorCode, getErrorMessage } from '../../../src/lib/errors.ts'
import { NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { openShell, skip } from '../../helpers/db/backup-shell.ts'
import { type HostedPostgres, startHostedPostgres } from '../../helpers/db/hosted-postgres.ts'
import { createHistory } from '../../helpers/db/old-rows.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { allowOldPrices, getOutcomeKinds, openPriceTable } from '../../helpers/db/price-tables.ts'
import { defer } from '../../helpers/defer.ts'
import { Document, readRepositoryFile } from '../../helpers/documents.ts'

const MANUAL = new Document('docs/database-backups.md')
const BACK_UP = MANUAL.getBlock('## Dump the database')

async function startWithoutPublicGrants(t: TestContext): Promise<HostedPostgres> {
  const server = await startHostedPostgres(t, 'rds')
  await query(server.adminUrl, 'REVOKE ALL ON DATABASE hosted FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC')
  await server.setUpRoles()
  for (const kind of ['TABLES', 'SEQUENCES', 'FUNCTIONS']) {
    await query(server.adminUrl, `REVOKE ALL ON ALL ${kind} IN SCHEMA public FROM PUBLIC`)
  }
  return server
}

async function writePrice(t: TestContext, url: string): Promise<void> {
  const table = openPriceTable({ url, defer: (release) => defer(t, release) })
  const rows = [priceRow()]
  try {
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['written'])
  } finally {
    await table.close()
  }
}

/** Expects a write to be denied, and returns the message. */
async function readDenial(t: TestContext, url: string): Promise<string> {
  const error = await writePrice(t, url).catch((failure: unknown) => failure)
  const message = getErrorMessage(error)
  assert.equal(getErrorCode(error), 'no-permission', message)
  assert.doesNotMatch(message, /gossip-price migrate/)
  return message
}

it("the writer's file warns if that role can create objects in the schema public", async (t) => {
  const { adminUrl, setUpRoles } = await startHostedPostgres(t, 'rds')
  await setUpRoles()
  const client = new Client(adminUrl)
  await client.connect()
  defer(t, () => client.end())
  let warningCount = 0
  client.on('notice', ({ severity }) => (warningCount += Number(severity === 'WARNING')))

  await client.query(readRepositoryFile('sql/prices-writer.sql'))
  assert.equal(warningCount, 0)
  await client.query(`GRANT CREATE ON SCHEMA public TO PUBLIC; ${readRepositoryFile('sql/prices-writer.sql')}`)
  assert.equal(warningCount, 1)
})

it("the writer can't swap a network's row for one with another round length, even if an earlier file allowed it", async (t) => {
  const { adminUrl, getUrl, setUpRoles, runRoleFile } = await startHostedPostgres(t, 'rds')
  await setUpRoles()
  await query(adminUrl, 'GRANT UPDATE ON networks TO prices_writer')
  await runRoleFile('writer')
  await writePrice(t, getUrl('writer'))

  const swap = `
    WITH renamed AS (UPDATE networks SET network = 'old' RETURNING network)
    INSERT INTO networks SELECT 'test-network', 300 FROM renamed`
  await assert.rejects(query(getUrl('writer'), swap), { code: SQL_STATE.insufficientPrivilege })
})

describe('the role files, with nothing granted to PUBLIC', () => {
  it('let a node write final prices and serve them', async (t) => {
    const { getUrl } = await startWithoutPublicGrants(t)
    const env = { GP_MINIMUMSIGNERCOUNT: '1', GP_FETCHPRICEINTERVAL: '3', GP_HTTPADDR: '127.0.0.1:0' }
    const network = await NodeNetwork.open(t, { databaseUrl: getUrl('writer'), signers: 1, env })
    const node = await network.startNode('node1')
    const finalRounds = 'SELECT FROM price_rounds JOIN signer_quiet_periods USING (network) WHERE final'
    await network.until(async () => (await query(getUrl('reader'), finalRounds)).length > 0, 'a price is final')
    const period = 'pair=ETH-USD&from=2026-01-01&to=2026-01-02'
    for (const route of ['prices/latest', 'prices/finality', `prices/daily?${period}`, `rounds?${period}`]) {
      const response = await fetch(`${node.httpUrl}/v1/${route}`)
      assert.equal(response.status, 200, await response.text())
    }
  })

  it('let the writer merge a backup, and the reader read, verify and dump everything', { skip }, async (t) => {
    const { adminUrl, getUrl } = await startWithoutPublicGrants(t)
    const { succeed } = await openShell(t)
    await succeed(BACK_UP, (await createHistory(t)).url)
    await succeed('gossip-price merge prices.dump --signers anyone', getUrl('writer'))
    await allowOldPrices({ url: adminUrl })

    const views = (await readSchema()).filter(({ type }) => type === 'VIEW').map(({ name }) => name)
    for (const source of [...views, `daily_prices('Asia/Tokyo')`, `daily_prices('UTC', '00:00', '12:00')`]) {
      assert.notDeepEqual(await query(getUrl('reader'), `SELECT * FROM ${source}`), [], source)
    }
    await succeed(
      `gossip-price prices && gossip-price verify --signers anyone --network other >&2 && ${BACK_UP}`,
      getUrl('reader'),
    )
  })

  it('grant the writer exactly what the error messages list', async (t) => {
    const { getUrl } = await startWithoutPublicGrants(t)
    const granted = await query<{ entry: string }>(
      getUrl('writer'),
      `SELECT DISTINCT privilege_type || ' ' || name AS entry
       FROM (
         SELECT relname::text AS name, relacl AS acl FROM pg_class
         UNION ALL SELECT proname, proacl FROM pg_proc
         UNION ALL SELECT format('(%s) %s', attname, attrelid::regclass), attacl FROM pg_attribute
       ) AS objects, aclexplode(acl)
       WHERE grantee = 'prices_writer'::regrole`,
    )
    const listed = Object.entries(WRITER_PRIVILEGES).flatMap(([privileges, objects]) =>
      objects.flatMap((object) => privileges.split(', ').map((privilege) => `${privilege} ${object}`)),
    )
    assert.deepEqual(new Set(granted.map(({ entry }) => entry)), new Set(listed))
  })
})

describe('a node that cannot write', () => {
  it('names the missing privilege, and the file that grants it', async (t) => {
    const { adminUrl, getUrl, runRoleFile } = await startWithoutPublicGrants(t)
    const grants = [
      ['CONNECT', 'DATABASE', 'hosted'],
      ['USAGE', 'SCHEMA', 'public'],
      ['SELECT', 'TABLE', 'gossip_price_migrations'],
      ['UPDATE', 'TABLE', 'networks'],
      ['INSERT', 'TABLE', 'prices'],
      ['EXECUTE', 'FUNCTION', 'is_sign_data'],
    ] as const
    for (const [privilege, kind, name] of grants) {
      await query(adminUrl, `REVOKE ${privilege} ON ${kind} ${name} FROM prices_writer`)
      const message = await readDenial(t, getUrl('writer'))
      for (const part of [privilege, name, 'sql/prices-writer.sql']) assert.ok(message.includes(part), message)
      await runRoleFile('writer')
    }
    await writePrice(t, getUrl('writer'))
  })

  it('prints the statements that turn off row-level security', async (t) => {
    const { adminUrl, getUrl, setUpRoles } = await startHostedPostgres(t, 'supabase')
    await setUpRoles()
    const tables = (await readSchema()).filter(({ type }) => type === 'TABLE').map(({ name }) => name)
    await query(adminUrl, tables.map((table) => `ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY`).join(';'))
    const message = await readDenial(t, getUrl('writer'))
    await query(adminUrl, /`(ALTER .*)`/.exec(message)?.[1] ?? assert.fail(message))
    await writePrice(t, getUrl('writer'))
  })

  it('works again with the role files after a restore without privileges', { skip }, async (t) => {
    const { adminUrl, getUrl, setUpRoles, runRoleFile } = await startHostedPostgres(t, 'rds')
    await setUpRoles()
    const { succeed } = await openShell(t)
    await succeed(BACK_UP, adminUrl)
    await succeed('pg_restore --clean --no-owner --no-acl --dbname=hosted prices.dump', adminUrl)
    assert.match(await readDenial(t, getUrl('writer')), /sql\/prices-writer\.sql/)

    await runRoleFile('writer')
    await runRoleFile('reader')
    await writePrice(t, getUrl('writer'))
    await assert.rejects(query(getUrl('reader'), 'SELECT * FROM current_price'), { code: 'GP002' })
    const ownersTriggers = `SELECT FROM pg_proc WHERE prosecdef AND prorettype = 'trigger'::regtype AND has_function_privilege(oid, 'EXECUTE')`
    assert.deepEqual(await query(getUrl('reader'), ownersTriggers), [])
  })
})
