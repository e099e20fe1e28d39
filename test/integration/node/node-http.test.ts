import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { sendRequest } from '../../helpers/api/test-api.ts'
import { Contract } from '../../helpers/api/api-contract.ts'
import { requestWithRetry } from '../../helpers/api/request-with-retry.ts'
import { responders } from '../../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../../helpers/defer.ts'
import { ROOT } from '../../helpers/documents.ts'
import { openStream } from '../../helpers/api/event-reader.ts'
import { countValidatedMessages } from '../../helpers/p2p/hostile-network.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { runCli, runProcess } from '../../helpers/cli/run-cli.ts'
import { prove, readTableRows } from '../../helpers/protocol/row-proof.ts'
import { type ObservedNode, NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const ANY_PORT = { GP_HTTPADDR: '127.0.0.1:0' }
/** Prevents requests to the public price source if a node starts unexpectedly. */
const NO_PRICE_SOURCE = { GP_PRICEURL: 'http://127.0.0.1:1' }

interface Shown {
  readonly statements: readonly { readonly id: string; readonly proposer: string; readonly phase: string }[]
  readonly id: string
  readonly prices: readonly { readonly id: string; readonly round: number }[]
  readonly nodes: readonly { readonly signer: string; readonly state: string }[]
  readonly role: string
  readonly peers: readonly { readonly peerId: string; readonly signer: string | null; readonly bootstrap: boolean }[]
  readonly phase: string
  readonly sentences: readonly string[]
  readonly missing: readonly { readonly signer: string; readonly reason: string; readonly sentence: string }[]
}

/** Requests to a node, whose responses are checked against its OpenAPI document. */
async function openNode(node: ObservedNode) {
  const url = node.httpUrl ?? assert.fail(`${node.name} has no HTTP server`)
  const contract = new Contract((await sendRequest(url, '/openapi.json')).json())
  const get = async (target: string, path = target): Promise<Shown> => {
    const response = await requestWithRetry(url, target)
    contract.check(path, response)
    assert.equal(response.status, 200, response.body)
    return response.json() as Shown
  }
  return { url, contract, get, text: async (target: string) => (await requestWithRetry(url, target)).body }
}

function isWaitingForPrice(node: ObservedNode): boolean {
  return node.line('warn', /No price for ETH-USD/) !== undefined
}

describe('the HTTP API of a running node', { timeout: 480_000 }, () => {
  it('returns prices, signatures, refusals, peers and nodes, and streams them as events', async (t) => {
    const database = await createTestDatabase(t)
    const env = { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_QUIETPERIOD: '1' }
    const nodes = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 4, env })
    const otherPriceServer = await nodes.addPriceServer()
    otherPriceServer.setPrice('ETH-USD', '3172.52775')
    // The sources have no price until all nodes are waiting for one. Otherwise the last node to start could be left out as late.
    const sources = [nodes.coinbase, otherPriceServer]
    for (const source of sources) source.always(responders.without('USD'))
    const bootstrap = await nodes.startBootstrap(ANY_PORT)
    const watched = await nodes.startNode('node1', ANY_PORT)
    const { url, contract, get, text } = await openNode(watched)
    const stream = await openStream(t, { url })
    const [others, deviating] = [
      await nodes.startNodes('node2', 'node3'),
      await nodes.startNode('node4', { GP_PRICEURL: otherPriceServer.url }),
    ]
    await nodes.until(() => [watched, ...others, deviating].every(isWaitingForPrice), 'all nodes wait for a price')
    for (const source of sources) source.always(responders.ok())
    await nodes.waitForCommits([watched, ...others], 3)

    for (const row of await readTableRows(database.url)) {
      const signers = await prove(row)
      assert.equal(row.signerCount, signers.length)
      assert.ok(signers.length >= 3 && signers.every((signer) => nodes.isSigner(signer)), signers.join())
      assert.ok(row.createdAtMs - row.lastSignedAtMs >= 1_000, 'it is written a quiet period after the last signature')
    }
    const { prices } = await get('/v1/prices')
    assert.equal(prices.length, 3)
    const [{ id: committed } = assert.fail('no price')] = prices
    const done = await get(`/v1/statements/${committed}/why`, '/v1/statements/{id}/why')
    assert.equal(done.phase, 'committed')

    const isReceived = async (): Promise<boolean> => (await get('/v1/network')).nodes.length === 4
    await nodes.until(isReceived, 'all four nodes are listed')
    const known = [nodes.getSigner('node2'), nodes.getSigner('node3'), nodes.getSigner('node4')].toSorted()
    const areConnected = async (): Promise<boolean> => {
      const { peers } = await get('/v1/peers')
      return isDeepStrictEqual(peers.flatMap(({ signer }) => signer ?? []).toSorted(), known)
    }
    await nodes.until(areConnected, 'all others are listed as peers')

    const deviatingSigner = nodes.getSigner('node4')
    const isRefused = async (): Promise<Shown | false> => {
      const { statements } = await get('/v1/statements')
      const id = statements.find(({ proposer }) => proposer === deviatingSigner)?.id
      if (id === undefined) return false
      const explanation = await get(`/v1/statements/${id}/why`, '/v1/statements/{id}/why')
      return explanation.missing.filter(({ reason }) => reason === 'deviation').length === 3 && explanation
    }
    const explanation = await nodes.until(isRefused, 'three nodes refuse the statement of node4')
    assert.equal(explanation.phase, 'collecting')
    assert.match(explanation.sentences.join('\n'), /1 signer has signed, .* 3: 0x/)
    assert.match(explanation.missing[0]?.sentence ?? '', /^0x\w{40} refused: it observed 3021\.455 \(deviation 5%\)\.$/)

    const directory = await temporaryDirectory(t)
    const statement = explanation.id
    const why = await runCli(['why', statement, '--url', url], { directory })
    assert.match(why.stdout, new RegExp(`^${statement}: collecting\n`))
    assert.match(why.stdout, /\n {2}Missing:\n {4}0x\w{40} refused: it observed 3021\.455 \(deviation 5%\)\.\n/)
    assert.match(why.stdout, /: 2 more signatures, .* expire/)
    const round = String(prices[0]?.round)
    const roundAsText = await runCli(['why', round, '--url', url], { directory })
    assert.match(
      roundAsText.stdout,
      /^statement .*\n(?:0x.*\n){4}\nRound \d+ .*\n(?:This node was .*\n)?4 statements .* 3 committed/,
    )
    assert.match(roundAsText.stdout, / 3 prices .*\n\n0x/)
    const status = await runCli(['status', '--url', url], { directory })
    assert.match(status.stdout, /^test-network, as the signer 0x\w{4}…\w{4} sees it at http:/)
    assert.match(status.stdout, /\n● Ready: 4 of 4 signers online; newest price \d+ s old, /)
    assert.equal(status.stdout.match(/ ● online /g)?.length, 4)
    const kinds = ['round', 'price', 'statement', 'signature', 'refusal', 'node', 'peer', 'health']
    await stream.until(() => kinds.every((kind) => stream.events.some(({ event }) => event === kind)))
    for (const { event, data } of stream.events) contract.checkEvent(event, data)
    const [proved, written] = ['signature', 'price'].map((kind) =>
      stream.events.findIndex(({ event, data }) => {
        const { id, provisional } = JSON.parse(data) as { readonly id: string; readonly provisional?: boolean }
        return event === kind && id === committed && (kind === 'price' || provisional === true)
      }),
    ) as [number, number]
    assert.ok(proved !== -1 && proved < written, 'the proof is sent before the row is written')

    const samples = [
      /^gp_ready 1$/m,
      /^gp_reachable_signers 4$/m,
      /^gp_minimum_signers 3$/m,
      /^gp_statements\{phase="committed"\} 3$/m,
      /^gp_mesh_peers\{topic="prices"\} 3$/m,
      /^gp_outbox_rows 0$/m,
      /^gp_table_available 1$/m,
      /^gp_commit_conflicts_total\{outcome="slot-taken"\} 0$/m,
      /^gp_last_price_timestamp_seconds\{pair="ETH-USD"\} \d/m,
      new RegExp(`^gp_late_signatures_total\\{signer="${deviatingSigner}"\\} 0$`, 'm'),
      /^gp_quorum_seconds_count\{pair="ETH-USD"\} 3$/m,
      /^gp_feed_seconds_count\{base="ETH",outcome="answered"\} [1-9]/m,
      new RegExp(`^gp_signatures_total\\{signer="${nodes.getSigner('node2')}"\\} 3$`, 'm'),
      new RegExp(`^gp_signatures_missing_total\\{signer="${deviatingSigner}"\\} 3$`, 'm'),
      new RegExp(`^gp_refusals_received_total\\{signer="${nodes.getSigner('node2')}",reason="deviation"\\} 1$`, 'm'),
      /^gossipsub_topic_peer_count\{topicStr="[^"]+"\} [1-9]/m,
      /^libp2p_data_transfer_bytes_total\{protocol="global sent"\} [1-9]/m,
    ]
    for (const sample of samples) await nodes.until(async () => sample.test(await text('/metrics')), String(sample))

    const getRoundPrices = (): readonly string[] =>
      stream.events.flatMap(({ event, data }) =>
        event === 'round' && data.includes(`"round":${round},`) ? (JSON.parse(data) as Shown).id : [],
      )
    const priceOfRound = getRoundPrices().at(-1)
    await database.query('INSERT INTO equivocations SELECT * FROM prices WHERE id = $1', [priceOfRound])
    await stream.until(() => getRoundPrices().at(-1) !== priceOfRound)

    const ofNode = await get('/v1/peers')
    const bootstraps = ofNode.peers.filter((peer) => peer.bootstrap).map(({ peerId }) => peerId)
    assert.deepEqual(bootstraps, [bootstrap.peerId], 'nodes recognise it as a bootstrap node')
    assert.equal(
      countValidatedMessages(bootstrap),
      countValidatedMessages(bootstrap, { topic: 'status' }),
      'the bootstrap node receives no prices',
    )
    await deviating.stop()
    await stream.until(() => stream.events.some(({ event, data }) => event === 'peer' && data.includes('"up":false')))
    const bootstrapApi = await openNode(bootstrap)
    await nodes.until(
      async () => (await bootstrapApi.get('/v1/peers')).peers.length === 3,
      'the bootstrap node has three peers',
    )
    const shown = await bootstrapApi.get('/v1/network')
    assert.deepEqual([shown.role, shown.nodes.length], ['bootstrap', 4])
    assert.match(await bootstrapApi.text('/metrics'), /^gp_peers 3$/m)
  })
})

describe('the HTTP address of a node', { timeout: 300_000 }, () => {
  it('is checked before anything is created: the node does not start if the port is in use', async (t) => {
    const occupied = createServer().listen(0, '127.0.0.1')
    await once(occupied, 'listening')
    defer(t, () => occupied.close())
    const { port } = occupied.address() as AddressInfo
    const directory = await temporaryDirectory(t)
    const dataDir = join(directory, 'data')
    for (const bootstrap of ['true', 'false']) {
      const own = { GP_HTTPADDR: `127.0.0.1:${port}`, GP_DATADIR: dataDir, GP_BOOTSTRAP: bootstrap }
      // Under npm a node watches the npm process, which must not keep a failed start from exiting.
      const env = { ...own, ...NO_PRICE_SOURCE, npm_lifecycle_event: 'start' }
      const { exitCode, stdout, stderr } = await runProcess(['node'], { directory, env })
      assert.equal(exitCode, 1, stdout)
      assert.match(stderr, new RegExp(`^gossip-price: 127\\.0\\.0\\.1:${port} is in use: .*GP_HTTPADDR`))
      await assert.rejects(readdir(dataDir), { code: 'ENOENT' })
    }
  })

  it("also makes a cluster's child process exit with code 1 if the port is in use", async (t) => {
    const occupied = createServer().listen(0, '127.0.0.1')
    await once(occupied, 'listening')
    defer(t, () => occupied.close())
    const { port } = occupied.address() as AddressInfo
    const directory = await temporaryDirectory(t)
    const child = fork(join(ROOT, 'dist/main.js'), ['node'], {
      execArgv: [],
      cwd: directory,
      env: { PATH: process.env['PATH'], HOME: directory, GP_HTTPADDR: `127.0.0.1:${port}`, ...NO_PRICE_SOURCE },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    defer(t, () => child.kill('SIGKILL'))
    const [exitCode] = (await once(child, 'exit')) as [number | null]
    assert.equal(exitCode, 1)
  })
})
