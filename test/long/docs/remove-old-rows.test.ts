import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createHistory, createShell, network, skip } from '../../helpers/db/old-rows.ts'

describe('removing old rows', { skip, timeout: 480_000 }, () => {
  it('deletes nothing if a setting is missing or unsafe', async (t) => {
    const database = await createHistory(t)
    const run = await createShell(t, database)
    const before = await database.query('SELECT count(*) FROM prices')
    for (const [settings, message] of [
      [['keep_days=90'], /-v network=NAME[^]*other, test-network/],
      [['network=gossip-price', 'keep_days=90'], /no network "gossip-price"/],
      [[`network=${network}`], /keep_days=DAYS/],
      [[`network=${network}`, 'keep_days=13'], /minimum is 14/],
      [[`network=${network}`, 'keep_days=-90'], /minimum is 14/],
    ] as const) {
      const variables = settings.flatMap((setting) => ['-v', setting])
      const { exitCode, stderr } = await run('psql', ...variables, '-f', 'sql/delete-old-days.sql')
      assert.match(stderr, message)
      assert.equal(exitCode, 3)
    }
    assert.deepEqual(await database.query('SELECT count(*) FROM prices'), before)
  })
})
