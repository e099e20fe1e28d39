// Opens what earlier releases have written. See "Test with stored data" in docs/contributing/testing.md.

import assert from 'node:assert/strict'
import { readFile, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, describe, it } from 'node:test'
import { extract } from 'tar'
import { parseMappingFile } from '../../src/addons/payments/mapping/mapping-file.ts'
import { QuestionError } from '../../src/addons/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../src/addons/payments/read-files.ts'
import type { Membership } from '../../src/agreements/members/membership.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { responders } from '../helpers/core/sources/coinbase-mock.ts'
import { type TestDatabase, createTestDatabase } from '../helpers/db/postgres.ts'
import { type TroubledNetwork, openTroubledNetwork } from '../helpers/node/troubled-network.ts'
import { STORED_RELEASES, type StoredFacts, getStoredPath } from '../helpers/stored-data/releases.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

/** Unpacks a release's data. Commands run in its directory. */
async function unpack(t: TestContext, release: string) {
  const directory = await temporaryDirectory(t)
  await extract({ file: getStoredPath(release), cwd: directory, preserveOwner: false })
  const facts = JSON.parse(await readFile(join(directory, 'facts.json'), 'utf8')) as StoredFacts
  const { signer, fingerprint } = facts

  async function run(...args: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await runCli(args, { directory })
    assert.equal(exitCode, 0, `${args.join(' ')}:\n${stdout}${stderr}`)
    return stdout
  }
  const trustFlags = fingerprint === undefined ? ['--signers', signer, '--threshold', '1'] : ['--pin', fingerprint]
  return { directory, facts, run, trustFlags }
}

type StoredData = Awaited<ReturnType<typeof unpack>>

async function loadDump(t: TestContext, { directory }: StoredData): Promise<TestDatabase> {
  const database = await createTestDatabase(t, { migrated: false })
  const dump = await readFile(join(directory, 'database.sql'), 'utf8')
  // These lines are commands for psql.
  await database.query(dump.replaceAll(/^\\(?:un)?restrict .*$/gm, ''))
  return database
}

/** An upgrade leaves `node.sqlite` in place, but the unpacked file would count as a copy, whose history is incomplete. */
async function undoCopy(dataDir: string): Promise<void> {
  const file = join(dataDir, 'node.sqlite')
  const { ino } = await stat(file, { bigint: true })
  using disk = new DatabaseSync(file)
  const recordsInode = disk.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'place'").get() !== undefined
  if (recordsInode) disk.prepare('UPDATE place SET inode = ?').run(String(ino))
}

async function hasReportedSince(database: TestDatabase, time: Date): Promise<boolean> {
  const columns = await database.query(
    "SELECT FROM pg_attribute WHERE attrelid = to_regclass('signer_quiet_periods') AND attname = 'reported_time'",
  )
  if (columns.length === 0) return false
  const reports = await database.query('SELECT FROM signer_quiet_periods WHERE reported_time BETWEEN $1 AND now()', [
    time,
  ])
  return reports.length > 0
}

/** Starts the node at the time when the release stopped, and without a price, so that it adds no rows. */
async function startNode(t: TestContext, database: TestDatabase, dataDir: string, facts: StoredFacts) {
  const startTime = new Date()
  const env = { GP_NETWORK: '', GP_MINIMUMSIGNERCOUNT: '', GP_QUIETPERIOD: '', ...facts.env }
  const options = { databaseUrl: database.url, signers: [], quorum: 0, env, startMs: facts.stoppedAtMs, stepMs: 5_000 }
  const network = await openTroubledNetwork(t, options)
  network.setResponder(responders.status(503))
  const node = await network.startNode('upgraded', undefined, { GP_DATADIR: dataDir })

  assert.equal(node.peerId, facts.peerId)
  assert.ok(node.line('info', new RegExp(`signing as ${facts.signer}`)))
  await network.until(() => hasReportedSince(database, startTime), 'the node has migrated the database, and uses it')
  assert.deepEqual(node.logger.at('error'), [])
  return { node, network }
}

async function assertMembership({ facts, run }: StoredData, dataDir: string, network: TroubledNetwork): Promise<void> {
  const readMembership = async (): Promise<Membership> =>
    JSON.parse(await run('members', '--json', '--data-dir', dataDir))
  const { version, pending } = await readMembership()
  assert.equal(version?.id, facts.fingerprint)
  assert.deepEqual(
    pending.map(({ id }) => id),
    facts.pendingChanges,
  )

  const hasApproved = async () =>
    (await readMembership()).pending.every(({ approvedBy }) => approvedBy.join() === facts.signer)
  await network.until(hasApproved, 'the node has signed its saved approval again')
}

/** Returns the files that a valuation has added to the directory. */
async function findValuation({ directory }: StoredData): Promise<{ table: string; proof: string }> {
  const files = (await readdir(directory)).filter((file) => file.startsWith('payments') && file !== 'payments.csv')
  const find = (extension: string) => files.find((file) => file.endsWith(extension)) ?? assert.fail(files.join())
  return { table: find('.csv'), proof: find('.html') }
}

for (const [release, { signsNoDays, hasPendingChange, files = [] }] of Object.entries(STORED_RELEASES)) {
  describe(`the data of release ${release}`, () => {
    it('keeps its key, peer id, fingerprint, rows and signed days, and passes verify', async (t) => {
      const stored = await unpack(t, release)
      const { directory, facts, run, trustFlags } = stored
      const dataDir = join(directory, 'data')
      await undoCopy(dataDir)
      const database = await loadDump(t, stored)
      const readRows = () => database.query('SELECT id, price, sign_data, observed_time FROM prices ORDER BY id')
      const readDays = () => database.query('SELECT day, id FROM signed_days ORDER BY day')
      const rows = await readRows()
      const days = signsNoDays ? [] : await readDays()
      assert.notEqual(rows.length, 0)
      assert.equal(days.length === 0, signsNoDays === true)
      assert.equal(facts.pendingChanges.length, hasPendingChange ? 1 : 0)

      const { node, network } = await startNode(t, database, dataDir, facts)
      await assertMembership(stored, dataDir, network)
      assert.equal(node.line('warn', /signing history/), undefined)
      await node.stop()

      assert.deepEqual(await readRows(), rows)
      // The node may sign a day that the release has left open.
      assert.deepEqual((await readDays()).slice(0, days.length), days)
      const summary = JSON.parse(await run('verify', '--json', '--database', database.url, ...trustFlags))
      assert.equal(summary.rows.prices, rows.length)
    })

    it('has a dump that can be merged, and passes its checks', async (t) => {
      const stored = await unpack(t, release)
      const [original, merged] = [await loadDump(t, stored), await createTestDatabase(t)]
      await stored.run('merge', 'database.sql', '--database', merged.url, ...stored.trustFlags)
      const readRows = 'SELECT id, price, sign_data, observed_time FROM prices ORDER BY id'
      assert.deepEqual(await merged.query(readRows), await original.query(readRows))
      await stored.run('verify', '--database', merged.url, ...stored.trustFlags)

      const fromUrl = await createTestDatabase(t)
      await stored.run('merge', original.url, '--database', fromUrl.url, ...stored.trustFlags)
      assert.deepEqual(await fromUrl.query(readRows), await original.query(readRows))
    })

    if (files.includes('backup')) {
      it('has a backup that restores the node', async (t) => {
        const stored = await unpack(t, release)
        const dataDir = join(stored.directory, 'restored')
        await stored.run('restore', 'backup.tar', '--data-dir', dataDir)
        const { network } = await startNode(t, await loadDump(t, stored), dataDir, stored.facts)
        await assertMembership(stored, dataDir, network)
      })
    }

    if (files.includes('archive')) {
      it('has an archive that passes verify', async (t) => {
        const { run, trustFlags } = await unpack(t, release)
        await run('verify', 'archive', ...trustFlags)
      })
    }

    if (files.includes('valued table')) {
      it('has a valued table that matches its proof', async (t) => {
        const stored = await unpack(t, release)
        const { table, proof } = await findValuation(stored)
        // The proofs of release 0.4 don't list the payments.
        const tableFlags = release === '0.4' ? [] : ['--table', table]
        await stored.run('verify', proof, ...tableFlags, ...stored.trustFlags)
      })
    }

    if (files.includes('mapping')) {
      it('has a mapping that still reads its table', async (t) => {
        const { directory, facts } = await unpack(t, release)
        const bytes = await readFile(join(directory, 'payments.csv'))
        const mappingFile = parseMappingFile('mapping.json', await readFile(join(directory, 'mapping.json'), 'utf8'))
        const options = { base: 'ETH', nowMs: facts.stoppedAtMs, answers: {} }
        const inputs = [{ name: 'payments.csv', bytes }]
        await assert.rejects(readPaymentFiles(inputs, options), QuestionError)

        const [file] = await readPaymentFiles(inputs, { ...options, mappingFile })
        const amounts = file?.sheets.flatMap(({ payments }) => payments.map(({ amount }) => amount))
        assert.deepEqual(amounts, ['1.5'])
      })
    }
  })
}
