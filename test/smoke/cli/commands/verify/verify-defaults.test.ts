import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { alice, testSigners } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const ADDRESSES = testSigners(6).map(({ address }) => address)

/** A database with one row, which only Alice has signed. */
async function prepare(t: TestContext) {
  const database = await createTestDatabase(t)
  const row = priceRow({}, [alice])
  await openPriceTable(database).write([row])
  const directory = await temporaryDirectory(t)
  // A forger can send such variables along with a file.
  const env = { GP_DATABASEURL: database.url, GP_SIGNERS: alice.address, GP_MINIMUMSIGNERCOUNT: '1' }
  const run = (...args: string[]) => runCli(args, { directory, env })
  return { run, directory, id: row.attestation.id }
}

describe('the defaults of gossip-price verify', () => {
  it('prove neither a database nor a file unless the user chooses the signers', async (t) => {
    const { run, directory, id } = await prepare(t)
    await writeFile(join(directory, 'proof.json'), (await run('prove', id)).stdout)
    for (const [verdictField, ...files] of [['true'], ['valid', 'proof.json']] as const) {
      const bare = await run('verify', ...files, '--json')
      assert.deepEqual([bare.exitCode, JSON.parse(bare.stdout)[verdictField]], [2, false])
      const intact = await run('verify', ...files, '--json', '--signers', 'anyone')
      assert.deepEqual([intact.exitCode, JSON.parse(intact.stdout)[verdictField]], [0, true])
    }
  })

  it('require three signatures on a row, and report no finding for a shorter list', async (t) => {
    const { run } = await prepare(t)
    assert.equal((await run('verify', '--signers', ADDRESSES.slice(0, 4).join())).exitCode, 1)
    const short = await run('verify', '--signers', alice.address, '--json')
    assert.deepEqual([short.exitCode, short.stdout], [2, ''])
  })

  it('require a threshold for six active signers', async (t) => {
    const { run } = await prepare(t)
    const list = ADDRESSES.join()
    assert.equal((await run('verify', '--signers', list)).exitCode, 2)
    assert.equal((await run('verify', '--signers', list, '--threshold', '1')).exitCode, 0)
    assert.equal((await run('verify', '--signers', `${list}@-5`)).exitCode, 1, 'a retired signer does not count')
  })
})
