// The restore drill: follows the manual's recipes for Docker Compose, and then loses and restores the cluster in several ways.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { it } from 'node:test'
import { query } from '../helpers/db/postgres-server.ts'
import { defer } from '../helpers/defer.ts'
import { ComposeClone, PROJECT } from '../helpers/docker/compose-clone.ts'
import { RELEASE_1_8 } from '../helpers/docker/released-commands.ts'
import { Document, stripBackticks } from '../helpers/documents.ts'
import { freePorts } from '../helpers/ports.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const GUIDE = new Document('docs/docker-compose.md')
/** The profile is not in `.env`, so a restore has to find out that the prices are simulated. */
const SIMULATE = 'export COMPOSE_PROFILES=simulate\n'
const START = SIMULATE + GUIDE.getBlock('## Start the cluster')
const BACK_UP = GUIDE.getBlock('## Back up the cluster').trim()
const CRON_BACKUP = GUIDE.getBlock('Add these lines to your crontab').replace('55 4 * * *', '').replace('/path/to/', '')
const RESTORE = GUIDE.getBlock('## Restore the cluster').replace('backups/FOLDER\n', '')
const RECIPES = new Document('docs/compose-recipes.md')
const CREATE_READER = RECIPES.getBlock('## Connect an application')
const CREATE_APPLICATION = RECIPES.getBlock('**If the application has tables of its own**')
const RESTORE_OTHER_DATABASE = new Document('docs/backup-details.md').getBlock('### Restore another database')
const PSQL = 'docker compose exec -T postgres psql -U postgres -At'
const [CRON_CHECK = '', CRON_WARNINGS = ''] = new Document('docs/operations.md')
  .getBlock('With Docker Compose')
  .split('\n')
  .map((line) => line.replace(/^(?:\S+ +){5}/, ''))
const DELETE_CLUSTER = "docker compose --profile '*' down --volumes --remove-orphans"
const READ_SETUP = 'grep ^GP_ .env; cat docker/prometheus.yml; docker compose exec -T node1 cat /signers/signers.txt'
const LIST_DATABASES = `${PSQL} -c 'SELECT datname FROM pg_database ORDER BY 1'`
const PATIENCE = { timeoutMs: 300_000 }

const skip = spawnSync('docker', ['compose', 'ls']).status !== 0 && 'needs a Docker engine with Compose'

it('a Compose cluster', { skip, timeout: 3_000_000 }, async (t) => {
  const parent = await temporaryDirectory(t)
  const clone = new ComposeClone(join(parent, 'clone'))
  const port = await freePorts(1)
  const nameAndPorts = [`COMPOSE_PROJECT_NAME=${PROJECT}`, 'DASHBOARD_PORT=0', `POSTGRES_PORT=${port}`]
  const toUrl = (login: string): string => `postgres://${login}@127.0.0.1:${port}/prices`
  const readerUrl = toUrl('prices_reader:secret')
  let backedUp = { ids: [] as string[], setup: '' }
  let hasFailed = false

  /** Each step builds on the previous ones. */
  async function step(name: string, run: () => Promise<void>): Promise<void> {
    await t.test(name, { skip: hasFailed && 'an earlier step has failed' }, async () => {
      hasFailed = true
      await run()
      hasFailed = false
    })
  }

  async function readIds(condition: string): Promise<string[]> {
    const rows = await query<{ id: string }>(readerUrl, `SELECT id FROM undisputed_prices WHERE ${condition}`)
    return rows.map(({ id }) => id)
  }

  async function waitForNewPrice(condition: string): Promise<void> {
    const isNew = `observed_time > '${new Date().toISOString()}' AND source = 'simulated'`
    await until(
      async () => (await readIds(`${isNew} AND ${condition}`)).length > 0,
      `a price has ${condition}`,
      PATIENCE,
    )
  }

  async function assertRestored(): Promise<void> {
    await waitForNewPrice("pair = 'BTC-USD' AND signer_count = 5")
    assert.equal(await clone.run(READ_SETUP), backedUp.setup)
    const restoredIds = await readIds('true')
    const lostIds = backedUp.ids.filter((id) => !restoredIds.includes(id))
    assert.deepEqual(lostIds, [])
    await clone.run('docker compose exec -T node1 gossip-price verify')
    // On a busy machine, a short round can be overdue for a moment.
    for (const node of ['node1', 'node2', 'node3', 'node4', 'node5']) {
      await until(
        async () => (await clone.run(CRON_CHECK.replace('node1', node))) === '',
        `${node} is healthy`,
        PATIENCE,
      )
    }
  }

  await clone.create()
  defer(t, () => clone.run(`COMPOSE_PROJECT_NAME=${PROJECT} ${DELETE_CLUSTER}; docker rmi gossip-price:local`))

  await step('follows the recipes, and is backed up', async () => {
    await clone.addSettings(...nameAndPorts, "POSTGRES_PASSWORD='fir$t one'", GUIDE.getBlock('## Use short rounds'))
    await clone.run(START)
    await clone.run(`printf 'secret\\nsecret\\n' | { ${CREATE_READER} }`)
    await waitForNewPrice("pair = 'ETH-USD'")
    await clone.run(`printf 'secret\\nsecret\\n' | { ${CREATE_APPLICATION} }`)
    await query(toUrl('shop:secret'), 'CREATE TABLE orders AS SELECT price FROM prices LIMIT 1')
    await clone.run(`${PSQL} -c 'CREATE DATABASE "my=other"' -c 'CREATE TABLE in_postgres ()'`)

    await clone.addSettings(stripBackticks(GUIDE.getTable('## Change a setting')[0]?.[1]))
    await clone.run(START)
    await waitForNewPrice("pair = 'BTC-USD'")
    const readMail = () => clone.run(`exec 2>&1; ${CRON_WARNINGS} || true`)
    await until(async () => (await readMail()) === '', 'the restarted cluster has no warning', PATIENCE)
    await clone.run(GUIDE.getBlock('## Save a receipt'))
    await clone.run(`${BACK_UP}; mv backups/* ../four-signers`)

    // Such a price is below the later quorum.
    await clone.run('docker compose stop node4')
    await waitForNewPrice('signer_count = 3')
    await until(async () => (await readMail()).includes(' offline'), 'the warning is mailed', PATIENCE)

    await clone.addFifthService()
    await clone.run(SIMULATE + GUIDE.getIndentedBlock('## Add a fifth signer'))
    await waitForNewPrice('signer_count = 5')

    backedUp = { ids: await readIds('true'), setup: await clone.run(READ_SETUP) }
    assert.equal(await clone.run(`exec 2>&1; cd ..; ${CRON_BACKUP} mv clone/backups/* backup`), '')
    await clone.run(`${RELEASE_1_8.saveKeysAndSettings} && ${RELEASE_1_8.dumpDatabase}`)
    await clone.run('mkdir ../1.8; mv keys.tar settings.tar prices.dump roles.sql ../1.8')
  })

  await step('accepts no published password, and prints a URL that can only read', async () => {
    for (const login of ['postgres:prices', 'prices_guest:prices']) {
      await assert.rejects(query(toUrl(login), 'SELECT'), { code: '28P01' })
    }
    const guestUrl = (await clone.run('docker compose exec postgres cat /guest-url')).trim()
    assert.notDeepEqual(await query(guestUrl, 'SELECT FROM prices'), [])
    for (const url of [guestUrl, toUrl('shop:secret')]) {
      await assert.rejects(query(url, 'BEGIN READ WRITE; DELETE FROM prices'), { code: '42501' })
    }
    await clone.run(
      'docker compose exec -T bootstrap test -e /signers/postgres.pgpass -a ! -r /signers/postgres.pgpass',
    )
  })

  await step("asks before it sets an application's tables back", async () => {
    await clone.assertRefuses(`${RESTORE} ../backup < /dev/null`, /shop\.orders[\s\S]*--yes/)
  })

  await step('refuses a backup from before its fifth signer', async () => {
    await clone.assertRefuses(`${RESTORE} --yes ../four-signers`, /missing from the backup/)
  })

  await step('refuses a backup whose last key cannot be opened', async () => {
    await clone.run(`
      cp -R ../backup ../locked; cd ../locked; tar -xf keys.tar
      echo wrong > data/node5/signing-key.password
      tar -cf keys.tar signers data`)
    for (const option of ['--yes', '--test']) {
      await clone.assertRefuses(`${RESTORE} ${option} ../locked`, /node5[\s\S]*cannot open every key/)
    }
  })

  await step('refuses a backup whose .env has a misspelled name', async () => {
    await clone.run(`
      cp -R ../backup ../misspelled; cd ../misspelled; mkdir settings; tar -xf settings.tar -C settings
      echo GP_PAIR=ETH-USD >> settings/.env
      tar -cf settings.tar -C settings .`)
    for (const option of ['--yes', '--test']) {
      await clone.assertRefuses(`${RESTORE} ${option} ../misspelled`, /did you mean GP_PAIRS/)
    }
  })

  await step('is safe from a second clone', async () => {
    const second = new ComposeClone(join(parent, 'second'))
    await second.create()
    await second.assertRefuses(`${RESTORE} --yes ../backup`, /belongs to .*clone/)
    await second.addSettings(`COMPOSE_PROJECT_NAME=${PROJECT}-second`)
    await second.assertRefuses(`${RESTORE} --yes ../backup`, /is running with these keys/)
  })

  await step('is untouched by the test of a backup', async () => {
    const readState = `docker ps --all --quiet | sort; docker volume ls --quiet; ls -A backups; ${LIST_DATABASES}`
    const before = await clone.run(readState)
    const output = await clone.run(`
      trap 'rm docker-compose.override.yaml' EXIT
      echo invalid > docker-compose.override.yaml
      GP_DATABASEURL=invalid ${RESTORE} --test ../backup`)
    assert.match(output, /newest price[\s\S]*-USD/)
    assert.equal(await clone.run(readState), before)
  })

  await step('survives the loss of its volumes and its clone', async () => {
    await clone.run(DELETE_CLUSTER)
    assert.notEqual(await clone.run(CRON_CHECK), '')
    await clone.create()
    assert.match(await clone.run(`${RESTORE} --old-quorum 3 ../backup`), /role prices_reader/)
    await assertRestored()
    assert.equal((await query(toUrl('shop:secret'), 'SELECT FROM orders')).length, 1)
    await clone.run(`name=my=other dump=$(ls ../backup/other-databases/my_other.*.dump)\n${RESTORE_OTHER_DATABASE}`)
    assert.match(await clone.run(LIST_DATABASES), /^my=other$/m)
    await clone.run(
      `name=postgres dump=../backup/other-databases/postgres.dump\n${RESTORE_OTHER_DATABASE.replaceAll('--create', '')}`,
    )
    await clone.run(`${PSQL} -c 'TABLE in_postgres'`)
  })

  await step(
    'is restored from a backup of release 1.8, after "up" has made new keys and another password',
    async () => {
      await clone.run(DELETE_CLUSTER)
      await clone.create()
      await clone.addSettings(...nameAndPorts, 'POSTGRES_PASSWORD=second', GUIDE.getBlock('## Use short rounds'))
      await clone.run(START)
      const listPrices = 'docker compose exec -T node1 gossip-price prices'
      await until(async () => (await clone.run(listPrices)).includes('ETH-USD'), 'the new keys have signed', PATIENCE)

      await clone.run(`${BACK_UP}; mv backups/* ../other-keys; cp ../backup/prices.dump ../other-keys`)
      assert.match(await clone.run(`${RESTORE} --test ../other-keys 2>&1`), /none of the keys/)

      await clone.assertRefuses(`${RESTORE} ../1.8`, /key for node5/)
      await clone.addFifthService()
      await clone.run('cmp docker-compose.yaml docker-compose.yaml.from-backup')
      await clone.assertRefuses(`${RESTORE} ../1.8`, /--yes/)
      await clone.run(`echo yes | ${RESTORE} --old-quorum 3 ../1.8`)
      await assertRestored()
      await clone.run('grep -x POSTGRES_PASSWORD=second .env; ls backups/replaced-*/.env')
      await clone.run(
        "docker compose exec -T node1 sh -c 'cd /data/node1/replaced-* && ls signing-key.json node.sqlite'",
      )
    },
  )

  await step('gets one lost key back from a backup of release 1.7, and keeps its database and histories', async () => {
    const readState = `${LIST_DATABASES}; docker compose exec -T node1 ls -i /data/node1/node.sqlite`
    const before = await clone.run(readState)
    await clone.run(`docker compose rm --stop --force keys node2; docker volume rm ${PROJECT}_node2`)
    await clone.run('mkdir ../1.7; cp ../1.8/keys.tar ../1.8/prices.dump ../1.7')
    await clone.run(`${RESTORE} --keep-database --old-quorum 3 ../1.7`)
    await assertRestored()
    assert.equal(await clone.run(readState), before)
  })

  await step('does not start with a misspelled name in .env', async () => {
    await clone.addSettings('GP_DATABASE_URL=postgres://elsewhere/prices')
    await assert.rejects(clone.run(START))
    assert.match(await clone.run('docker compose logs settings'), /did you mean GP_DATABASEURL/)
  })
})
