// Follows the manual's recipes for Docker Compose one after another, loses the machine, and restores the cluster.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { runOrFail } from '../helpers/cli/npm.ts'
import { query } from '../helpers/db/postgres-server.ts'
import { defer } from '../helpers/defer.ts'
import { Document, ROOT, stripBackticks } from '../helpers/documents.ts'
import { freePorts } from '../helpers/ports.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const GUIDE = new Document('docs/docker-compose.md')
const START = GUIDE.getBlock('## Start the cluster')
const CREATE_READER = new Document('docs/compose-recipes.md').getBlock('## Connect an application')
const CRON_CHECK = new Document('docs/operations.md').getBlock('With Docker Compose').replace('*/10 * * * *', '')
const BACKUP_FILES = 'keys.tar settings.tar prices.dump roles.sql'
const PROJECT = `gossip-price-drill-${process.pid}`
const PATIENCE = { timeoutMs: 300_000 }

const skip = spawnSync('docker', ['compose', 'ls']).status !== 0 && 'needs a Docker engine with Compose'

/** Copies the working tree instead of cloning it, so that uncommitted changes are tested too. */
async function createClone(directory: string): Promise<void> {
  await mkdir(directory)
  const copy = 'git ls-files -z --cached --others --exclude-standard | tar --null -T - -cf - | tar -C "$0" -xf -'
  await runOrFail(['sh', '-c', copy, directory], { directory: ROOT })
}

const duplicate = (text: string): string => text + text.replaceAll('node4', 'node5')

/** Makes the edits that the manual describes in words. */
async function addFifthService(directory: string): Promise<void> {
  const service = /^ {2}node4:\n(?: {4}.*\n)*/gm
  const listEntry = /^ +- \/data\/node4\n|, 'node4:[^']+'/gm
  for (const name of ['docker-compose.yaml', 'docker/prometheus.yml']) {
    const path = join(directory, name)
    const mention = new RegExp(`${service.source}|${listEntry.source}`, 'gm')
    await writeFile(path, (await readFile(path, 'utf8')).replaceAll(mention, duplicate))
  }
}

it('a Compose cluster survives the loss of its volumes and its clone', { skip, timeout: 3_000_000 }, async (t) => {
  const directory = join(await temporaryDirectory(t), 'clone')
  // Even if .env isn't restored, the drill must touch neither a developer's own cluster nor a real exchange.
  const env = { COMPOSE_PROJECT_NAME: PROJECT, COMPOSE_PROFILES: 'simulate' }
  const toCommand = (block: string): string[] => [
    'sh',
    '-ec',
    block.replaceAll(/gossip-price(?=:local|-node\d-1)/g, PROJECT),
  ]
  const run = (block: string): Promise<string> => runOrFail(toCommand(block), { directory, env })
  const addSetting = (lines: string): Promise<void> => appendFile(join(directory, '.env'), `${lines}\n`)

  const port = await freePorts(1)
  const readerUrl = `postgres://prices_reader:secret@127.0.0.1:${port}/prices`
  const readIds = async (condition: string): Promise<string[]> =>
    (await query<{ id: string }>(readerUrl, `SELECT id FROM undisputed_prices WHERE ${condition}`)).map(({ id }) => id)
  async function waitForNewPrice(condition: string): Promise<void> {
    const isNew = `observed_time > '${new Date().toISOString()}'`
    await until(
      async () => (await readIds(`${isNew} AND ${condition}`)).length > 0,
      `a price has ${condition}`,
      PATIENCE,
    )
  }

  await createClone(directory)
  defer(t, () => run("docker compose --profile '*' down --volumes --remove-orphans; docker rmi gossip-price:local"))
  await addSetting(`DASHBOARD_PORT=0\nPOSTGRES_PORT=${port}\n${GUIDE.getBlock('## Use short rounds')}`)
  await run(START)
  await run(`printf 'secret\\nsecret\\n' | { ${CREATE_READER} }`)
  await waitForNewPrice("pair = 'ETH-USD'")

  await addSetting(stripBackticks(GUIDE.getTable('## Change a setting')[0]?.[1]))
  await run(START)
  await waitForNewPrice("pair = 'BTC-USD'")
  await run(GUIDE.getBlock('## Save a receipt'))

  // Such a price is below the later quorum.
  await run('docker compose stop node4')
  await waitForNewPrice('signer_count = 3')

  await addFifthService(directory)
  await run(GUIDE.getIndentedBlock('## Add a fifth signer'))
  await waitForNewPrice('signer_count = 5')

  const readSetup = (): Promise<string> =>
    run('cat .env docker/prometheus.yml; docker compose exec -T node1 cat /signers/signers.txt')
  const [earlierIds, setup] = [await readIds('true'), await readSetup()]
  await run(GUIDE.getBlock('## Back up the cluster'))
  await run(GUIDE.getBlock('Dump the database'))
  await run(`mv ${BACKUP_FILES} ..`)

  await run("docker compose --profile '*' down --volumes")
  assert.notEqual(await run(CRON_CHECK), '')
  await rm(directory, { recursive: true })
  await createClone(directory)
  await run(`cd .. && cp ${BACKUP_FILES} clone`)

  await run(GUIDE.getBlock('## Restore the cluster'))
  await run(GUIDE.getBlock('restore the dump and the roles'))
  await run(GUIDE.getBlock('If you raised the quorum'))

  await waitForNewPrice("pair = 'BTC-USD' AND signer_count = 5")
  assert.equal(await readSetup(), setup)
  const restoredIds = await readIds('true')
  const lostIds = earlierIds.filter((id) => !restoredIds.includes(id))
  assert.deepEqual(lostIds, [])
  await run('docker compose exec -T node1 gossip-price verify')
  // On a busy machine, a short round can be overdue for a moment.
  for (const node of ['node1', 'node2', 'node3', 'node4', 'node5']) {
    await until(async () => (await run(CRON_CHECK.replace('node1', node))) === '', `${node} is healthy`, PATIENCE)
  }
})
