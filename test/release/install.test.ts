import assert from 'node:assert/strict'
import { chmod } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { VERSION } from '../../src/version.ts'
import { startCommand } from '../helpers/cli/child-process.ts'
import { ROOT } from '../helpers/documents.ts'
import { runOrFail, runProgram } from '../helpers/cli/npm.ts'
import { freePorts } from '../helpers/ports.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

// Unlike all other tests, these download packages from the npm registry.

const NODES = 3

/** Installs a package globally in a temporary prefix, and runs a cluster with it until the table has a row. */
async function installAndRun(t: TestContext, source: string): Promise<void> {
  const prefix = await temporaryDirectory(t)
  // When the tests run as root, Postgres runs as another user, who has to reach its binaries.
  await chmod(prefix, 0o755)
  const directory = await temporaryDirectory(t)
  await runOrFail(['npm', 'install', '--global', '--prefer-offline', '--prefix', prefix, source], { directory })
  const program = join(prefix, 'bin/gossip-price')
  const version = await runOrFail([program, 'version'], { directory })
  assert.ok(version.startsWith(`gossip-price ${VERSION} (commit `), version)

  const flags = ['--simulate', '--interval', '5', '--nodes', `${NODES}`, '--port-base', `${await freePorts(NODES + 2)}`]
  const cluster = startCommand(t, ['cluster', ...flags], {
    directory,
    main: program,
    env: { GP_HTTPADDR: '127.0.0.1:0' },
  })
  await cluster.printed(/^ *timing .* quiet period 1 s$/)
  await until(async () => {
    const { stdout } = await runProgram([program, 'prices', '--json'], { directory })
    return stdout.includes('"ETH-USD"')
  }, 'the table has a row')
  assert.match(await runOrFail([program, 'verify'], { directory }), /all are valid\ncompared with the 3 signers /)
  cluster.send('SIGTERM')
  assert.equal(await cluster.ended, 0)
}

describe('a global installation', { timeout: 1_800_000 }, () => {
  it('from the packed tarball writes prices', async (t) => {
    const destination = await temporaryDirectory(t)
    await runOrFail(['npm', 'pack', '--pack-destination', destination], { directory: ROOT })
    await installAndRun(t, join(destination, `gossip-price-${VERSION}.tgz`))
  })

  it('from the git URL of the current commit writes prices', async (t) => {
    const commit = (await runOrFail(['git', 'rev-parse', 'HEAD'], { directory: ROOT })).trim()
    await installAndRun(t, `git+file://${ROOT.replace(/\/$/, '')}#${commit}`)
  })
})
