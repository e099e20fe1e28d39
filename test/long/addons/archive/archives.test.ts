import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { toProvedPriceJson } from '../../../../src/api/formats/price-json.ts'
import type { NodeProblem } from '../../../../src/client/client.d.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { DAY_INDEX_PATH, VERSIONS_PATH } from '../../../../src/protocol/days/day-files.ts'
import { prices } from '../../../../src/client/index.ts'
import { writeFiles } from '../../../helpers/db/verify/archive-files.ts'
import { getPythonSkipReason, runPython } from '../../../helpers/client/python.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { serveFiles } from '../../../helpers/db/verify/sample-archive.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'
import {
  alice,
  attest,
  bob,
  carol,
  dave,
  INTERVAL_MS,
  statement,
  type TestSigner,
} from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import {
  FIRST,
  PAIRS,
  PIN,
  TODAY,
  changing,
  createSampleArchive,
  files,
  findInvalidPaths,
  verify,
  withIndex,
  without,
} from '../../../helpers/addons/archive/sample-files.ts'

describe('gossip-price publish', () => {
  it('writes the days that are proven after most signers have changed', async (t) => {
    const directory = await temporaryDirectory(t)
    const change = FIRST + 10
    const signers = (day: number): readonly TestSigner[] => (day < change ? [alice, bob, carol] : [dave])
    const changed = createSampleArchive(12, { unsigned: [], signers })
    const { url } = await serveFiles(t, changed)
    const firstRound = (change * DAY_MS) / INTERVAL_MS + 1
    const former = [alice, bob, carol].map(({ address }) => `${address}@0-${firstRound - 1}`)
    const trusted = ['--signers', [...former, `${dave.address}@${firstRound}-`].join(','), '--threshold', '1']
    const published = await runCli(['publish', 'prices', '--url', url, ...trusted], { directory })
    assert.deepEqual([published.exitCode, published.stderr], [0, ''])
    assert.match(published.stdout, /former members have signed/)
    for (const [path, text] of changed) assert.equal(await readFile(join(directory, 'prices', path), 'utf8'), text)
    const { exitCode, stdout } = await runCli(['verify', 'prices', ...trusted], { directory })
    assert.equal(exitCode, 0, stdout)
    assert.match(stdout, /former members have signed/)
  })
})

describe('gossip-price verify DIRECTORY', () => {
  it('reports exactly the files in which one bit was changed', async (t) => {
    const directory = await temporaryDirectory(t)
    const random = seededRandom(1)
    const days = [...files.keys()].filter((path) => path.includes('ETH-USD'))
    const changes = [...Array.from({ length: 5 }, () => days), ...Array.from({ length: 10 }, () => [DAY_INDEX_PATH])]
    for (const changed of [...changes, ...Array.from({ length: 10 }, () => [VERSIONS_PATH])]) {
      const corrupt = new Map<string, string | Buffer>(files)
      const positions = changed.map((path) => {
        const bytes = Buffer.from(files.get(path) ?? '')
        const position = random.below(bytes.length)
        bytes[position] = (bytes[position] ?? 0) ^ (1 << random.below(8))
        corrupt.set(path, bytes)
        return position
      })
      await writeFiles(directory, corrupt)
      const result = await runCli(['verify', directory, ...PIN], { directory })
      assert.equal(result.exitCode, 1, `${changed.join()} at ${positions.join()}`)
      assert.deepEqual(findInvalidPaths(result, directory), changed.toSorted(), `at ${positions.join()}`)
    }
  })
})

describe('a day in an archive', () => {
  it('is valid without a pair that never had a price, which older indexes omit', async (t) => {
    const unpriced = createSampleArchive(12, { pairs: PAIRS, unpriced: ['ETH-EUR'] })
    const earlier = without(
      withIndex(unpriced, (text) => text.replace('"ETH-EUR",', '')),
      'v1/days/ETH-EUR',
    )
    assert.deepEqual(
      [await verify(t, unpriced), await verify(t, earlier)],
      [
        [0, []],
        [0, []],
      ],
    )
  })
})

describe('an archive on a web server', () => {
  const skip = getPythonSkipReason('eth_account')

  it('gives all clients the same prices for a pair that did not always exist', { skip }, async (t) => {
    const { url } = await serveFiles(t, changing)
    const hidden = new Map(changing)
    hidden.delete([...changing.keys()].find((path) => path.startsWith('v1/days/ETH-EUR/')) ?? '')
    const incomplete = withIndex(changing, (text) =>
      text.replace(new RegExp(`"${FIRST}":"0x\\w+",`), ''),
    ) as typeof changing
    const falsified = await Promise.all(
      [hidden, incomplete].map(async (nodeFiles) => (await serveFiles(t, nodeFiles)).url),
    )
    const [start, end] = [FIRST - 30, TODAY].map((day) => new Date(day * DAY_MS).toISOString()) as [string, string]
    const program = `
import json, sys
from gossip_price import PriceError, prices
start, end, url, pin, *others = sys.argv[1:]
told = []
found = prices("ETH-EUR", start, end, nodes=[url], pin=pin, on_problem=told.append)
codes = []
for other in others:
    try:
        prices("ETH-EUR", start, end, nodes=[other], pin=pin)
    except PriceError as error:
        codes.append(error.code)
ids = list(found["id"]) if hasattr(found, "columns") else [price.id for price in found]
print(json.dumps({"found": ids, "told": [[problem.code, problem.message] for problem in told], "codes": codes}))
`
    const options = { nodes: [url], pin: TEST_CHAIN[0]?.id ?? '' }
    const reported: NodeProblem[] = []
    const found = await prices('ETH-EUR', start, end, { ...options, onProblem: (problem) => reported.push(problem) })
    assert.equal(found.length, (2 + 3.5) * 144)
    for (const node of falsified) {
      await assert.rejects(prices('ETH-EUR', start, end, { ...options, nodes: [node] }), { code: 'invalid' })
    }
    const output = await runPython(['-c', program, start, end, url, options.pin, ...falsified])
    assert.deepEqual(JSON.parse(output), {
      found: found.map(({ id }) => id),
      told: reported.map(({ code, message }) => [code, message.replace('.000Z', '+00:00')]),
      codes: ['invalid', 'invalid'],
    })
  })

  it('lets the Python client read a removed pair when the newest price is old, as a node does', { skip }, async (t) => {
    const removedAt = (FIRST + 1.5) * DAY_MS
    const hasPair = (pair: string, round: number): boolean => pair === 'ETH-USD' || round * INTERVAL_MS < removedAt
    const attestation = attest(statement({ pair: 'ETH-EUR', observedAt: removedAt - INTERVAL_MS }), alice, bob, carol)
    const row = toProvedPriceJson({ attestation, excluded: false, lastSignedAtMs: 0, createdAtMs: 0 })
    const newest = ['v1/prices', JSON.stringify({ prices: [row], next: null })] as const
    const nodes = [{ hasPair }, {}].map(
      (options) => new Map([...createSampleArchive(4, { unsigned: [], pairs: PAIRS, ...options }), newest]),
    )
    const urls = await Promise.all(nodes.map(async (nodeFiles) => (await serveFiles(t, nodeFiles)).url))
    const period = [FIRST, FIRST + 4].map((day) => new Date(day * DAY_MS).toISOString())
    const program = `
import sys
from gossip_price import PriceError, daily_prices, prices
start, end, pin, removed, behind = sys.argv[1:]
days = daily_prices("ETH-EUR", start, end, nodes=[removed], pin=pin, time_zone="UTC")
print(len(prices("ETH-EUR", start, end, nodes=[removed], pin=pin)))
print(*(days["missing"] if hasattr(days, "columns") else [day.missing for day in days]))
try:
    prices("ETH-EUR", start, end, nodes=[behind], pin=pin)
except PriceError as error:
    print(error.code)
`
    const output = await runPython(['-c', program, ...period, TEST_CHAIN[0]?.id ?? '', ...urls])
    assert.equal(output, '216\n0 72 144 144\ntoo-old\n')
  })
})
