import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { toSentence } from '../../../src/lib/text.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { NodeNetwork, type ObservedNode } from '../../helpers/cluster/running-node.ts'
import { openSmallDisk } from '../../helpers/cluster/small-disk.ts'
import { startWeb3signerMock } from '../../helpers/core/keys/web3signer-mock.ts'
import { type Responder, responders } from '../../helpers/core/sources/coinbase-mock.ts'
import { type TestDatabase, createTestDatabase } from '../../helpers/db/postgres.ts'
import { prove, readTableRows } from '../../helpers/protocol/row-proof.ts'
import { alice } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

interface Alone {
  readonly database: TestDatabase
  readonly network: NodeNetwork
}

/** A network in which one signature is a quorum, so that each node needs no other one. */
async function openAlone(t: TestContext, env: Environment): Promise<Alone> {
  const database = await createTestDatabase(t)
  const quorum = { GP_MINIMUMSIGNERCOUNT: '1', GP_QUIETPERIOD: '0.1' }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env: { ...quorum, ...env } })
  return { database, network }
}

function countProposals({ counters }: ObservedNode): number {
  return counters.count('gp_statements_proposed_total', { pair: 'ETH-USD' })
}

/** Returns the codes of the problems that make a node unhealthy even if it is ready. */
async function getHealthCodes({ httpUrl }: ObservedNode): Promise<string[]> {
  const response = await fetch(`${httpUrl}/v1/network`)
  const { health } = (await response.json()) as ApiJson<'Network'>
  // Prices are unreadable for a moment while a new database is being migrated.
  return health.problems.map(({ code }) => code).filter((code) => code !== 'unreadable')
}

async function isSigning({ httpUrl }: ObservedNode): Promise<boolean> {
  return (await fetch(`${httpUrl}/readyz/signing`)).ok
}

// They wait for timers most of the time, so they run at the same time.
describe('a node whose own signature is a quorum', { timeout: 480_000, concurrency: true }, () => {
  it('commits a row for each pair, with one price request for each base currency', async (t) => {
    const { database, network } = await openAlone(t, {
      GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`,
      GP_PAIRS: 'ETH-USD,ETH-EUR,BTC-USD',
    })
    network.coinbase.setPrice('BTC-USD', '60123.45')
    const node = await network.startNode('node1')
    assert.ok(node.line('warn', /^this network is open: .*GP_SIGNERS/))
    await network.waitForCommits([node], 3)
    const rows = (await readTableRows(database.url)).toSorted((a, b) => (a.pair < b.pair ? -1 : 1))
    await Promise.all(rows.map(prove))
    assert.deepEqual(
      rows.map(({ pair, price }) => [pair, price]),
      [
        ['BTC-USD', '60123.450000000000000000'],
        ['ETH-EUR', '2781.403951250000000000'],
        ['ETH-USD', '3021.455000000000000000'],
      ],
    )
    assert.equal(rows[1]?.observedAt, rows[2]?.observedAt, 'both prices are from one response')
    assert.deepEqual(network.coinbase.requests.map(({ base }) => base).toSorted(), ['BTC', 'ETH'])

    await assert.rejects(network.startNode('other', { GP_FETCHPRICEINTERVAL: '60' }), {
      code: 'other-interval',
      message: / \d+ s, .* 60 s\. Set GP_FETCHPRICEINTERVAL to \d+,/,
    })
  })

  it('is told how to run alone if its quorum is three, and then commits with the same data directory', async (t) => {
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}` })
    const defaults = { GP_MINIMUMSIGNERCOUNT: '3', GP_BOOTSTRAPADDR: '' }
    const firstRun = await network.startNode('node1', defaults)
    const advisedSettings = [
      ...firstRun
        .readiness()
        .join(' ')
        .matchAll(/(?<name>GP_\w+)=(?<value>\w+)/g),
    ]
    const env = Object.fromEntries(advisedSettings.map(({ groups = {} }) => [groups['name'], groups['value']]))
    assert.deepEqual(Object.keys(env), ['GP_MINIMUMSIGNERCOUNT', 'GP_SIGNERS'])
    await firstRun.stop()

    const waiting = await network.startNode('waiting', { ...defaults, GP_BOOTSTRAPADDR: '/ip4/127.0.0.1/tcp/1' })
    assert.doesNotMatch(waiting.readiness().join(' '), /GP_MINIMUMSIGNERCOUNT/)
    // Its audit would report the next node's rows, which have only one signature.
    await waiting.stop()
    await network.waitForCommits([await network.startNode('node1', { ...defaults, ...env })], 1)
  })

  it('signs nothing without a price, logs the reason, and resumes when the source recovers', async (t) => {
    // Longer than the request timeout, so that a server that hangs is detected within a round.
    const { database, network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: '7' })
    const failures: Readonly<Record<string, { readonly responder: Responder; readonly reason: string }>> = {
      hang: { responder: responders.hang(), reason: ' 5 s' },
      nan: { responder: responders.usd('NaN'), reason: ' "NaN"' },
    }
    await Promise.all(
      Object.entries(failures).map(async ([name, { responder, reason }]) => {
        const coinbase = await network.addPriceServer()
        coinbase.always(responder)
        const node = await network.startNode(name, { GP_NETWORK: name, GP_PRICEURL: coinbase.url })
        // Not necessarily the first warning: on a busy machine a response may be too late.
        const warning = new RegExp(`^coinbase .*${reason}.* ETH-USD `)
        await network.until(() => node.line('warn', warning) ?? false, `${name} warns`)
        const hasMissedRound = (): boolean => node.counters.count('gp_rounds_missed_total', { pair: 'ETH-USD' }) >= 1
        await network.until(
          () => hasMissedRound() && coinbase.requests.length >= 2,
          `${name} retries, and a round is missed`,
        )
        assert.equal(countProposals(node), 0, name)
        coinbase.always(responders.ok())
        await network.waitForCommits([node], 1)
      }),
    )
    for (const row of await readTableRows(database.url)) {
      await prove(row)
      assert.equal(row.price, '3021.455000000000000000')
    }
  })

  it('passes the signing check during an outage of its source only if the request tolerates that', async (t) => {
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: '1', GP_HTTPADDR: '127.0.0.1:0' })
    const node = await network.startNode('node1')
    await network.waitForCommits([node], 1)
    network.coinbase.always(responders.status(500))
    await network.until(async () => !(await isSigning(node)), 'the node has noticed the outage')
    const response = await fetch(`${node.httpUrl}/readyz/signing`, { headers: { 'Tolerate-Source-Outage': 'true' } })
    assert.equal(await response.text(), 'ready\n')
  })

  it('is never ready with a wrong price URL or an unreachable database', async (t) => {
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}` })
    const mistakes = [
      { name: 'price-url', env: { GP_PRICEURL: 'http://127.0.0.1:1' }, cause: /^No price .* since / },
      { name: 'database', env: { GP_DATABASEURL: 'postgres://127.0.0.1:1/prices' }, cause: /^The database table / },
    ]
    for (const { name, env, cause } of mistakes) {
      const node = await network.startNode(name, { GP_NETWORK: name, ...env })
      await network.until(() => {
        assert.notDeepEqual(node.readiness(), [], name)
        return node.readiness().some((reason) => cause.test(reason))
      }, `${name} reports the cause`)
    }
  })

  it('signs nothing while its remote signer is unavailable', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { database, network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: '3', GP_SIGNERS: alice.address })
    const node = await network.startNode('node1', { GP_REMOTESIGNER: mock.url, GP_REMOTESIGNERADDRESS: alice.address })
    await network.waitForCommits([node], 1)
    mock.isAway = true
    const isReported = (): boolean => node.readiness().some((line) => line.startsWith('This node cannot sign'))
    await network.until(isReported, 'the node reports it')
    const lost = /^not proposed: 127\.0\.0\.1:\d+ cannot be reached/
    await network.until(() => node.line('info', lost) ?? false, 'a round is lost')
    mock.isAway = false
    await network.until(() => node.line('info', /^signing has resumed/) ?? false, 'it signs again')
    await network.waitForCommits([node], node.committed() + 1)
    for (const row of await readTableRows(database.url)) assert.deepEqual(await prove(row), [alice.address])
  })

  it('does not sign in rounds in which its key may have been used elsewhere', async (t) => {
    const intervalMs = 4_000
    const otherClocksAheadMs = 10_000
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: `${intervalMs / 1_000}` })
    const startedAtMs = Date.now()
    const node = await network.startNode('node1', { GP_PRIVATEKEY: toHex(alice.privateKey.reveal()) })
    assert.ok(node.line('warn', /^GP_DATADIR contains no complete signing history /))
    await network.until(() => countProposals(node) > 0, 'it proposes')
    const { facts } = node.logger.lines.find(({ message }) => message.startsWith('proposed ')) ?? assert.fail()
    assert.ok(Number(facts['round']) * intervalMs >= startedAtMs + otherClocksAheadMs)
  })

  it('is unhealthy after a restart without GP_DATABASEURL, until the operator confirms the change', async (t) => {
    const dataDir = await temporaryDirectory(t)
    const recordFile = join(dataDir, 'external-database')
    const { network } = await openAlone(t, { GP_HTTPADDR: '127.0.0.1:0' })
    const firstRun = await network.startNode('node1', { GP_DATADIR: dataDir })
    await network.until(() => existsSync(recordFile), 'the database is recorded')
    await firstRun.stop()

    const node = await network.startNode('node1', { GP_DATADIR: dataDir, GP_DATABASEURL: '' })
    assert.deepEqual(await getHealthCodes(node), ['database-changed'])
    await rm(recordFile)
    assert.deepEqual(await getHealthCodes(node), [])
  })

  it('passes the signing check in the same round after a restart, unless it has lost its signing history', async (t) => {
    const env = { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_HTTPADDR: '127.0.0.1:0' }
    const { network } = await openAlone(t, env)
    const dataDir = await temporaryDirectory(t)
    const start = () => network.startNode('node1', { GP_DATADIR: dataDir })
    for (const run of ['first', 'second']) {
      const node = await start()
      await network.until(() => isSigning(node), `the node signs in its ${run} run`)
      await node.stop()
    }

    await rm(join(dataDir, 'node.sqlite'))
    const node = await start()
    await network.until(() => node.readiness().length === 0, 'the node is ready')
    assert.equal(await isSigning(node), false)
  })

  it('signs nothing while its disk is full, and does not start with a new data directory there', async (t) => {
    const disk = await openSmallDisk(t)
    if (disk === undefined) return
    const { directory } = disk
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: '1' })
    const dataDir = join(directory, 'node1')
    const node = await network.startNode('node1', { GP_DATADIR: dataDir })
    network.expectErrors(node)
    const countLogged = (level: 'info' | 'error', beginning: string): number =>
      node.logger.at(level).filter((line) => line.startsWith(beginning)).length
    await network.waitForCommits([node], 1)
    assert.deepEqual(node.readiness(), [])

    disk.fill()
    const full = `the disk at ${directory} is full: free some space on it, because it contains GP_DATADIR (${dataDir})`
    await network.until(() => node.readiness().includes(toSentence(full)), 'the node is not ready')
    const skipped = 'not proposed: failed to write to GP_DATADIR'
    await network.until(() => countLogged('info', skipped) >= 2, 'two rounds are skipped')
    assert.equal(countLogged('error', 'cannot sign: '), 1)
    await network.until(() => countLogged('error', `this node is not ready: ${full}`) === 1, 'the problem is logged')
    await assert.rejects(network.startNode('node2', { GP_DATADIR: join(directory, 'new') }), {
      name: 'NodeDiskError',
      code: 'full',
    })

    const before = node.committed()
    disk.free()
    await network.until(() => node.readiness().length === 0, 'the node is ready again')
    await network.waitForCommits([node], before + 1)
    assert.equal(countLogged('info', 'signing has resumed: '), 1)
  })

  it('is unhealthy after it has been removed from the signers, unlike an observer', async (t) => {
    const { network } = await openAlone(t, { GP_HTTPADDR: '127.0.0.1:0' })
    const signer = await network.startNode('node1')
    await network.until(() => countProposals(signer) > 0, 'it proposes')
    await signer.stop()

    const otherSigners = { GP_SIGNERS: alice.address }
    assert.deepEqual(await getHealthCodes(await network.startNode('node1', otherSigners)), ['removed'])
    // The observer gets a network of its own, because it would report the row of the unlisted signer.
    const observer = await network.startNode('observer', { ...otherSigners, GP_NETWORK: 'another' })
    assert.deepEqual(await getHealthCodes(observer), [])
  })

  it('logs a wrong database password immediately, and retries', async (t) => {
    const { database, network } = await openAlone(t, {})
    const url = new URL(database.url)
    url.password = 'not-the-password'
    const node = await network.startNode('node1', { GP_DATABASEURL: url.href })
    const expected = /Cannot log in to Postgres at .+: .+\. Check the user and password in GP_DATABASEURL/
    await network.until(() => node.line('warn', expected) ?? false, 'the node logs the reason')
    const countRetries = (): number => node.counters.count('gp_table_failures_total', { code: 'wrong-password' })
    await network.until(() => countRetries() >= 2, 'the node retries')
    assert.ok(!node.logger.lines.some(({ message }) => message.includes('not-the-password')))
  })
})
