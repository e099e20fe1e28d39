import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { it } from 'node:test'
import { getServerPaths } from '../../../../src/db/embedded/data-directory.ts'
import { spawnServer } from '../../../../src/db/embedded/lease.ts'
import type { ServerUser } from '../../../../src/db/embedded/server-user.ts'
import { defer } from '../../../helpers/defer.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { until } from '../../../helpers/until.ts'

/** Like a Postgres that is still starting, this server misses the first signal. */
const SERVER = `#!/usr/bin/env node
let signals = 0
process.on('SIGINT', () => ++signals > 1 && process.exit(0))
setInterval(() => {}, 60_000)
console.log('started')
`

it('a server stops after its last lease, even if it misses a signal', async (t) => {
  const paths = getServerPaths(await temporaryDirectory(t))
  const postgres = join(paths.directory, 'server')
  await writeFile(postgres, SERVER, { mode: 0o755 })
  const user: ServerUser = { owner: undefined, wrapCommand: (file, args) => [file, [...args], {}] }
  const { lease, shell } = await spawnServer(paths, { postgres, user, port: 0 })
  defer(t, () => shell.exitCode === null && process.kill(-Number(shell.pid), 'SIGKILL'))
  await until(async () => (await readFile(paths.log, 'utf8')).includes('started'), 'the server has started')

  lease.release()
  await until(() => shell.exitCode !== null, 'the server has stopped')
  assert.equal(shell.exitCode, 0)
})
