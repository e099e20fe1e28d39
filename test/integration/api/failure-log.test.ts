import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TableUnavailableError } from '../../../src/core/consensus/price-rows.ts'
import { startApi } from '../../helpers/api/test-api.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import type { RecordingLogger } from '../../helpers/recorders.ts'

const listWarnedPaths = ({ lines }: RecordingLogger): readonly unknown[] =>
  lines.filter(({ level }) => level === 'warn').map(({ facts }) => facts['path'])

describe('a request that cannot read the database', () => {
  it('causes a warning with the reason once a minute', async (t) => {
    const clock = new ManualClock()
    const { request, table, logger } = await startApi(t, { components: { clock } })
    t.mock.method(table, 'listPrices', () => Promise.reject(new TableUnavailableError('other', 'REASON')))

    assert.equal((await request('/v1/prices')).status, 503)
    assert.equal((await request('/v1/prices')).status, 503)
    assert.deepEqual(listWarnedPaths(logger), ['/v1/prices'])
    assert.match(logger.at('warn').join(), /REASON/)

    await clock.advance(60_000)
    await request('/v1/prices')
    assert.equal(logger.at('warn').length, 2)
  })

  it('causes a warning if the node responds without the database', async (t) => {
    const { request, table, logger } = await startApi(t)
    table.isDown = true
    assert.equal((await request('/v1/rounds/1/why')).status, 200)
    assert.deepEqual(listWarnedPaths(logger), ['/v1/rounds/:round/why'])
  })

  it('causes a warning if a download is cut off', async (t) => {
    const { server, table, logger } = await startApi(t)
    const { attestation } = table.rows[0] ?? assert.fail()
    const firstPage = { prices: table.rows, next: { observedAt: attestation.statement.observedAt, id: attestation.id } }
    const secondPage = Promise.withResolvers<never>()
    const listPrices = t.mock.method(table, 'listPrices', () => secondPage.promise)
    listPrices.mock.mockImplementationOnce(async () => firstPage as never)

    const response = await fetch(`${server.url}/v1/prices?format=csv&from=2020-01-01`)
    secondPage.reject(new TableUnavailableError('other', 'REASON'))
    await assert.rejects(response.text())
    assert.deepEqual(listWarnedPaths(logger), ['/v1/prices'])
  })
})
