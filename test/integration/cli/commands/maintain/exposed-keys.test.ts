import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { startCommand } from '../../../../helpers/cli/child-process.ts'
import { IGNORED_PERMISSIONS } from '../../../../helpers/cli/ignored-permissions.ts'
import { readFiles } from '../../../../helpers/cli/node-files.ts'
import { runProcess } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'
import { TIMEOUT_MS } from '../../../../helpers/until.ts'

describe('a command that writes a key', { timeout: TIMEOUT_MS }, () => {
  it('warns if the disk ignores permissions', async (t) => {
    const directory = await temporaryDirectory(t)
    const options = { directory, env: { GP_DATADIR: 'node' }, nodeArguments: IGNORED_PERMISSIONS }
    for (const command of [
      'keys provision node',
      'keys new --light --out new.json',
      'keys import new.json --light --out imported.json',
      'keys export --light --out exported.json',
      'backup node.tar',
      'restore node.tar --data-dir restored',
      'restore node.tar --replace key',
    ]) {
      const { exitCode, stderr } = await runProcess(command.split(' '), options)
      assert.equal(exitCode, 0, stderr)
      assert.match(stderr, /ignores\s+permissions/, command)
    }
  })

  it('warns if its output goes to a file that others can read', async (t) => {
    const directory = await temporaryDirectory(t)
    const env = { GP_PRIVATEKEY: '12'.repeat(32) }
    for (const umask of ['022', '077']) {
      const through = ['sh', '-c', `umask ${umask} && exec "$@" > key-${umask} 2> errors-${umask}`, 'sh']
      assert.equal(await startCommand(t, ['keys', 'export', '--raw'], { directory, env, through }).ended, 0)
    }
    const files = await readFiles(directory)
    assert.match(files['errors-022'] ?? '', /chmod 600/)
    assert.equal(files['errors-077'], '')
  })
})
