// How much work one node can cause. clients/python/tests/test_work_limits.py has the same cases.
import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceOptions } from '../../../src/client/client.d.ts'
import { latestPrice, prices, pricesWithProof } from '../../../src/client/index.ts'
import { refreshTrust } from '../../../src/client/pinned-trust.ts'
import { parseSettings } from '../../../src/client/settings.ts'
import { isObject } from '../../../src/lib/json.ts'
import { DAY_INDEX_PATH, type DayIndex, VERSIONS_PATH } from '../../../src/protocol/days/day-files.ts'
import { computeRecordId } from '../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import { MAX_MEMBERS, type SignedVersionJson } from '../../../src/protocol/members/version-json.ts'
import { verificationCurve } from '../../../src/protocol/recover-address.ts'
import type { ListedSignature } from '../../../src/protocol/statement.ts'
import { type CallVectors, type VectorNode, readCallVectors, respond } from '../../helpers/client/call-vectors.ts'
import { createProposal, toRow } from '../../helpers/client/vector-network.ts'
import { price } from '../../helpers/protocol/statements.ts'

type Row = Readonly<Record<string, unknown>> & { readonly proof: { readonly signatures: readonly ListedSignature[] } }

const vectors = readCallVectors()
const NEWEST_ROUND = 44
const realRow = vectors.rows['44 median'] as Row
const VERSIONS = 'versions after a replacement'
const versions = vectors.files[VERSIONS]?.[VERSIONS_PATH] as readonly [SignedVersionJson, SignedVersionJson]

/** Returns signatures that claim to be from the same signer, and that only a recovery shows to be invalid. */
function falsify({ signer, signature }: ListedSignature, count: number): readonly ListedSignature[] {
  return Array.from({ length: count }, (_, index) => ({
    signer,
    signature: `0x${signature.slice(2, -6)}${index.toString(16).padStart(4, '0')}1b`,
  }))
}

function withSignatures(row: Row, signatures: readonly ListedSignature[]): Row {
  return { ...row, proof: { ...row.proof, signatures } }
}

function inventRows(count: number): readonly Row[] {
  const signatures = realRow.proof.signatures.flatMap((signature) => falsify(signature, 20))
  return Array.from({ length: count }, (_, index) => {
    const invented = createProposal(NEWEST_ROUND, 1, { price: price(`${index + 1}`) })
    return withSignatures(toRow(invented) as Row, signatures)
  })
}

/** Returns the options for one node per argument. Each responds with the given JSON by path, and otherwise as `node`. */
function serve(t: TestContext, node: VectorNode, ...edits: readonly CallVectors['files'][string][]): PriceOptions {
  t.mock.timers.enable({ apis: ['Date'], now: Date.parse(vectors.now) })
  const nodes = edits.map((_, index) => `http://node${index}/`)
  return {
    ...vectors.options,
    nodes,
    async fetch(text) {
      const url = new URL(text)
      const edited = edits[nodes.indexOf(`${url.origin}/`)]?.[url.pathname.slice(1)]
      return edited === undefined ? respond(vectors, node, url) : Response.json(edited)
    },
  }
}

/** Returns a function that counts the distinct signatures that have been verified. */
function watchVerifications(t: TestContext): () => number {
  const { mock } = t.mock.method(verificationCurve, 'recover')
  return () => new Set(mock.calls.map((call) => call.arguments.join())).size
}

/** Aborts when the client reads a field of any object in a response. Returns the objects whose field it has read. */
function abortOnRead(t: TestContext, field: string, stop: AbortController): ReadonlySet<object> {
  const readObjects = new Set<object>()
  const handler: ProxyHandler<object> = {
    get(target, key) {
      if (key === field) {
        readObjects.add(target)
        stop.abort()
      }
      return Reflect.get(target, key)
    },
  }
  const { parse } = JSON
  t.mock.method(JSON, 'parse', (text: string) =>
    parse(text, (_, value: unknown) => (isObject(value) ? new Proxy(value, handler) : value)),
  )
  return readObjects
}

describe('the work that one node can cause', () => {
  it("is two signatures for an invented row, and the node's real row still counts", async (t) => {
    const rows = [...inventRows(4), realRow]
    const countVerifications = watchVerifications(t)
    const latest = await latestPrice('ETH-USD', serve(t, {}, { 'v1/prices': { prices: rows } }))
    assert.equal(latest.price, '560')
    assert.equal(countVerifications(), 4 * 2 + 3)
  })

  it('is two signatures per signer for a real row, so one damaged copy does no harm', async (t) => {
    const { signatures } = realRow.proof
    const damaged = signatures.flatMap((signature) => [...falsify(signature, 1), signature])
    const padding = signatures.flatMap((signature) => falsify(signature, 15))
    const row = withSignatures(realRow, [...damaged, ...padding])
    const countVerifications = watchVerifications(t)
    const latest = await latestPrice('ETH-USD', serve(t, {}, { 'v1/prices': { prices: [row] } }))
    assert.equal(latest.signatures.length, 3)
    assert.equal(countVerifications(), 3 * 2)
  })

  it('is a few signatures for the record of a day', async (t) => {
    const index = vectors.files['archive']?.[DAY_INDEX_PATH] as DayIndex
    const [newest = assert.fail(), ...older] = index.signed
    const strangers = falsify(realRow.proof.signatures[0] ?? assert.fail(), 100).map(({ signature }) => ({
      signer: signature.slice(-40).padStart(42, '0x'),
      signature,
    }))
    const signed = [{ ...newest, signatures: [...strangers, ...newest.signatures] }, ...older]
    const options = serve(t, { files: ['archive'] }, { [DAY_INDEX_PATH]: { ...index, signed } })
    const countVerifications = watchVerifications(t)
    assert.equal((await prices('ETH-USD', '2025-06-11', '2025-06-12', options)).length, 4)
    assert.ok(countVerifications() <= 2 + 3)
  })

  it("doesn't lead to a proof whose signatures are too late in their list for its verifier", async (t) => {
    const index = vectors.files['archive']?.[DAY_INDEX_PATH] as DayIndex
    const [newest = assert.fail(), ...older] = index.signed
    const padding = Array.from({ length: MAX_MEMBERS }, () => ({}))
    const signed = [{ ...newest, signatures: [...padding, ...newest.signatures] }, ...older]
    const options = serve(t, { files: ['archive'] }, { [DAY_INDEX_PATH]: { ...index, signed } }, {})
    const [day] = await pricesWithProof('ETH-USD', ['2025-06-11'], options)
    assert.equal(JSON.parse(day?.proof ?? '').signed.signatures.length, newest.signatures.length)
  })

  it('is one verification for a record that is rejected, however many days depend on it', async (t) => {
    const index = vectors.files['archive']?.[DAY_INDEX_PATH] as DayIndex
    const [{ record } = assert.fail()] = index.signed
    const signed = index.signed.map((item) => ({ record: item.record, signatures: item.signatures.slice(0, 1) }))
    const options = serve(t, { files: ['archive'], rows: ['44 median'] }, { [DAY_INDEX_PATH]: { ...index, signed } })
    const { mock } = t.mock.method(verificationCurve, 'recover')
    await prices('ETH-USD', '2025-01-01', '2025-06-01', options)
    assert.equal(mock.calls.filter((call) => toHex(call.arguments[0]) === computeRecordId(record)).length, 1)
  })

  it('is a limited number of requests for the other pairs of a day', async (t) => {
    const index = vectors.files['archive']?.[DAY_INDEX_PATH] as DayIndex
    const pairs = Array.from({ length: 1_100 }, (_, number) => `X${number}-USD`)
    const options = serve(t, { files: ['archive'], rows: ['44 median'] }, { [DAY_INDEX_PATH]: { ...index, pairs } })
    const fetch = t.mock.fn(options.fetch ?? assert.fail())
    await assert.rejects(prices('ETH-USD', '2025-06-11', '2025-06-12', { ...options, fetch }), { code: 'no-price' })
    assert.equal(fetch.mock.calls.filter((call) => call.arguments[0].includes('/X')).length, 1_000)
  })

  it("is a few signatures for false versions, which don't displace the versions of another node", async (t) => {
    const [first, second] = versions
    const falseVersions = Array.from({ length: 100 }, (_, index) => ({
      ...second,
      version: { ...second.version, number: 100 + index },
    }))
    const { nodes, fetch } = serve(t, { files: [VERSIONS] }, { [VERSIONS_PATH]: [first, ...falseVersions] }, {})
    const settings = parseSettings('ETH-USD', { nodes, fetch, pin: second.version.parent })
    const countVerifications = watchVerifications(t)
    await refreshTrust(settings)
    assert.equal(settings.trust.versions?.length, 2)
    assert.equal(countVerifications(), 16 + second.signatures.length)
  })

  it('ends with the signal, even within one round', async (t) => {
    const stop = new AbortController()
    const options = serve(t, {}, { 'v1/prices': { prices: inventRows(4) } })
    const { mock } = t.mock.method(verificationCurve, 'recover', () => stop.abort())
    await assert.rejects(latestPrice('ETH-USD', { ...options, signal: stop.signal }), { name: 'AbortError' })
    assert.equal(mock.callCount(), 2)
  })

  it('ends with the signal while a page of rows is parsed', async (t) => {
    const stop = new AbortController()
    const options = serve(t, {}, { 'v1/prices': { prices: inventRows(4) } })
    const parsedRows = abortOnRead(t, 'typedData', stop)
    await assert.rejects(latestPrice('ETH-USD', { ...options, signal: stop.signal }), { name: 'AbortError' })
    assert.equal(parsedRows.size, 1)
  })

  it('ends with the signal while versions are hashed', async (t) => {
    const stop = new AbortController()
    const { nodes, fetch } = serve(t, { files: [VERSIONS] }, {})
    const hashedVersions = abortOnRead(t, 'quietPeriod', stop)
    const options = { nodes, fetch, pin: versions[1].version.parent, signal: stop.signal }
    await assert.rejects(latestPrice('ETH-USD', options), { name: 'AbortError' })
    assert.equal(hashedVersions.size, 1)
  })

  it('ends with the signal between the records of a page', async (t) => {
    const stop = new AbortController()
    const options = { ...serve(t, { files: ['archive'] }, {}), signal: stop.signal }
    const { mock } = t.mock.method(verificationCurve, 'recover')
    mock.mockImplementationOnce((): undefined => {
      stop.abort()
    })
    await assert.rejects(prices('ETH-USD', '2025-06-05', '2025-06-12', options), { name: 'AbortError' })
    assert.equal(new Set(mock.calls.map((call) => toHex(call.arguments[0]))).size, 1)
  })
})
