import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { type TestContext, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { Client } from 'pg'
import { getDayRounds } from '../../../../../src/agreements/days/open-days.ts'
import type { PriceRow } from '../../../../../src/core/consensus/price-rows.ts'
import { NodeDisk } from '../../../../../src/db/disk/node-disk.ts'
import { PostgresPriceHistory } from '../../../../../src/db/read/price-history.ts'
import { systemClock } from '../../../../../src/lib/clock.ts'
import { DAY_MS } from '../../../../../src/lib/time.ts'
import { stripPeerId } from '../../../../../src/p2p/peers/addresses.ts'
import { MAX_KNOWN_PEERS } from '../../../../../src/p2p/peers/known-peers.ts'
import type { DayNumber } from '../../../../../src/protocol/days/day-record.ts'
import { type UtcDay, type HistoryRange, type PriceHistory } from '../../../../../src/protocol/history.ts'
import { type TestDatabase, createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { readHistoryRoot } from '../../../../helpers/db/price-history-contract.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { defer } from '../../../../helpers/defer.ts'
import { RecordingCounters, RecordingLogger } from '../../../../helpers/recorders.ts'
import { type CliResult, runCli, spawnCli } from '../../../../helpers/cli/run-cli.ts'
import { NodeNetwork } from '../../../../helpers/cluster/running-node.ts'
import { signDay } from '../../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave, price } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const ALL: HistoryRange = { fromDay: 0 as UtcDay, untilMs: OBSERVED_AT + 100 * DAY_MS }
const SIGNERS = [alice, bob, carol, dave].map(({ address }) => address).join(',')

function openHistory(database: TestDatabase): PriceHistory {
  const history = new PostgresPriceHistory(
    { clock: systemClock, counters: new RecordingCounters(), logger: new RecordingLogger() },
    { url: database.url, network: 'test-network', intervalMs: INTERVAL_MS },
  )
  database.defer(() => history.close())
  return history
}

/** Rows of several days, including three statements for one slot. */
function createHistoryRows(): readonly PriceRow[] {
  const plain = Array.from({ length: 90 }, (_, index) =>
    priceRow({ observedAt: OBSERVED_AT + Math.floor(index / 30) * DAY_MS + index * INTERVAL_MS }),
  )
  const conflicting = ['1', '2', '3'].map((text) => priceRow({ price: price(text), pair: 'BTC-USD' }))
  return [...plain, ...conflicting]
}

async function write(database: TestDatabase, rows: readonly PriceRow[]): Promise<void> {
  await openPriceTable(database).write(rows)
}

/** A node with a history, and the resync command with an empty database. */
async function createNetwork(t: TestContext) {
  const full = await createTestDatabase(t)
  await write(full, createHistoryRows())
  const network = await NodeNetwork.open(t, { databaseUrl: full.url, signers: 0, env: { GP_SIGNERS: SIGNERS } })
  const { address, peerId } = await network.startNode('full')
  const directory = await temporaryDirectory(t)
  const env = {
    GP_NETWORK: 'test-network',
    GP_SIGNERS: SIGNERS,
    GP_DATABASEURL: (await createTestDatabase(t)).url,
    GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
    GP_BOOTSTRAPADDR: address,
    GP_HTTPADDR: '',
    // Same settings as the nodes of the test network.
    GP_QUIETPERIOD: '1',
    GP_DATADIR: directory,
  }
  const resync = (args: readonly string[] = [], other: Readonly<Record<string, string>> = {}): Promise<CliResult> =>
    runCli(['resync', ...args], { directory, env: { ...env, ...other } })
  return { full, fullNode: { address, peerId }, resync, environment: { directory, env } }
}

/** Blocks all reads of prices until the returned function is called, so that a resync cannot complete before. */
async function blockTable({ url }: TestDatabase): Promise<() => Promise<void>> {
  const blocker = new Client({ connectionString: url })
  blocker.on('error', () => undefined)
  await blocker.connect()
  await blocker.query('BEGIN; LOCK TABLE prices IN ACCESS EXCLUSIVE MODE')
  return () => blocker.end()
}

describe('gossip-price resync', { timeout: 300_000 }, () => {
  it('names a signed day that no node serves, and fails only if --from includes it', async (t) => {
    const { resync } = await createNetwork(t)
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    const { id, statement } = priceRow({ observedAt: OBSERVED_AT - DAY_MS }).attestation
    const day = Math.floor(statement.observedAt / DAY_MS) as DayNumber
    const contents = [{ pair: statement.pair, round: statement.round, ids: [id] }]
    await table.days.saveDay(signDay(day, contents), getDayRounds(day, table.options))
    const env = { GP_DATABASEURL: database.url }

    const whole = await resync([], env)
    assert.equal(whole.exitCode, 0, whole.stderr)
    assert.match(whole.stderr, /1 signed day \(2024-12-31\).* won't help/)

    const asked = await resync(['--from', '2024-12-31', '--json'], env)
    assert.equal(asked.exitCode, 1)
    assert.match(JSON.parse(asked.stdout).troubles.join(), /2024-12-31/)

    const later = await resync(['--from', '2025-01-01'], env)
    assert.equal(later.exitCode, 0, later.stderr)
    assert.doesNotMatch(later.stderr, /2024-12-31/)
  })

  it('copies the history of other nodes into a database', async (t) => {
    const { full, resync, environment } = await createNetwork(t)

    await t.test('starts at --from, and prints the result as JSON', async () => {
      const { exitCode, stdout, stderr } = await resync(['--from', '2025-01-02', '--json'])
      assert.equal(exitCode, 0, stderr)
      const { rows, disputed, history, peers, troubles } = JSON.parse(stdout) as Record<string, unknown>
      assert.deepEqual(
        { rows, disputed, history, troubles },
        { rows: 60, disputed: 0, history: { rows: 60, days: 2 }, troubles: [] },
      )
      assert.equal(Array.isArray(peers) && peers.length, 1)
    })

    await t.test('copies only the missing rows', async () => {
      const { exitCode, stdout, stderr } = await resync()
      assert.equal(exitCode, 0, stderr)
      assert.match(stdout, /^restored 33 rows from 1 node; .* 93 rows in 3 days, .* 1 other node\n$/)
    })

    await t.test('fails when all other nodes use the same database', async () => {
      const { exitCode, stderr } = await resync([], { GP_DATABASEURL: full.url })
      assert.equal(exitCode, 1)
      assert.match(stderr, / same database/)
    })

    await t.test('stops when it is interrupted, and resumes in the next run', async () => {
      const empty = await createTestDatabase(t)
      const env = { ...environment.env, GP_DATABASEURL: empty.url }
      const unblock = await blockTable(full)
      const child = spawnCli(['resync'], { ...environment, env })
      let errorOutput = ''
      child.stderr.on('data', (chunk: Buffer) => {
        errorOutput += chunk.toString()
        if (errorOutput.includes('syncing with')) child.kill('SIGINT')
      })
      const [exitCode] = (await once(child, 'close')) as [number | null]
      await unblock()
      assert.equal(exitCode, 1, errorOutput)
      assert.match(errorOutput, /gossip-price: stopped after \d+ rows; .*again.*\n$/)
      const { exitCode: last, stderr } = await resync([], env)
      assert.equal(last, 0, stderr)
      assert.equal(await readHistoryRoot(openHistory(empty), ALL), await readHistoryRoot(openHistory(full), ALL))
      assert.match(errorOutput, /no round is final/)
      assert.deepEqual(await empty.query('SELECT first_open_round FROM price_finality'), [{ first_open_round: '0' }])
    })
  })

  it('dials the known signers before the many peers that have left', async (t) => {
    const { fullNode, resync, environment } = await createNetwork(t)
    // Each dial of this server ends in a timeout, like that of a machine that is gone.
    const silentServer = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
    await once(silentServer, 'listening')
    defer(t, () => void silentServer.close())
    const silentAddress = `/ip4/127.0.0.1/tcp/${(silentServer.address() as AddressInfo).port}`

    const disk = new NodeDisk(
      { clock: systemClock, logger: new RecordingLogger() },
      { directory: environment.directory },
    )
    for (let index = 1; index < MAX_KNOWN_PEERS; index++) {
      const peerId = peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString()
      disk.peers.save({ peerId, addresses: [silentAddress] })
    }
    disk.peers.save({ peerId: fullNode.peerId, addresses: [stripPeerId(fullNode.address)] })
    disk.peerClaims.save({ signer: alice.address, peerId: fullNode.peerId, sentAt: OBSERVED_AT })
    disk.close()

    const { exitCode, stderr } = await resync([], { GP_BOOTSTRAPADDR: '' })
    assert.equal(exitCode, 0, stderr)
  })
})
