import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import type { CommittedRow } from '../../../src/db/read/price-reader.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { startPathProxy } from '../../helpers/api/path-proxy.ts'
import type { TestApi } from '../../helpers/api/test-api.ts'
import {
  OPTIONS,
  createProposal,
  getClosedServerUrl,
  startFaultyNode,
  startNodeWithRows,
} from '../../helpers/client/price-nodes.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  round,
  statement,
} from '../../helpers/protocol/statements.ts'
import {
  type Program,
  type RunningProgram,
  createVerifiedReader,
  replaceValues,
  startProgram,
} from '../../helpers/reader-programs.ts'
import { TIMEOUT_MS, until } from '../../helpers/until.ts'

/** The tests number rounds from this one. */
const START = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const PROPOSERS = [alice, bob, carol]

/** The proposals of each round. */
type Rounds = Readonly<Record<number, readonly string[]>>

const COMPLETE: Rounds = { 1: ['10', '11', '12'], 2: ['20', '21', '22'], 3: ['30', '31', '32'] }

function createRows(rounds: Rounds): CommittedRow[] {
  const oldestFirst = Object.entries(rounds).flatMap(([number, prices]) => {
    const atMs = (START + Number(number)) * INTERVAL_MS
    return prices.map((text, index) => createProposal(text, { atMs, proposer: PROPOSERS[index] ?? assert.fail() }))
  })
  return oldestFirst.toReversed()
}

/** A row of a network whose rounds last a day, observed `delayMs` after its round began. */
function createDailyRow(number: number, delayMs: number): CommittedRow {
  const observedAt = number * DAY_MS + delayMs
  const attestation = attest(statement({ round: round(number), observedAt }), ...PROPOSERS)
  return { ...createProposal('1', { atMs: observedAt }), attestation }
}

function setRounds({ table }: TestApi, rounds: Rounds, firstOpenRound: number): void {
  table.rows = createRows(rounds)
  table.getFirstOpenRound = async () => round(START + firstOpenRound)
}

async function startNode(t: TestContext, rounds: Rounds, firstOpenRound = 4): Promise<TestApi> {
  const node = await startNodeWithRows(t)
  setRounds(node, rounds, firstOpenRound)
  return node
}

function createReader(nodes: readonly (TestApi | string)[]): Program {
  const urls = nodes.map((node) => (typeof node === 'string' ? node : node.server.url))
  return createVerifiedReader({ ...OPTIONS, nodes: urls }, { afterRound: START, pollSeconds: 0.2, roundsPerRead: 2 })
}

/** Waits until the reader can't get any further, and returns its prices. */
async function waitUntilStalled(reader: RunningProgram): Promise<string[]> {
  await until(() => reader.isReporting(/^overdue: /), 'the reader has stalled')
  return reader.getPrices().map(({ price }) => price)
}

async function read(t: TestContext, ...nodes: readonly (TestApi | string)[]) {
  const reader = await startProgram(t, createReader(nodes))
  return { reader, prices: await waitUntilStalled(reader) }
}

describe('examples/verified-prices.js', { concurrency: 2 }, () => {
  it('handles only final rounds, skips empty ones, and resumes after a restart', async (t) => {
    const rounds = { ...COMPLETE, 8: ['80'], 9: ['90'] }
    const node = await startNode(t, rounds, 3)
    const { reader: first, prices } = await read(t, node)
    await first.stop()
    assert.deepEqual(prices, ['11', '21'])
    assert.equal(await readFile(join(first.directory, 'ETH-USD.round'), 'utf8'), `${START + 2}`)

    setRounds(node, rounds, 9)
    const second = await startProgram(t, createReader([node]), { directory: first.directory })
    assert.deepEqual(await waitUntilStalled(second), ['31', '80'])
  })

  it('reads the final rounds of a network that stopped long ago', async (t) => {
    const options = { ...OPTIONS, nodes: [(await startNode(t, COMPLETE)).server.url], maxAgeMs: 1_000 }
    const reader = await startProgram(t, createVerifiedReader(options, { afterRound: START, pollSeconds: 1 }))
    assert.deepEqual(await waitUntilStalled(reader), ['11', '21', '31'])
  })

  it("doesn't skip a round of a whole day, whose length a signed price doesn't determine exactly", async (t) => {
    const firstRound = getRoundAt(OBSERVED_AT, DAY_MS)
    const node = await startNodeWithRows(
      t,
      createDailyRow(firstRound + 1, DAY_MS / 2),
      createDailyRow(firstRound, 1_000),
    )
    node.table.getFirstOpenRound = async () => round(firstRound + 2)

    const options = { ...OPTIONS, nodes: [node.server.url], intervalMs: DAY_MS }
    const reader = await startProgram(t, createVerifiedReader(options, { afterRound: firstRound - 1, pollSeconds: 1 }))
    assert.equal((await waitUntilStalled(reader)).length, 2, reader.lines.join('\n'))
  })

  it('reads each node only up to its own cursor, and waits for a majority', async (t) => {
    const withHole = { ...COMPLETE, 2: ['20'] }
    const [filling, behind] = [await startNode(t, withHole, 2), await startNode(t, withHole, 2)]
    const { reader, prices } = await read(t, await startNode(t, COMPLETE), filling, behind)
    assert.deepEqual(prices, ['11'])

    setRounds(filling, COMPLETE, 4)
    await until(() => reader.getPrices().length === 3, 'the reader has continued')
    assert.deepEqual(await waitUntilStalled(reader), ['11', '21', '31'])
  })

  it('outvotes and reports a node that leaves out a round or a proposal', async (t) => {
    const dishonest = await startNode(t, { 1: ['10'], 3: ['30', '31', '32'] }, 1_000)
    const { reader, prices } = await read(t, dishonest, await startNode(t, COMPLETE), await startNode(t, COMPLETE))
    assert.deepEqual(prices, ['11', '21', '31'])
    assert.equal(reader.lines.filter((line) => line.startsWith('nodes disagree')).length, 2)
  })

  it("doesn't skip a round that one node still has, even if the others have deleted it", async (t) => {
    const pruned = { 3: ['30', '31', '32'] }
    const nodes = [await startNode(t, pruned), await startNode(t, pruned), await startNode(t, COMPLETE)]
    const { reader, prices } = await read(t, ...nodes)
    assert.deepEqual(prices, [])
    assert.ok(reader.isReporting(/^nodes disagree/))
  })

  it('counts a read as failed if the client reports any problem', async (t) => {
    const node = await startNode(t, COMPLETE)
    const corrupting = await startFaultyNode(t, node, (json) => json.replace('{"days":[]', '{"days":[{}]'))
    const { reader, prices } = await read(t, corrupting.url)
    assert.deepEqual(prices, [])
    assert.ok(reader.isReporting(/^cannot read /))
  })

  it('needs a majority of the listed nodes, and counts a node that is listed twice once', async (t) => {
    const { url } = (await startNode(t, COMPLETE)).server
    const { reader, prices } = await read(t, url, `${url}/`, await getClosedServerUrl())
    assert.deepEqual(prices, [])
    assert.ok(reader.isReporting(/^cannot read .*ECONNREFUSED/))
  })

  it('gives up on a node that never responds', async (t) => {
    const { url } = (await startNode(t, COMPLETE)).server
    const program = createReader([await startPathProxy(t, { url, path: '/', host: 'localhost', handle() {} })])
    const code = replaceValues(program.code, { [`TIMEOUT_MS = ${TIMEOUT_MS}`]: 'TIMEOUT_MS = 50' })
    const reader = await startProgram(t, { ...program, code })
    assert.deepEqual(await waitUntilStalled(reader), [])
    assert.ok(reader.isReporting(/^cannot read /))
  })

  it('says what to write into an empty position file', async (t) => {
    const program = createReader([await getClosedServerUrl()])
    const reader = await startProgram(t, { ...program, files: { ...program.files, 'ETH-USD.round': '' } })
    await until(() => reader.isReporting(/^Error: .*ETH-USD\.round/), 'the reader has failed')
  })
})
