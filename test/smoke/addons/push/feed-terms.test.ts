import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { type TermsOptions, chooseFeedTerms } from '../../../../src/addons/push/feed-terms.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { serveFiles } from '../../../helpers/db/verify/sample-archive.ts'
import { INTERVAL_MS, testSigner, testSigners } from '../../../helpers/protocol/statements.ts'

const SIGNERS = testSigners(7).map(({ address }) => address)
const CONSTANTS = {
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: INTERVAL_MS,
  quietPeriodMs: 30_000,
  minimumSigners: 5,
  maximumSigners: 7,
}

async function startNode(t: TestContext, constants: object = {}, fields: object = {}): Promise<string> {
  const response = { network: 'test-network', constants: { ...CONSTANTS, ...constants }, signers: SIGNERS, ...fields }
  return (await serveFiles(t, new Map([['v1/network', JSON.stringify(response)]]))).url
}

function choose(nodes: readonly string[], options: Partial<TermsOptions> = {}) {
  const defaults = { nodes, signers: parseReportedSigners(SIGNERS), key: testSigner(10), heartbeatMs: 3_600_000 }
  return chooseFeedTerms({ ...defaults, print: () => undefined, ...options } as TermsOptions)
}

describe('the terms of a feed with --signers', () => {
  it('are refused, with the names of the nodes, if one node would lead to another feed', async (t) => {
    const honest = await startNode(t)
    const changes = [
      [{ minimumSigners: 4 }],
      [{ minimumSigners: 6 }],
      [{ quietPeriodMs: 86_400_000 }],
      [{ intervalMs: 60_000 }],
      [{ source: 'kraken' }],
      [{ pairs: ['BTC-USD'] }],
      [{ pairs: null }],
      [{}, { network: 'another' }],
      [{}, { version: { id: '0x01' } }],
    ]
    for (const [constants, fields] of changes) {
      const liar = await startNode(t, constants, fields)
      for (const nodes of [
        [liar, honest],
        [honest, liar],
      ]) {
        await assert.rejects(choose(nodes), (error: Error & { code: string }) => {
          return error.code === 'nodes-disagree' && nodes.every((node) => error.message.includes(node))
        })
      }
    }
  })

  it('use --threshold instead of the quorum that a lone node reports, and warn about the difference', async (t) => {
    const liar = await startNode(t, { minimumSigners: 4 })
    const lines: string[] = []
    const terms = await choose([liar], { threshold: 5, print: (line) => lines.push(line) })
    assert.equal(terms.minimum, 5)
    assert.ok(lines.some((line) => line.includes(new URL(liar).origin)))
    await assert.rejects(choose([liar], { threshold: 8 }), /--threshold/)
  })

  it('need --threshold if the reported quorum is unsafe for that many signers', async (t) => {
    for (const [size, safeQuorum] of [
      [2, 2],
      [3, 3],
      [4, 3],
      [5, 4],
    ] as const) {
      const signers = parseReportedSigners(SIGNERS.slice(0, size))
      const unsafe = await startNode(t, { minimumSigners: safeQuorum - 1 })
      await assert.rejects(choose([unsafe], { signers }), /--threshold is required/)
      assert.equal((await choose([unsafe], { signers, threshold: safeQuorum })).minimum, safeQuorum)
      assert.equal(
        (await choose([await startNode(t, { minimumSigners: safeQuorum })], { signers })).minimum,
        safeQuorum,
      )
    }
    await assert.rejects(choose([await startNode(t, { minimumSigners: null })]), /--threshold is required/)
  })

  it('accept an unsafe quorum from the user, and ignore former signers', async (t) => {
    const node = await startNode(t, { minimumSigners: 3 })
    const five = parseReportedSigners(SIGNERS.slice(0, 5))
    assert.equal((await choose([node], { signers: five, threshold: 3 })).minimum, 3)
    const signers = parseReportedSigners([...SIGNERS.slice(0, 4), `${SIGNERS[4]}@-100`])
    assert.equal((await choose([node], { signers })).minimum, 3)
  })

  it('ignore differences that do not affect the feed', async (t) => {
    const constants = { pairs: ['BTC-USD', 'ETH-USD'], source: 'kraken', quietPeriodMs: 10_000, maximumSigners: 6 }
    const nodes = [await startNode(t), await startNode(t, constants)]
    const terms = await choose(nodes, { pair: 'ETH-USD', source: 'coinbase', submissionWindowMs: 700_000 })
    assert.deepEqual([terms.minimum, terms.maxAgeMs, terms.source], [5, 700_000, 'coinbase'])
  })

  it('come with a warning for each node that reports no settings', async (t) => {
    const { url: failing } = await serveFiles(t, new Map())
    const nodes = [failing, await startNode(t, {}, { constants: null }), await startNode(t)]
    const lines: string[] = []
    const terms = await choose(nodes, { print: (line) => lines.push(line) })
    assert.equal(terms.minimum, 5)
    for (const node of nodes.slice(0, 2)) assert.ok(lines.some((line) => line.includes(new URL(node).origin)))
  })
})
