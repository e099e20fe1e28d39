import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { connectionFile } from '../../src/db/connection/connection-file.ts'
import { CAN_LIST_PROCESSES, startCommand } from '../helpers/cli/child-process.ts'
import { Document } from '../helpers/documents.ts'
import { freePorts } from '../helpers/ports.ts'
import { prepareData, query } from '../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const readme = new Document('README.md')

/** The ports in the README: the simulated exchange, the bootstrap node and three signers. */
const README_PORTS = ['8090', '8100', '8101', '8102', '8103']
const SIGNER_DIRECTORIES = ['data/node1', 'data/node2', 'data/node3']

const OPTIONS = { timeout: 300_000, skip: !CAN_LIST_PROCESSES && 'needs /proc to find the processes' }

/** The code blocks of one section of the README. */
function listBlocks(heading: string, language: string): string[] {
  const [section = ''] = readme.text.split(`# ${heading}\n`)[1]?.split('\n##') ?? []
  return [...section.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs'))].map(([, block = '']) => block)
}

/**
 * Adapts commands from the README to run in a temporary directory, on free ports. npm would run them in the checkout, so the
 * npm scripts are replaced with the program itself, which the shell receives as its arguments.
 */
function adaptCommands(commands: string, firstPort: number): string {
  return commands
    .replaceAll('npm run gossip-price --', '"$@"')
    .replaceAll('npm run node', '"$@" node')
    .replaceAll(new RegExp(README_PORTS.join('|'), 'g'), (port) => String(firstPort + README_PORTS.indexOf(port)))
}

it('the README starts a single node that writes to an existing database', OPTIONS, async (t) => {
  const database = await createTestDatabase(t, { migrated: false })
  const firstPort = await freePorts(2)
  const exchange = `127.0.0.1:${firstPort}`
  await startCommand(t, ['simulate-prices', '--listen', exchange], { directory: await temporaryDirectory(t) }).printed(
    new RegExp(exchange),
  )

  const [commands = ''] = listBlocks('A single node', 'sh')
  const node = startCommand(t, [], {
    directory: await temporaryDirectory(t),
    env: {
      GP_PRICEURL: `http://${exchange}/v2/exchange-rates`,
      GP_CONNECTIONADDR: `/ip4/127.0.0.1/tcp/${firstPort + 1}`,
      GP_HTTPADDR: '',
      GP_QUIETPERIOD: '0.1',
    },
    through: ['sh', '-c', adaptCommands(commands, firstPort).replace(/postgres:\S+/, `'${database.url}'`), 'sh'],
  })
  await node.printed(/committed ETH-USD/)
  assert.deepEqual(await database.query('SELECT pair FROM current_price'), [{ pair: 'ETH-USD' }])
})

it('the README starts a bootstrap node and three signers, and its queries return their prices', OPTIONS, async (t) => {
  const directory = await temporaryDirectory(t)
  const firstPort = await freePorts(README_PORTS.length)
  const runInShell = (commands: string) =>
    startCommand(t, [], {
      directory,
      env: { GP_HTTPADDR: '' },
      through: ['sh', '-c', adaptCommands(commands, firstPort), 'sh'],
    })
  const [createKeys = '', startNodes = '', listPrices = ''] = listBlocks('Four nodes', 'sh')
  const [selectRows = '', selectCurrentPrice = ''] = listBlocks('Querying prices', 'sql')

  assert.equal(await runInShell(createKeys).ended, 0)
  // Copying a prepared database is much faster than running initdb three times.
  for (const signerDirectory of SIGNER_DIRECTORIES) {
    const postgresDirectory = join(directory, signerDirectory, 'postgres')
    await mkdir(postgresDirectory, { mode: 0o700 })
    await prepareData(postgresDirectory)
  }
  await runInShell(startNodes).printed(/committed ETH-USD/, SIGNER_DIRECTORIES.length)

  const { url } = await until(
    async () => (await connectionFile.find([join(directory, 'data/node1')]))[0],
    'the first signer has started its database',
  )
  await until(
    async () => (await query(url, selectCurrentPrice).catch(ignoreMissingView)).length === 1,
    'it has a price',
  )
  const [row] = await query<{ signer_count: number }>(url, selectRows)
  assert.equal(row?.signer_count, 3)

  const prices = runInShell(listPrices)
  assert.equal(await prices.ended, 0)
  assert.match(prices.lines.join('\n'), /ETH-USD .* demo-simulated$/m)
})

/** Another signer may write its first price before this one has created its tables. */
function ignoreMissingView(error: unknown): never[] {
  if ((error as { code?: string }).code === '42P01') return []
  throw error
}
