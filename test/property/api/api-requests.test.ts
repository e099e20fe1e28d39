import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from '../../helpers/fast-check.ts'
import { startApi } from '../../helpers/api/test-api.ts'
import { Contract } from '../../helpers/api/api-contract.ts'
import { openStream } from '../../helpers/api/event-reader.ts'

const NAMES = ['pair', 'from', 'to', 'proposer', 'limit', 'cursor', '__proto__', 'constructor', 'x']
const VALUES = [
  'ETH-USD',
  '2025-01-01T00:00:00Z',
  '1',
  '500',
  '0x',
  '-1',
  'NaN',
  '',
  `0x${'ab'.repeat(20)}`,
  'WyJwIiwxXQ',
]
const PATHS = [
  '/v1/prices',
  '/v1/prices/latest',
  '/v1/rounds',
  '/v1/prices/{id}',
  '/v1/statements/{id}/why',
  '/v1/rounds/{round}/why',
  '/v1/network',
]

const word = fc.oneof(
  fc.constantFrom(...VALUES),
  fc.string({ unit: 'binary', maxLength: 12 }),
  fc.string({ maxLength: 12 }),
)
const encoded = fc.oneof(
  word.map((text) => encodeURIComponent(text.toWellFormed())),
  fc.string({ unit: fc.constantFrom('%', '+', ';', '=', 'a', '0', 'Z'), maxLength: 8 }),
)
const query = fc
  .array(fc.tuple(fc.oneof(fc.constantFrom(...NAMES), encoded), encoded), { maxLength: 5 })
  .map((pairs) => pairs.map(([name, value]) => `${name}=${value}`).join('&'))

it('every request gets a documented response, and never an internal error', async (t) => {
  const { request, logger } = await startApi(t, { limits: { burst: 1e9, requestsPerConnection: 1e6 } })
  const contract = new Contract((await request('/openapi.json')).json())
  await fc.assert(
    fc.property(fc.constantFrom(...PATHS), encoded, query, async (path, id, queryString) => {
      const response = await request(`${path.replace(/\{\w+\}/, id)}?${queryString}`)
      // An empty id, or one with dots, leads to another path.
      assert.ok([200, 400, 404].includes(response.status), `${response.status} ${response.body}`)
      if (response.status === 400) contract.check(path, response)
      if (response.status === 200 && !path.includes('{')) contract.check(path, response)
    }),
    { numRuns: 40 },
  )
  assert.deepEqual(logger.at('error'), [])
})

const HEADER_CHARACTERS = Array.from(' !"#%-/0129:=@AZ_az{}~\t\u00e9\u00ff')
const headerText = fc.string({ unit: fc.constantFrom(...HEADER_CHARACTERS), maxLength: 40 })
const eventId = fc.oneof(
  fc
    .tuple(fc.constantFrom('test', 'other', ''), fc.integer({ min: -3, max: 1_200 }))
    .map(([boot, n]) => `${boot}-${n}`),
  fc.constantFrom('test-9007199254740993', 'test-1e3', 'test-+1', `${'a'.repeat(64)}-1`),
  headerText,
)

it('a stream starts or reports an error for any last event id', async (t) => {
  const { server, node, request, logger } = await startApi(t, {
    limits: { burst: 1e9, streams: 1e6, streamsPerClient: 1e6 },
  })
  const contract = new Contract((await request('/openapi.json')).json())
  for (let count = 0; count < 1_100; count++) node.emit({ kind: 'peer', data: { peerId: `peer-${count}`, up: true } })
  await fc.assert(
    fc.property(fc.option(eventId, { nil: undefined }), fc.option(eventId, { nil: undefined }), async (header, id) => {
      const headers = header === undefined ? {} : { 'last-event-id': header }
      const after = id === undefined ? '' : `?lastEventId=${encodeURIComponent(id)}`
      const stream = await openStream(t, { ...server, headers, query: after })
      if (stream.status === 200) await stream.until(() => stream.lastEventId !== '')
      else assert.equal(stream.status, 400)
      assert.match(
        stream.headers['content-type'] ?? '',
        stream.status === 200 ? /^text\/event-stream/ : /problem\+json$/,
      )
      for (const { event, data } of stream.events) contract.checkEvent(event, data)
      stream.leave()
    }),
    { numRuns: 40 },
  )
  assert.deepEqual(logger.at('error'), [])
})

it('additional headers do not change the response', async (t) => {
  const { request, logger } = await startApi(t, { limits: { burst: 1e9 } })
  const names = ['accept', 'accept-encoding', 'if-none-match', 'range', 'origin', 'x-forwarded-for', 'x-forwarded-host']
  const paths = ['/v1/prices', '/livez', '/v1/network', '/v1/prices/latest']
  await fc.assert(
    fc.property(
      fc.constantFrom(...paths),
      fc.dictionary(fc.constantFrom(...names), headerText),
      async (path, headers) => {
        const [plain, response] = [await request(path), await request(path, { headers })]
        assert.equal(response.status, 200)
        assert.equal(response.body, plain.body)
      },
    ),
    { numRuns: 25 },
  )
  assert.deepEqual(logger.at('error'), [])
})
