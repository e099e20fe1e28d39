import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import process from 'node:process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { DAY_MS, MINUTE_MS } from '../../../src/lib/time.ts'
import { FakeNode, startApi } from '../../helpers/api/test-api.ts'
import { THIS_VERSION } from '../../helpers/cluster/release.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceReader, openPriceTable } from '../../helpers/db/price-tables.ts'
import { Document } from '../../helpers/documents.ts'
import { alice, bob, carol, price } from '../../helpers/protocol/statements.ts'
import { skipWithout } from '../../helpers/required-tools.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

for (const [tool, mark] of [
  ['psql', 'or a failure if there is none'],
  ['curl', 'Without `psql`'],
] as const) {
  it(
    `the manual's command with ${tool} prints the round's price, and fails unless that is current`,
    { skip: skipWithout(tool) },
    async (t) => {
      const database = await createTestDatabase(t)
      const network = 'test-network'
      const table = openPriceTable(database, { network })
      const view = Object.assign(new FakeNode(), { staleAgeMs: 17 * MINUTE_MS })
      const { server } = await startApi(t, { components: { view, prices: openPriceReader(database) } })

      const command = new Document('docs/cli.md')
        .getBlock(mark)
        .replace(/^gossip-price/, `"${process.execPath}" "${THIS_VERSION.main}"`)
        .replace("'gossip-price'", `'${network}'`)
        .replace('http://127.0.0.1:8080', server.url)
      const options = {
        cwd: await temporaryDirectory(t),
        env: { PATH: process.env['PATH'], GP_DATABASEURL: database.url },
      }
      const run = () => promisify(execFile)('sh', ['-c', command], options)

      await assert.rejects(run(), { stdout: '' })
      await table.write([priceRow({ network, observedAt: Date.now() - DAY_MS })])
      await assert.rejects(run(), { stdout: '' })

      const observedAt = Date.now()
      await table.write(
        [alice, bob, carol].map(({ address }, index) =>
          priceRow({ network, proposer: address, price: price(`${2_001 + index}`), observedAt }),
        ),
      )
      assert.equal((await run()).stdout, '2002\n')
    },
  )
}
