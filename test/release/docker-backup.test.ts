// The manual's commands for a single node under `docker run`, with a real Docker engine.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFile, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { runOrFail, runProgram } from '../helpers/cli/npm.ts'
import { step } from '../helpers/cluster/member-steps.ts'
import { defer } from '../helpers/defer.ts'
import { Document, ROOT, stripBackticks } from '../helpers/documents.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const NAME = `gossip-price-backup-${process.pid}`
const BACKUPS = new Document('docs/database-backups.md')
const DETAILS = new Document('docs/backup-details.md')
const CONTAINERS = new Document('docs/containers.md')
const [CREATE_KEY = '', ...startLines] = new Document('docs/service.md').getBlock('## With Docker').split('\n')
/** The node shares the network of the container with the mock of Coinbase, so it publishes no port. */
const NODE_OPTIONS = `--network container:${NAME}-coinbase -e GP_PRICEURL=http://127.0.0.1:9000 -e GP_FETCHPRICEINTERVAL=10 -e GP_QUIETPERIOD=1`
const START = startLines.join('\n').replace('-p 127.0.0.1:8080:8080', NODE_OPTIONS)
const BACK_UP = BACKUPS.getBlock('If it runs in Docker:')
const DAILY_BACKUP = (/(?<=^0 3 \* \* \* +)cd.*docker exec.*/m.exec(BACKUPS.text) ?? assert.fail())[0]
  .replace('/backups', '.')
  .replace('\\%', '%')
const RESTORE = BACKUPS.getBlock('For Docker:')
const MOVE_AWAY = DETAILS.getBlock('## Restore over an existing node').trim()
const DELETE_NODE = 'docker rm -f signer && docker volume rm gossip-price'
const MOCK_COINBASE = `require('node:http').createServer((_, response) => response.end('{"data":{"currency":"ETH","rates":{"USD":"3021.45"}}}')).listen(9000)`

const skip = spawnSync('docker', ['info']).status !== 0 && 'needs Docker'

function getForm(name: string): string {
  const [, form] = CONTAINERS.getTable('## With `docker run`').find((row) => row[0]?.includes(name)) ?? []
  return stripBackticks(form)
}

function onStoppedNode(command: string): string {
  return getForm('stopped').replace('COMMAND', () => command)
}

/** Gives the image, the volume and the container names of their own. */
function toCommand(block: string): string[] {
  const renamed = block
    .replaceAll(/(?<=docker (?:exec|stop|start|rm -f) |--name |container:)signer\b/g, NAME)
    .replaceAll(/(?<=-v |volume rm |:\/data |COUNT=1 \S+ \S+ |--entrypoint sh )gossip-price(?![\w-])/g, NAME)
  return ['sh', '-ec', renamed]
}

it('a single node in Docker', { skip, timeout: 1_800_000 }, async (t) => {
  const directory = await temporaryDirectory(t)
  const run = (block: string) => runOrFail(toCommand(block), { directory })
  const tryToRun = (block: string) => runProgram(toCommand(block), { directory })
  const readAddress = () => run('docker exec signer gossip-price keys show --address-only')
  async function readIds(): Promise<string[]> {
    const { stdout } = await tryToRun('docker exec signer gossip-price prices --json --limit 1000')
    return stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line).id]))
  }
  /** Returns the ids of all prices. */
  async function waitForNewPrice(knownIds: readonly string[]): Promise<string[]> {
    return until(async () => {
      const ids = await readIds()
      return ids.some((id) => !knownIds.includes(id)) && ids
    }, 'the node has written a new price')
  }
  const verify = () => run('docker exec signer gossip-price verify --signers @/data/signers.txt --threshold 1')

  await runOrFail(['docker', 'build', '--quiet', `--tag=${NAME}`, ROOT], { directory })
  const mockOptions = ['--detach', `--name=${NAME}-coinbase`, '--network=none', '--no-healthcheck', '--entrypoint=node']
  await runOrFail(['docker', 'run', ...mockOptions, NAME, '--eval', MOCK_COINBASE], { directory })
  defer(t, () => tryToRun(`docker rm -f ${NAME} ${NAME}-coinbase; docker volume rm ${NAME}; docker rmi ${NAME}`))
  await run(`${CREATE_KEY}\n${START}`)
  let ids = await waitForNewPrice([])
  const address = await readAddress()

  await step(t, 'is backed up while it runs, to private files on the host', async () => {
    await run(`${BACK_UP}\n${DAILY_BACKUP}`)
    const files = await readdir(directory)
    assert.match(files.join(), /^node-\d{4}-\d\d-\d\d\.tar,node\.tar$/)
    for (const file of files) assert.equal((await stat(join(directory, file))).mode & 0o777, 0o600)
  })

  await step(t, 'answers SQL, without a password in the URL', async () => {
    const login = CONTAINERS.getBlock('Before you run SQL')
    assert.match(await run(`${login}echo "$url"`), /^postgres:\/\/\w+@/)
    assert.ok(Number(await run(`${login}${getForm('SQL')} -Atc 'SELECT count(*) FROM prices'`)) >= ids.length)
  })

  await step(t, 'keeps that backup after every mistake', async () => {
    const previous = await readFile(join(directory, 'node.tar'))
    const mistakes = [
      BACK_UP.replace('docker exec', 'docker exec -t'),
      BACK_UP.replace('> node.tar.new', '> /dev/full'),
      BACK_UP.replace('docker exec signer', 'docker run --rm -v gossip-price:/data'),
      'docker exec signer gossip-price backup /data/node.tar',
      RESTORE,
    ]
    for (const mistake of mistakes) assert.equal((await tryToRun(mistake)).exitCode, 1, mistake)
    assert.ok(previous.equals(await readFile(join(directory, 'node.tar'))))
    await verify()
  })

  await step(t, 'comes back after the loss of its volume, and writes new prices', async () => {
    ids = await readIds()
    await run(BACK_UP)
    const lastIds = await readIds()
    await run(DELETE_NODE)
    assert.equal((await tryToRun(RESTORE.replace(' -i ', ' '))).exitCode, 1)
    await run(RESTORE + START)

    const restoredIds = await waitForNewPrice(lastIds)
    assert.deepEqual(
      ids.filter((id) => !restoredIds.includes(id)),
      [],
    )
    assert.equal(await readAddress(), address)
    await verify()
  })

  await step(t, 'does not get a leaked key back from the backup after its replacement', async () => {
    const replaceKey = new Document('docs/signing-keys.md').getIndentedBlock("use this as the `'COMMAND'`")
    ids = await readIds()
    await run('cp node.tar before-leak.tar')
    await run(`${onStoppedNode(replaceKey.trim().replace('=600', '=10'))}\ndocker start signer`)
    ids = await waitForNewPrice(await waitForNewPrice(ids))
    const newAddress = await readAddress()
    assert.notEqual(newAddress, address)

    await run(BACK_UP)
    ids = await readIds()
    await run(`${onStoppedNode(MOVE_AWAY)}\n${RESTORE}docker start signer`)
    await waitForNewPrice(ids)
    assert.equal(await readAddress(), newAddress)
    await verify()
  })

  await step(t, 'keeps its new key and its list of signers after restoring an older backup', async () => {
    const readIdentity = async () => [await readAddress(), await run('docker exec signer cat /data/signers.txt')]
    const identity = await readIdentity()
    const copyBack = DETAILS.getBlock('For a single node, run this').replaceAll('FOLDER', '"$folder"')
    ids = await readIds()
    await run(`${onStoppedNode(`rm -r replaced-* && ${MOVE_AWAY}`)}\n${RESTORE.replace('node.tar', 'before-leak.tar')}`)
    await run(`${onStoppedNode(`folder=$(echo replaced-*) && ${copyBack}`)}\ndocker start signer`)
    await waitForNewPrice(ids)
    assert.deepEqual(await readIdentity(), identity)
    await verify()
  })

  await step(t, 'gets only its database back from a backup', async () => {
    const [, command = ''] = DETAILS.getBlock("**From a node's backup.**").split("'")
    await run(BACK_UP)
    ids = await readIds()
    await run(`${onStoppedNode(command)} < node.tar\ndocker start signer`)
    await waitForNewPrice(ids)
    await verify()
  })
})
