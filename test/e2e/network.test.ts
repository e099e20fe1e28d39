import assert from 'node:assert/strict'
import { copyFile, mkdir, readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { freePorts } from '../helpers/ports.ts'
import type { Membership } from '../../src/agreements/members/membership.ts'
import { startCommand } from '../helpers/cli/child-process.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../helpers/defer.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const NETWORK = {
  GP_MINIMUMSIGNERCOUNT: '2',
  GP_FETCHPRICEINTERVAL: '2',
  GP_QUIETPERIOD: '0.5',
  GP_NETWORKKEY: '5a'.repeat(32),
}

/** What all organisations have: a database, and a price source. */
async function startOrganisations(t: TestContext) {
  const database = await createTestDatabase(t)
  const coinbase = await startCoinbaseMock()
  defer(t, () => coinbase.close())
  const root = await temporaryDirectory(t)
  const env = { GP_DATABASEURL: database.url, GP_PRICEURL: coinbase.url, GP_HTTPADDR: '' }
  const getDataDirectory = (name: string) => join(root, name)
  const getCliOptions = (name: string) => ({ directory: root, env: { ...env, GP_DATADIR: getDataDirectory(name) } })
  return {
    database,
    getDataDirectory,
    start: (name: string, args: readonly string[], more: Readonly<Record<string, string>>) => {
      const { directory, env: memberEnv } = getCliOptions(name)
      return startCommand(t, args, { directory, env: { ...memberEnv, ...more } })
    },
    run: async (name: string, ...args: readonly string[]) => {
      const { exitCode, stdout, stderr } = await runCli(args, getCliOptions(name))
      assert.equal(exitCode, 0, stderr)
      return stdout
    },
  }
}

describe('gossip-price network create and join', { timeout: 240_000 }, () => {
  it('set up a private network that signs prices, and whose nodes restart without variables or from a key backup', async (t) => {
    const { database, getDataDirectory, start, run } = await startOrganisations(t)
    const port = await freePorts(1)
    const founder = { GP_CONNECTIONADDR: `/ip4/127.0.0.1/tcp/${port}`, GP_HTTPADDR: '127.0.0.1:0' }
    const lagos = start('lagos', ['network', 'create', 'acme', '--name', 'lagos'], { ...founder, ...NETWORK })
    await lagos.printed(/the invitation is secret/)
    await lagos.printed(/A quorum of 2 tolerates no dishonest member.* 4 members and a quorum of 3/)
    const invitation = (await run('lagos', 'network', 'invite')).trim()
    assert.equal(lagos.lines.join().includes(invitation), false)
    const health = await runCli(['health'], {
      directory: getDataDirectory('lagos'),
      env: { GP_DATADIR: getDataDirectory('lagos') },
    })
    assert.deepEqual([health.exitCode, health.stderr], [1, ''])
    assert.match(health.stdout, /^waiting for a signed version of the network acme/)
    const { url } = JSON.parse(await readFile(join(getDataDirectory('lagos'), 'http.json'), 'utf8'))
    const metrics = await fetch(`${url}/metrics`)
    assert.match(
      await metrics.text(),
      /^gp_healthy 0$/m,
      'the alert Unhealthy covers a node that waits for its network',
    )

    const other = { GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0' }
    const oslo = start('oslo', ['join', invitation, '--name', 'oslo'], other)
    const hasJoinRequest = async (): Promise<boolean> => {
      const { requests }: Membership = JSON.parse(await run('lagos', 'members', '--json'))
      return requests.some(({ name }) => name === 'oslo')
    }
    await until(hasJoinRequest, 'the founder sees the request')
    await run('lagos', 'members', 'add', 'oslo')
    await oslo.printed(/committed ETH-USD/)

    lagos.send('SIGTERM')
    assert.equal(await lagos.ended, 0)
    await start('lagos', ['node'], founder).printed(/committed ETH-USD/)
    const [row] = await database.query('SELECT DISTINCT network, signer_count FROM prices')
    assert.deepEqual(row, { network: 'acme', signer_count: 2 })

    // The machine of oslo fails, and only the backup of its key is left.
    oslo.send('SIGKILL')
    await oslo.ended
    await mkdir(getDataDirectory('bergen'))
    for (const file of ['signing-key.json', 'signing-key.password']) {
      await copyFile(join(getDataDirectory('oslo'), file), join(getDataDirectory('bergen'), file))
    }
    const alone = start('bergen', ['node'], other)
    assert.equal(await alone.ended, 78)
    assert.match(alone.lines.join('\n'), /GP_JOIN is unset: .* acme: .*gossip-price join INVITATION/)
    const rows = await database.query('SELECT id FROM prices')
    const file = join(getDataDirectory('bergen'), 'invitation')
    await writeFile(file, await run('lagos', 'network', 'invite'))
    const bergen = start('bergen', ['join', `@${file}`], other)
    await bergen.printed(/committed ETH-USD/)
    assert.ok((await database.query('SELECT id FROM prices')).length > rows.length)
    assert.deepEqual(await database.query('SELECT * FROM equivocations'), [])
    await assert.rejects(readdir(join(getDataDirectory('lagos'), 'evidence')), { code: 'ENOENT' })
  })
})
