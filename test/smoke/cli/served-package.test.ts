import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { extract } from 'tar'
import { ROOT } from '../../helpers/documents.ts'
import { freePorts } from '../../helpers/ports.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { TIMEOUT_MS } from '../../helpers/until.ts'

it("a node's gossip-price.tgz refuses the commands that need migrations, before they create any file", async (t) => {
  const cwd = await temporaryDirectory(t)
  await extract({ file: join(ROOT, 'dist/gossip-price.tgz'), cwd })
  const closedPort = await freePorts(1)
  const env = {
    GP_PRICEURL: `http://127.0.0.1:${closedPort}`,
    GP_DATABASEURL: `postgres://127.0.0.1:${closedPort}/none`,
    GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
    GP_HTTPADDR: '127.0.0.1:0',
  }

  for (const command of ['node', 'cluster', 'migrate', 'resync']) {
    const running = promisify(execFile)(process.execPath, ['package/dist/main.js', command], {
      cwd,
      env,
      timeout: TIMEOUT_MS,
    })
    await assert.rejects(running, { code: 78, stderr: /docs\/install\.md/ }, command)
  }
  assert.deepEqual(await readdir(cwd), ['package'])
})
