// Gives each secret setting a marker, correctly and with common mistakes, and searches everything that people can read for it.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { inspect, parseEnv } from 'node:util'
import { VARIABLES, VARIABLE_NAMES } from '../../src/config/variables.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { NodeNetwork } from '../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { serve } from '../helpers/lib/http/password-server.ts'
import { freePorts } from '../helpers/ports.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

/** It is hexadecimal so that it fits into a key. */
const MARKER = '5ec2e7a9b3c1d4f6'
const KEY = MARKER.repeat(4)
/** The server adds this to its errors. No filter can recognize it, so it belongs in the log only. */
const SERVER_TEXT = 'account of Ada'
const ADDRESS = `0x${'1'.repeat(40)}`
const ROUTES = [
  '/readyz',
  '/readyz/signing',
  '/healthz',
  '/v1/network',
  '/v1/statements',
  '/v1/prices/latest',
  '/metrics',
]

/**
 * In any field, {database} is a working connection string, {db} the address of Postgres, {echo} that of a server which repeats
 * each request, and {closed} a closed port.
 */
interface Row {
  /** The content of `.env`. */
  readonly env?: string
  /** @default config print */
  readonly command?: string
  /** What the command must still say. */
  readonly output: RegExp
  /** If this is set, a node runs until `/readyz` says this. */
  readonly problem?: RegExp
  /** Text that can't be told from a name. It must be in the node's log, but not in its routes. */
  readonly logOnly?: string
}

const KEYED_URL = `http://${MARKER}a:${MARKER}b@{echo}/v2/${MARKER}c/exchange-rates?access_token=${MARKER}d&k=${MARKER}e&format=json`
const READABLE_PARTS = /\/v2\/\[redacted]\/exchange-rates\?access_token=\[redacted]&k=\[redacted]&format=json/
const SIGNER_ADDRESS = `GP_REMOTESIGNERADDRESS=${ADDRESS}`
const PUSH = `push --feed ${ADDRESS} --node http://{closed}`

const MERGED_CONNECTION_STRINGS = [
  `postgres://{db}/prices&password=${MARKER}`,
  `postgres://{db}/prices;password=a&${MARKER}`,
  `postgres://{db}/prices?user=ada?password=P@${MARKER}`,
  `postgres://{db}/pricesVENDOR_KEY=${MARKER}`,
  `postgres://{db}/prices gp_privatekey=0x${KEY}`,
  `host=127.0.0.1 user= password=${MARKER}`,
  `host=127.0.0.1;dbname=prices;password=${MARKER}`,
  `user=ada host=127.0.0.1;password=${MARKER}`,
]

const SECOND_VARIABLES = [
  `GP_PRIVATEKEY=0x${KEY}`,
  `GP_PRIVATEKEY = 0x${KEY}`,
  `VENDOR_KEY=${MARKER}`,
  `APIKEY=${MARKER}`,
]

const ROWS: readonly Row[] = [
  {
    env: `GP_DATABASEURL=postgres://ada:${MARKER}@{db}/prices`,
    command: 'migrate',
    output: /ada@127.*\/prices/,
    problem: /Cannot log in.*log/,
    logOnly: 'ada@{db}/prices',
  },
  {
    env: 'GP_DATABASEURL=postgres://ada:P@{closed}#1@db/prices',
    output: /single quotes/,
    problem: /connection was refused/,
    logOnly: '{closed}',
  },
  ...MERGED_CONNECTION_STRINGS.map((url) => ({ env: `GP_DATABASEURL=${url}`, output: /contains no other setting/ })),
  { env: `GP_DATABASEURL=postgres://{db}/prices GP_PRIVATEKEY=0x${KEY}`, output: /one variable per line/ },
  ...SECOND_VARIABLES.map((variable) => ({
    env: `GP_DATABASEURL=postgres://{closed}/prices?schema=a ${variable}`,
    command: 'migrate',
    output: /ignoring the schema/,
  })),
  {
    env: `GP_DATABASEURL=postgres://ada@{closed}/other?database=prices&password=${MARKER}`,
    command: 'migrate',
    output: /ignoring database=.*using ada@.*\/other/,
  },
  {
    env: `GP_DATABASEURL={database}?options=-cjit=off VENDOR_KEY=${MARKER}`,
    command: 'migrate',
    output: /invalid command-line argument/,
  },
  { env: `GP_DATABASEURL=postgres://{db}/prices?passfile=${MARKER}`, output: /passfile=/ },
  {
    env: `GP_DATABASEURL=postgres://{closed}/prices?sslcert=${MARKER}`,
    command: 'migrate',
    output: /ignoring sslcert/,
  },
  {
    env: `PGPASSWORD=${MARKER}\nGP_DATABASEURL=postgres://ada@{db}/prices`,
    command: 'migrate',
    output: /Cannot log in/,
  },
  { command: `migrate postgres://ada:${MARKER}@{db}/prices`, output: /too many arguments/ },
  { command: `migrate --password=${MARKER}`, output: /unknown option '--password/ },
  { command: `PGPASSWORD=${MARKER} migrate`, output: /unknown command/ },

  { env: `GP_PRICEURL=${KEYED_URL}`, output: READABLE_PARTS, problem: /HTTP 401/, logOnly: SERVER_TEXT },
  { env: `GP_PRICEURL=${KEYED_URL}`, command: 'sources', output: /HTTP 401/ },
  { env: `GP_PRICEURL=${KEYED_URL}`, command: 'config print --json', output: READABLE_PARTS },
  { env: `GP_PRICEURL=htp://{echo}/${MARKER}?apikey=${MARKER}`, output: /did you mean http:/ },
  { env: 'GP_PRICEURL=http://ada:P@{closed}#1@vendor', output: /GP_PRICEURL/, problem: /refused/, logOnly: '{closed}' },
  {
    env: `GP_REMOTESIGNER=${KEYED_URL}\n${SIGNER_ADDRESS}`,
    output: READABLE_PARTS,
    problem: /HTTP 401/,
    logOnly: SERVER_TEXT,
  },
  { env: `GP_REMOTESIGNER=${KEYED_URL}`, command: 'keys show', output: /HTTP 401/ },
  {
    env: `GP_REMOTESIGNER=http://ada:P@{closed}#1@signer\n${SIGNER_ADDRESS}`,
    output: /GP_REMOTESIGNER/,
    problem: /cannot be reached/,
    logOnly: '{closed}',
  },
  { env: `GP_TIMESTAMPURL=http://{echo}/rfc3161,${KEYED_URL}`, output: /\/rfc3161,http.*format=json/ },
  {
    env: `GP_RPC=${KEYED_URL}\nGP_SOURCE=uniswap-v3\nGP_PAIRS=ETH-USDC\nGP_PRICEURL=`,
    output: /GP_RPC=\[redacted]/,
    problem: /HTTP 401/,
    logOnly: SERVER_TEXT,
  },

  { env: `GP_PRIVATEKEY=0x${KEY}\nGP_NETWORKKEY=${KEY}`, output: /GP_PRIVATEKEY=\[redacted]/, problem: /ready/ },
  { env: `GP_PRIVATEKEY=0x${MARKER}`, output: /64 hexadecimal/ },
  { env: `GP_JOIN=gp1${MARKER}`, output: /an invitation/ },
  ...[
    'GP_KEYFILE=',
    'GP_KEYPASSWORDFILE=',
    'GP_REMOTESIGNERCERTFILE=',
    'GP_NETWORKKEY=@',
    'GP_JOIN=@',
    'GP_RPC=@',
  ].flatMap((prefix) => [
    { env: `${prefix}Xy/${MARKER}.9`, output: /GP_\w+=.*no such file/ },
    { env: `${prefix}/run/secrets/missing`, output: /\/run\/secrets\/missing.*no such file/ },
  ]),
  { command: `keys import 0x${KEY}`, output: /keys import does not exist/ },
  { command: `keys show --key-file ${KEY.repeat(5)}`, output: /--key-file/ },
  {
    command: `keys show --key-file missing.json --key-password-file ${MARKER}`,
    output: /missing\.json does not exist/,
  },
  { command: `keys show --key-file .env --key-password-file ${MARKER}`, output: /--key-password-file does not exist/ },
  {
    command: `${PUSH} --rpc http://{closed} --key-file ${KEY} --password-file ${MARKER}`,
    output: /--key-file does not exist/,
  },
  {
    command: `${PUSH} --rpc @http://{closed}/${MARKER} --key-file a --password-file b`,
    output: /--rpc does not exist/,
  },

  { env: `GP_PRICEURL=http://ada:GP_X=${MARKER}@{echo}/rates?PGP_ID=1`, output: /ada:\[redacted]@.*\/rates\?PGP_ID=1/ },
  { env: `GP_DATABASEURL=postgres://ada:GP_X=${MARKER}@{db}/prices`, output: /ada:\[redacted]@.*\/prices/ },
  ...SECOND_VARIABLES.map((variable) => ({
    env: `GP_PRICEURL=http://{echo}/rates ${variable}`,
    output: /one variable per line/,
  })),
  ...VARIABLE_NAMES.map((name) => ({ env: `${name}=a PGPASSWORD=b,${MARKER}`, output: /one variable per line/ })),
]

async function startEchoServer(t: TestContext): Promise<string> {
  const { host } = await serve(t, ({ url, headers: { authorization = '' } }, response) => {
    const credentials = Buffer.from(authorization.replace('Basic ', ''), 'base64').toString()
    response.writeHead(401).end(JSON.stringify({ error: { message: `${SERVER_TEXT}: ${credentials} ${url}` } }))
  })
  return host
}

/** Runs a node until it reports the problem, and returns what it has logged and what its routes respond. */
async function observeNode(t: TestContext, databaseUrl: string, env: string, problem: RegExp) {
  const network = await NodeNetwork.open(t, { databaseUrl, signers: 0 })
  // A node signs its first status as soon as it has a peer.
  if (env.includes('GP_REMOTESIGNER')) await network.startBootstrap()
  const node = await network.startNode('node', {
    GP_HTTPADDR: '127.0.0.1:0',
    GP_MINIMUMSIGNERCOUNT: '1',
    ...parseEnv(env),
  })
  const read = async (path: string): Promise<string> => (await fetch(`${node.httpUrl}${path}`)).text()
  await network.until(async () => problem.test(await read('/readyz')), `the node reports ${problem}`)
  const responses = await Promise.all(ROUTES.map(read))
  return { routes: responses.join('\n'), log: inspect(node.logger.lines, { depth: null, maxArrayLength: null }) }
}

function assertOmits(text: string, secret: string): void {
  const leaks = text.split('\n').filter((line) => line.toLowerCase().includes(secret.toLowerCase()))
  assert.deepEqual(leaks, [])
}

describe('a secret', () => {
  it('has a row with a marker for each of its variables', () => {
    const lines = ROWS.flatMap(({ env = '' }) => env.split('\n'))
    for (const { name, secrecy } of Object.values(VARIABLES)) {
      const isSecret = secrecy !== undefined || /KEY|PASS|TOKEN|SECRET|URL/.test(name)
      const hasRow = lines.some((line) => new RegExp(`^${name}=\\S*${MARKER}`).test(line))
      assert.ok(hasRow || !isSecret, `${name} needs a row`)
    }
  })

  it('stays out of the output, the log and the routes', async (suite) => {
    const { url: databaseUrl } = await createTestDatabase(suite)
    const echo = await startEchoServer(suite)
    const closed = `127.0.0.1:${await freePorts(1)}`
    const fill = (text: string): string =>
      text
        .replaceAll('{database}', databaseUrl)
        .replaceAll('{db}', new URL(databaseUrl).host)
        .replaceAll('{echo}', echo)
        .replaceAll('{closed}', closed)

    for (const { env = '', command = 'config print', output, problem, logOnly } of ROWS) {
      await suite.test(`${env} ${command}`.replaceAll(new RegExp(`(?:${MARKER})+`, 'g'), 'SECRET'), async (t) => {
        const directory = await temporaryDirectory(t)
        await writeFile(join(directory, '.env'), fill(env))
        const { stdout, stderr } = await runCli(fill(command).split(' '), { directory })
        assertOmits(stdout + stderr, MARKER)
        assert.match(stdout + stderr, output)
        if (problem === undefined) return

        const { routes, log } = await observeNode(t, databaseUrl, fill(env), problem)
        assertOmits(`${routes}\n${log}`, MARKER)
        if (logOnly === undefined) return
        assertOmits(routes, fill(logOnly))
        assert.ok(log.includes(fill(logOnly)), log)
      })
    }
  })
})
