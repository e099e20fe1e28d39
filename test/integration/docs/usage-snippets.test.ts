import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import * as code from '../../../src/api/web/dashboard/price/usage-code.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { PYTHON, getPythonSkipReason } from '../../helpers/client/python.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { ROOT } from '../../helpers/documents.ts'
import { freePorts } from '../../helpers/ports.ts'
import { alice, bob, carol, price, round } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const PAIR = 'BTC-EUR'
/** The last command in a program's first lines runs it. Those before it install packages. */
const RUN_COMMAND = /^(?:\/\/|#)(?: Run:|  ) (?<command>(?:node|sh|env\/bin\/python) .*)$/m

describe('the snippets of "Use this price"', { timeout: 300_000 }, () => {
  it('run as their first lines say, for a second pair, in the first round after the quorum has risen', async (t) => {
    const intervalMs = 1_000 * chooseLongRoundLength()
    const growthRound = getRoundAt(Date.now(), intervalMs)
    const database = await createTestDatabase(t)
    const earlierRows = [growthRound - 2, growthRound - 1].map((number) =>
      priceRow({ pair: PAIR, round: round(number), observedAt: number * intervalMs, price: price('50000') }),
    )
    await openPriceTable(database, { intervalMs }).write(earlierRows)

    const nodes = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 4 })
    nodes.coinbase.setPrice('ETH-USD', '2500')
    nodes.coinbase.setPrice(PAIR, '60000')
    const formerSigners = [alice, bob, carol].map(({ address }) => `${address}@-${growthRound - 1}`)
    const env = {
      GP_FETCHPRICEINTERVAL: `${intervalMs / 1_000}`,
      GP_PAIRS: `ETH-USD,${PAIR}`,
      GP_SIGNERS: [...formerSigners, ...nodes.signers.map((address) => `${address}@${growthRound}-`)].join(),
      GP_MINIMUMSIGNERCOUNT: '4',
    }
    const first = await nodes.startNode('node1', { ...env, GP_HTTPADDR: '127.0.0.1:0' })
    const others = await Promise.all(
      ['node2', 'node3', 'node4'].map((name) => nodes.startNode(name, { ...env, GP_BOOTSTRAPADDR: first.address })),
    )
    await nodes.waitForCommits([first, ...others], 8)

    const fetchJson = async (path: string) => (await fetch(`${first.httpUrl}${path}`)).json()
    const [network, programs] = [await fetchJson('/v1/network'), await fetchJson('/examples.json')]
    const target = { nodeUrl: `${first.httpUrl}/`, network, pair: PAIR }

    const cwd = await temporaryDirectory(t)
    const shellEnv = {
      ...process.env,
      PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
      PYTHONPATH: join(ROOT, 'clients/python'),
      PYTHONDONTWRITEBYTECODE: '1',
      // The archive needs no other packages, so npm doesn't have to contact a registry.
      npm_config_registry: `http://127.0.0.1:${await freePorts(1)}`,
      npm_config_audit: 'false',
      // The runner of these tests would not show what a test in another process prints.
      NODE_TEST_CONTEXT: undefined,
    }
    const runShell = (script: string) => promisify(execFile)('sh', ['-ec', script], { cwd, env: shellEnv })
    async function runProgram(name: string, program: string) {
      await writeFile(join(cwd, name), program)
      const command = RUN_COMMAND.exec(program)?.groups?.['command'] ?? assert.fail(`${name} has no command`)
      return runShell(`${code.formatVariables(target, network.signers)}\n${command}`)
    }

    // Packages from a registry are replaced by those that the tests have installed.
    await runShell(code.formatNpmInstall(target))
    for (const name of ['viem', '@ethereumjs'])
      await symlink(join(ROOT, 'node_modules', name), join(cwd, 'node_modules', name))
    await mkdir(join(cwd, 'env/bin'), { recursive: true })
    await writeFile(join(cwd, 'env/bin/python'), `#!/bin/sh\nexec '${PYTHON}' "$@"\n`, { mode: 0o755 })

    await t.test('curl and SQL', async () => {
      const { latest } = JSON.parse((await runShell(code.formatCurl(target))).stdout)
      assert.deepEqual(
        latest.map((entry: Record<string, string>) => [entry.pair, entry.price]),
        [[PAIR, '60000']],
      )
      assert.equal(Number((await database.query<{ price: string }>(code.formatSql(target)))[0]?.price), 60_000)
    })

    await t.test('JavaScript', async () => {
      assert.match((await runProgram('price.mjs', code.formatJavaScript(target, network.client))).stdout, /^60000 /)
      assert.match((await runProgram('invoice.js', programs['invoice.js'])).stdout, /^\$12\.50 = 5000000000000000 wei/)
      assert.match((await runProgram('feed.test.js', programs['feed.test.js'])).stdout, /pass 1$/m)
    })

    await t.test('receipt.sh', async () => {
      assert.match((await runProgram('receipt.sh', programs['receipt.sh'])).stdout, /valid: BTC-EUR 60000 /)
      assert.match((await readdir(cwd)).filter((name) => name.endsWith('.html')).join(), /^BTC-EUR-[\d-]+\.html$/)
    })

    await t.test('Python', { skip: getPythonSkipReason('btclib_secp256k1', 'pandas', 'openpyxl') }, async () => {
      assert.match((await runProgram('price.py', code.formatPython(target, network.client))).stdout, /^60000 /)
      const { stdout, stderr } = await runProgram('prices.py', programs['prices.ipynb'])
      assert.match(stdout, /0\.25 +60000\.0 +15000\.0$/m)
      assert.doesNotMatch(stdout, /50000/)
      assert.match(stderr, /raised its quorum/)
    })
  })
})
