import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Clock, systemClock } from '../../../src/lib/clock.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { prove, readTableRows } from '../../helpers/protocol/row-proof.ts'
import { type ObservedNode, NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { requestWithRetry } from '../../helpers/api/request-with-retry.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

/** The ids of the statements that a node proposed since it started. */
function getProposedIds({ logger }: ObservedNode): unknown[] {
  return logger.lines.filter(({ message }) => message.startsWith('proposed ')).map(({ facts }) => facts['id'])
}

/** The system clock with its wall time set back by `ms`. */
function createLateClock(ms: () => number): Clock {
  const now: Clock['now'] = () => {
    const { wallMs, monoMs } = systemClock.now()
    return { wallMs: wallMs - ms(), monoMs }
  }
  return { ...systemClock, now }
}

interface Shown {
  readonly nodes: readonly { readonly signer: string; readonly state: string; readonly connection: string | null }[]
}

describe('a signer', { timeout: 480_000 }, () => {
  it('that restarts within a round resends its earlier statement, and makes no new one', async (t) => {
    const database = await createTestDatabase(t)
    const network = await NodeNetwork.open(t, {
      databaseUrl: database.url,
      signers: 2,
      env: { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_MINIMUMSIGNERCOUNT: '2' },
    })
    // An observer receives the first statement but does not sign it, so there is no quorum yet.
    const observer = await network.startNode('observer')
    const env = { GP_BOOTSTRAPADDR: observer.address }
    assert.ok(observer.line('warn', /^observing only: 0x\w{40} is not a signer/))
    const before = await network.startNode('node1', env)
    const [id] = await network.until(
      () => getProposedIds(before).length === 1 && getProposedIds(before),
      'node1 proposes',
    )
    await before.stop()

    network.coinbase.setPrice('ETH-USD', '3024.5')
    const [again, other] = await Promise.all([network.startNode('node1', env), network.startNode('node2', env)])
    await network.waitForCommits([again, other, observer], 2)

    const rows = await readTableRows(database.url)
    for (const row of rows) assert.deepEqual((await prove(row)).toSorted(), network.signers.toSorted())
    const prices = new Map<string, string>(rows.map(({ proposer, price }) => [proposer, price]))
    assert.equal(prices.get(network.getSigner('node1')), '3021.455000000000000000')
    assert.equal(prices.get(network.getSigner('node2')), '3024.500000000000000000')
    assert.equal(rows.find(({ proposer }) => proposer === network.getSigner('node1'))?.id, id)
    // If a peer returns the statement before the node has restored it from its disk, the node logs that same statement again.
    const newIds = getProposedIds(again).filter((proposedId) => proposedId !== id)
    assert.deepEqual([newIds, getProposedIds(observer)], [[], []])
  })
})

// They wait for timers most of the time, so they run at the same time.
describe('a signer', { timeout: 480_000, concurrency: true }, () => {
  it('whose clock is wrong detects it from other signers, proposes nothing, and resumes after a correction', async (t) => {
    const database = await createTestDatabase(t)
    let offsetMs = 3_600_000
    const network = await NodeNetwork.open(t, {
      databaseUrl: database.url,
      signers: 3,
      env: { GP_FETCHPRICEINTERVAL: '3', GP_MINIMUMSIGNERCOUNT: '2' },
      clocks: new Map([['node3', createLateClock(() => offsetMs)]]),
    })
    const node1 = await network.startNode('node1')
    const env = { GP_BOOTSTRAPADDR: node1.address }
    const [node2, wrong] = await Promise.all([network.startNode('node2', env), network.startNode('node3', env)])
    const detected = /^the clock of this machine is 60 min.* behind the median of 2 signers: /
    await network.until(() => wrong.line('warn', detected) ?? false, 'the node detects the wrong clock')
    assert.match(wrong.readiness().join('\n'), /behind the median of 2 signers/)
    const before = getProposedIds(wrong).length
    const skipped = /^not proposed: the clock of this machine is /
    await network.until(() => wrong.line('info', skipped) ?? false, 'a round has begun on its clock')
    assert.equal(getProposedIds(wrong).length, before)
    assert.ok([node1, node2].every((node) => node.line('warn', /^the clock of this machine/) === undefined))

    offsetMs = 0
    const isIn = async (): Promise<boolean> =>
      (await readTableRows(database.url)).some(({ proposer }) => proposer === network.getSigner('node3'))
    await network.until(isIn, 'its statement is committed')
    await network.until(() => wrong.readiness().length === 0, 'the node is ready')
  })

  it("holds its proposal until the bootstrap node has started, and still gets the round's price", async (t) => {
    const { url: databaseUrl } = await createTestDatabase(t)
    const env = { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}` }
    const network = await NodeNetwork.open(t, { databaseUrl, signers: 3, env })
    const bootstrap = await network.startBootstrap()
    await bootstrap.stop()

    const node = await network.startNode('node1', { GP_HTTPADDR: '127.0.0.1:0' })
    const nodes = [node, ...(await network.startNodes('node2', 'node3'))]
    await network.until(() => nodes.every((signer) => signer.line('info', /is held/)), 'all hold their proposals')
    assert.deepEqual(nodes.flatMap(getProposedIds), [])

    await network.startBootstrap({ GP_CONNECTIONADDR: bootstrap.address.replace(/\/p2p\/.*/, '') })
    await network.waitForCommits(nodes, 1)
    const [row] = await readTableRows(databaseUrl)
    const explanation = await requestWithRetry(node.httpUrl ?? assert.fail(), `/v1/rounds/${row?.round}/why`)
    assert.match(explanation.body, /was held/)
  })

  it('that can only connect to the bootstrap node is reported as known but not connected', async (t) => {
    const { url: databaseUrl } = await createTestDatabase(t)
    const intervalMs = 3_000
    const network = await NodeNetwork.open(t, {
      databaseUrl,
      signers: 2,
      env: { GP_FETCHPRICEINTERVAL: `${intervalMs / 1_000}`, GP_MINIMUMSIGNERCOUNT: '2' },
    })
    const bootstrap = await network.startBootstrap()
    const env = { GP_ALLOWPEERS: bootstrap.peerId, GP_HTTPADDR: '127.0.0.1:0' }
    const [node] = await Promise.all([network.startNode('node1', env), network.startNode('node2', env)])
    const url = node.httpUrl ?? assert.fail('node1 has no HTTP server')
    const other = network.getSigner('node2')
    const cause = `this node cannot reach any other signer: ${other.slice(0, 10)} is known but not connected; GP_ALLOWPEERS on this node`
    const line = await network.until(
      () => node.line('warn', new RegExp(`^no quorum for .*: (?:at most )?1 of 2 signers; ${cause}`)) ?? false,
      'the log contains the cause',
    )
    assert.match(line, /: add 12D3\w+, and check/)

    const { nodes } = (await requestWithRetry(url, '/v1/network')).json() as Shown
    const shown = nodes.find(({ signer }) => signer === other)
    assert.deepEqual([shown?.state, shown?.connection], ['here', 'none'])
    const directory = await temporaryDirectory(t)
    const status = await runCli(['status', '--url', url], { directory })
    assert.match(status.stdout, /: known but not connected/)
    const why = await runCli(['why', String(Math.floor(Date.now() / intervalMs) - 1), '--url', url], { directory })
    assert.match(why.stdout, new RegExp(`${other} is known but not connected: `))
  })
})
