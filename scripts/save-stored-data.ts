// Runs earlier releases, and saves what they write in test/vectors/stored. The arguments select releases, and the default is all.
// This needs a full clone, the npm registry and pg_dump. It runs as a test, because the tests' helpers clean up that way.
// The commands of releases up to 1.0 can't reach their node on Node.js 24.24, so run this file with Node.js 24.21 for them.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { create as createTar } from 'tar'
import { PATIENCE, expectSignedDay, join as joinNetwork } from '../test/helpers/cluster/member-steps.ts'
import { MemberMachine } from '../test/helpers/cluster/mixed-network.ts'
import { buildRelease } from '../test/helpers/cluster/release.ts'
import { startCoinbaseMock } from '../test/helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../test/helpers/db/postgres.ts'
import { defer } from '../test/helpers/defer.ts'
import {
  STORED_RELEASES,
  type StoredFacts,
  type StoredFile,
  type StoredRelease,
  getStoredPath,
} from '../test/helpers/stored-data/releases.ts'
import { until } from '../test/helpers/until.ts'

const NETWORK = 'stored-simulated'
const INTERVAL_MS = 2_000
/** A simulated day has 60 rounds. */
const DAY_MS = 60 * INTERVAL_MS
/** Starting this close to the end of a day keeps the data small. */
const HEAD_START_MS = 45_000
const SETTINGS = { GP_SOURCE: 'simulated', GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`, GP_QUIETPERIOD: '1' }
const STATIC_SETTINGS = { ...SETTINGS, GP_NETWORK: NETWORK, GP_MINIMUMSIGNERCOUNT: '1' }

async function saveRelease(t: TestContext, name: string, release: StoredRelease): Promise<void> {
  const program = await buildRelease(release.commit)
  const source = await startCoinbaseMock()
  defer(t, () => source.close())
  const database = await createTestDatabase(t, { migrated: false })
  const options = { program, databaseUrl: database.url, priceUrl: source.url }
  const founder = await MemberMachine.create(t, { ...options, name: 'oslo' })
  const partner = await MemberMachine.create(t, { ...options, name: 'lima' })
  // The commands run in this directory.
  const directory = dirname(founder.dataDir)

  if (!release.signsNoDays) await sleep(DAY_MS - ((Date.now() + HEAD_START_MS) % DAY_MS))
  if (release.isStatic) founder.start(['node'], STATIC_SETTINGS)
  else await createNetwork(founder, partner)
  const { round, time } = await waitForPrices(founder)
  if (!release.signsNoDays) await expectSignedDay([founder], Math.floor((round * INTERVAL_MS) / DAY_MS))

  if (!release.isStatic) await partner.stop()
  if (release.hasPendingChange) await founder.run(['network', 'change', '--max-deviation', '2'])
  const facts = await readFacts(founder, release)
  for (const file of release.files ?? []) await writeUserFile(founder, file, { release, paymentTime: time })
  await founder.stop()

  await writeFile(join(directory, 'facts.json'), JSON.stringify({ ...facts, stoppedAtMs: Date.now() }, null, 2))
  await writeFile(join(directory, 'database.sql'), await dumpDatabase(database.url))
  await createTar({ file: getStoredPath(name), cwd: directory, gzip: { level: 9 }, portable: true }, ['.'])
}

async function createNetwork(founder: MemberMachine, partner: MemberMachine): Promise<void> {
  const args = ['network', 'create', NETWORK, '--name', founder.name]
  founder.start(args, { ...SETTINGS, GP_MINIMUMSIGNERCOUNT: '2' })
  await until(async () => (await founder.tryToRun(['network', 'invite'])).exitCode === 0, 'the founder runs', PATIENCE)
  await joinNetwork(founder, [partner])
  await founder.run(['members', 'add', partner.name])
}

/** Waits for several rounds, and returns the first one with a time at which its price applies. */
async function waitForPrices(machine: MemberMachine): Promise<{ round: number; time: Date }> {
  await machine.process.printed(/committed /)
  const select = `SELECT round::float8, max(observed_time) + interval '1 second' AS time FROM prices GROUP BY 1 ORDER BY 1`
  return until(
    async () => {
      const rounds = await machine.query<{ round: number; time: Date }>(select)
      return rounds.length >= 5 && rounds[0]
    },
    'the node has prices',
    PATIENCE,
  )
}

async function readFacts(
  machine: MemberMachine,
  { isStatic }: StoredRelease,
): Promise<Omit<StoredFacts, 'stoppedAtMs'>> {
  const [[, peerId = assert.fail()] = []] = await machine.process.printed(/listening on \S+\/p2p\/(\w+)/)
  const [[, signer = assert.fail()] = []] = await machine.process.printed(/signing as (0x\w{40})/)
  if (isStatic) {
    const env = { ...STATIC_SETTINGS, GP_SIGNERS: signer }
    return { env, signer, peerId, fingerprint: undefined, pendingChanges: [] }
  }

  const { version = assert.fail(), pending } = await machine.getMembership()
  return { env: {}, signer, peerId, fingerprint: version.id, pendingChanges: pending.map(({ id }) => id) }
}

async function writeUserFile(
  machine: MemberMachine,
  file: StoredFile,
  { release, paymentTime }: { readonly release: StoredRelease; readonly paymentTime: Date },
): Promise<void> {
  const { version = assert.fail() } = await machine.getMembership()
  const sourceFlags = ['--url', machine.url, '--pin', version.id]
  if (file === 'archive') await machine.run(['publish', 'archive', ...sourceFlags])
  if (file === 'backup') await machine.run(['backup', 'backup.tar', ...(release.backupFlags ?? [])])
  if (file !== 'valued table') return

  // The time has no zone, so the table can't be read without the answer that the mapping saves.
  const table = `Time,Amount (ETH)\n${paymentTime.toISOString().slice(0, 19)},1.5\n`
  await writeFile(join(dirname(machine.dataDir), 'payments.csv'), table)
  // The mapping is a by-product of the valuation.
  const mappingFlags = release.files?.includes('mapping') ? ['--save-mapping', 'mapping.json'] : []
  await machine.run(['value', 'payments.csv', ...sourceFlags, '--timezone', 'UTC', ...mappingFlags])
}

/** With INSERT statements, the test needs no `psql` to load the dump. */
async function dumpDatabase(url: string): Promise<string> {
  const pgDump = join(process.env['POSTGRES_TOOLS'] ?? '', 'pg_dump')
  const options = { env: { PATH: process.env['PATH'] }, maxBuffer: Infinity }
  const { stdout } = await promisify(execFile)(pgDump, ['--inserts', '--no-owner', url], options)
  return stdout
}

const selected = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(STORED_RELEASES)
void describe('saving the data of release', { concurrency: 5 }, () => {
  for (const name of selected) {
    const release = STORED_RELEASES[name] ?? assert.fail(`add ${name} to STORED_RELEASES first`)
    void it(name, (t) => saveRelease(t, name, release))
  }
})
