import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { runProcess } from '../../../../helpers/cli/run-cli.ts'
import { THIS_VERSION } from '../../../../helpers/cluster/release.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

it('verify without - refuses a redirected proof, and reports other input without consuming it', async (t) => {
  const database = await createTestDatabase(t)
  const cwd = await temporaryDirectory(t)
  await writeFile(join(cwd, 'proof.json'), Buffer.from('\uFEFF\r\n{}', 'utf16le'))
  await writeFile(join(cwd, 'receipt.html'), '<!doctype html>')
  await writeFile(join(cwd, 'list.txt'), 'from the file\n')
  const script = `
    verify() { "$0" "$MAIN" verify --json; }
    verify < proof.json 2> /dev/null; echo "$?"
    verify < receipt.html 2> /dev/null; echo "$?"
    verify # Node.js has passed a socket, which stays open.
    echo 'from the pipe' | { verify; cat; }
    { verify; cat; } < list.txt
    verify < /dev/null`
  const env = { PATH: process.env['PATH'], MAIN: THIS_VERSION.main, GP_DATABASEURL: database.url }
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, process.execPath], { cwd, env })

  const lines = stdout.trim().split('\n')
  const results = lines.map((line) => (line.startsWith('{') ? JSON.parse(line).standardInputIgnored : line))
  assert.deepEqual(results, ['2', '2', true, true, 'from the pipe', true, 'from the file', undefined])
  assert.equal(stderr, '')
})

it('the summary for people mentions unread input, whether or not there are rows', async (t) => {
  const database = await createTestDatabase(t)
  const options = { directory: await temporaryDirectory(t), env: { GP_DATABASEURL: database.url }, stdin: '{}' }
  const verify = async () => (await runProcess(['verify', '--signers', 'anyone'], options)).stdout

  assert.match(await verify(), /standard input/)
  await openPriceTable(database).write([priceRow()])
  assert.match(await verify(), /standard input/)
})
