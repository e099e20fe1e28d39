import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { it } from 'node:test'
import { ROOT } from '../../helpers/documents.ts'
import { findExecutable } from '../../helpers/find-executable.ts'
import { skipUnless } from '../../helpers/required-tools.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const RECIPE_FILES = ['.env', 'sources.env', 'key.json', 'key.password', 'network.key', 'invitation.txt', 'url.txt']
const DATA_FILES = [
  'signing-key.json',
  'signing-key.password',
  'peer-key',
  'network.json',
  'connection.json',
  'external-database',
  'postgres/password',
]
const NODE_BACKUPS = ['node.tar', 'before-upgrade.tar']
const BACKUP_FILES = ['keys.tar', 'settings.tar', 'prices.dump', 'roles.sql']

const skip = skipUnless(findExecutable('git') !== undefined, 'git is not installed')

it('Git ignores the secrets of our recipes, and of a data or backup folder with any name', { skip }, async (t) => {
  const directory = await temporaryDirectory(t)
  await copyFile(join(ROOT, '.gitignore'), join(directory, '.gitignore'))
  const options = { cwd: directory, env: { PATH: process.env['PATH'] }, encoding: 'utf8', stdio: 'pipe' } as const
  execFileSync('git', ['init'], options)

  const secrets = [...RECIPE_FILES, ...NODE_BACKUPS, ...[...DATA_FILES, ...BACKUP_FILES].map((file) => `oslo/${file}`)]
  const ignored = execFileSync('git', ['check-ignore', '.env.example', ...secrets], options)
  assert.deepEqual(ignored.trim().split('\n'), secrets)
})
