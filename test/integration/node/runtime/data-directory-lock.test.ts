import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { freePorts } from '../../../helpers/ports.ts'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const CLOSED = `127.0.0.1:${await freePorts(1)}`
const ENV = {
  GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
  GP_HTTPADDR: '',
  GP_PRICEURL: `http://${CLOSED}`,
  GP_DATABASEURL: `postgres://${CLOSED}/prices`,
  GP_DATADIR: 'shared',
}
const BOOTSTRAP = { ...ENV, GP_BOOTSTRAP: 'true' }

describe('the data directory of a node', () => {
  it('cannot be used by two nodes at the same time, and is available again after the first is killed', async (t) => {
    const directory = await temporaryDirectory(t)
    const http = { GP_HTTPADDR: `127.0.0.1:${await freePorts(1)}` }
    const first = startCommand(t, ['node'], { directory, env: { ...BOOTSTRAP, ...http } })
    await first.printed(/the bootstrap node is listening/)

    const signer = await runCli(['node'], { directory, env: { ...ENV, ...http } })
    assert.equal(signer.exitCode, 78)
    assert.match(signer.stderr, /GP_DATADIR="shared": .*another node .* signing key/)
    const key = await runCli(['keys', 'new'], { directory, env: ENV })
    assert.equal(key.exitCode, 0, key.stderr)

    first.send('SIGKILL')
    const second = startCommand(t, ['node'], { directory, env: BOOTSTRAP })
    await second.printed(/the bootstrap node is listening/)
  })

  it('can be used with a warning if it cannot be locked', async (t) => {
    const directory = await temporaryDirectory(t)
    await mkdir(join(directory, 'shared', 'node.lock'), { recursive: true })
    const node = startCommand(t, ['node'], { directory, env: BOOTSTRAP })
    await node.printed(/GP_DATADIR cannot be locked/)
    await node.printed(/the bootstrap node is listening/)
  })
})
