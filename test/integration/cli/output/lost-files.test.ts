import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { ROOT } from '../../../helpers/documents.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it('an installed package writes a key whose password comes from a deleted file, like a here-string of zsh', async (t) => {
  const directory = await temporaryDirectory(t)
  const installed = join(directory, 'node_modules/gossip-price')
  await cp(join(ROOT, 'dist'), join(installed, 'dist'), {
    recursive: true,
    filter: (path) => !path.includes('dist/cache'),
  })
  await cp(join(ROOT, 'package.json'), join(installed, 'package.json'))

  const script = `umask 077 && echo secret > password && exec < password && rm password &&
    "$@" keys new --light --out key.json --password-file /dev/stdin`
  const args = ['-c', script, 'sh', process.execPath, join(installed, 'dist/main.js')]
  const { stderr } = await promisify(execFile)('sh', args, { cwd: directory })
  assert.equal(stderr, '')
})
