import assert from 'node:assert/strict'
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, describe, it } from 'node:test'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { SqliteDatabase, lockFile, toNodeDiskError } from '../../../../src/db/disk/sqlite.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const PAGE_BYTES = 4_096

/** Creates a file with one table, whose only page is the second of the file. */
async function createDatabaseFile(t: TestContext): Promise<string> {
  const file = join(await temporaryDirectory(t), 'node.sqlite')
  using database = new DatabaseSync(file)
  database.exec('CREATE TABLE items (name TEXT NOT NULL); INSERT INTO items VALUES (1)')
  return file
}

describe('an open SQLite file', () => {
  it('reports corruption with its name from any read or write, and never forgets it', async (t) => {
    const file = await createDatabaseFile(t)
    using database = new SqliteDatabase(file)
    writeFileSync(file, readFileSync(file).fill(0, PAGE_BYTES))

    const corrupt = { code: 'corrupt', message: /node\.sqlite/ }
    assert.throws(() => database.all('SELECT * FROM items'), corrupt)
    assert.throws(() => database.getValue('SELECT name FROM items'), corrupt)
    assert.throws(() => database.write('INSERT INTO items VALUES (2)'), corrupt)
    database.exec('PRAGMA user_version = 1')
    assert.deepEqual([database.takeFailure()?.code, database.takeFailure()?.code], ['corrupt', 'corrupt'])
  })

  it('reports another failure once, and a constraint violation never', async (t) => {
    using database = new SqliteDatabase(await createDatabaseFile(t))
    assert.throws(() => database.write('INSERT INTO items VALUES (NULL)'))
    assert.equal(database.takeFailure(), undefined)

    database.exec('PRAGMA max_page_count = 2')
    assert.throws(() => database.write('INSERT INTO items VALUES (?)', 'x'.repeat(2 * PAGE_BYTES)), { code: 'full' })
    assert.deepEqual([database.takeFailure()?.code, database.takeFailure()], ['full', undefined])
  })
})

it('a restart replaces node.sqlite if an index does not match its table', async (t) => {
  const directory = await temporaryDirectory(t)
  const components = { clock: new ManualClock(), logger: new RecordingLogger() }
  const row = priceRow()
  const disk = new NodeDisk(components, { directory })
  disk.pendingRows.write({ keep: [], release: [row], reject: new Map() })
  disk.close()

  // The file contains the id once in the table and once in its index.
  const bytes = readFileSync(disk.file)
  bytes.write('1', bytes.lastIndexOf(row.attestation.id))
  writeFileSync(disk.file, bytes)

  const reopened = new NodeDisk(components, { directory })
  defer(t, () => reopened.close())
  assert.equal(readdirSync(directory).filter((name) => name.includes('.damaged-')).length, 1)
})

it('a corrupt lock file must be moved away, because no restart replaces it', async (t) => {
  const file = join(await temporaryDirectory(t), 'node.lock')
  writeFileSync(file, 'x'.repeat(PAGE_BYTES))
  assert.throws(() => lockFile(file), { code: 'corrupt', message: /move the file/ })
})

it('a damaged header of node.sqlite leads to the steps for deleting the file', async (t) => {
  const directory = await temporaryDirectory(t)
  const components = { clock: new ManualClock(), logger: new RecordingLogger() }
  const disk = new NodeDisk(components, { directory })
  disk.close()
  const intact = readFileSync(disk.file)

  // This is the last byte of SQLite's schema format.
  writeFileSync(disk.file, intact.with(47, 255))
  assert.throws(() => new NodeDisk(components, { directory }), { code: 'unusable', message: /Delete `node\.sqlite`/ })
})

it('an I/O error mentions the restart that a disk needs after it was disconnected', async (t) => {
  const error = Object.assign(new Error('disk I/O error'), { errcode: 778 })
  assert.match(toNodeDiskError(error, await createDatabaseFile(t)).message, /disconnected.*restart/)
})
