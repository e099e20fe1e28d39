import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { THIS_VERSION } from '../../../../helpers/cluster/release.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

it('verify without - refuses a redirected proof, and reports other input without consuming it', async (t) => {
  const database = await createTestDatabase(t)
  const cwd = await temporaryDirectory(t)
  await writeFile(join(cwd, 'proof.json'), Buffer.from('\uFEFF\r\n{}', 'utf16le'))
  await writeFile(join(cwd, 'list.txt'), 'from the file\n')
  const script = `
    verify() { "$0" "$MAIN" verify --json; }
    verify < proof.json 2> /dev/null; echo "$?"
    echo 'from the pipe' | { verify; cat; }
    { verify; cat; } < list.txt
    verify < /dev/null`
  const env = { PATH: process.env['PATH'], MAIN: THIS_VERSION.main, GP_DATABASEURL: database.url }
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, process.execPath], { cwd, env })

  const lines = stdout.trim().split('\n')
  const results = lines.map((line) => (line.startsWith('{') ? JSON.parse(line).standardInputIgnored : line))
  assert.deepEqual(results, ['2', true, 'from the pipe', true, 'from the file', undefined])
  assert.equal(stderr, '')
})
