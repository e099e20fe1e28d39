import assert from 'node:assert/strict'
import { chmod, mkdir, readFile, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { getErrorCode } from '../../../src/lib/errors.ts'
import { ignoreMissingFile, syncDirectoryBlocking, syncToDisk, writeFileAtomically } from '../../../src/lib/files.ts'
import { mockFlushes } from '../../helpers/lib/flushes.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const OWNER_ONLY = 0o600

describe('writeFileAtomically and ignoreMissingFile', () => {
  it('writeFileAtomically replaces the file and leaves no temporary file', async (t) => {
    const directory = await temporaryDirectory(t)
    const file = join(directory, 'note')
    await writeFileAtomically(file, 'a longer one')
    await writeFileAtomically(file, 'another')
    assert.equal(await readFile(file, 'utf8'), 'another')
    assert.deepEqual(await readdir(directory), ['note'])
  })

  it('writeFileAtomically sets the file mode even if a temporary file with another mode exists', async (t) => {
    const file = join(await temporaryDirectory(t), 'secret')
    await writeFile(`${file}.new`, 'half')
    await chmod(`${file}.new`, 0o666)
    await writeFileAtomically(file, 'whole', { mode: OWNER_ONLY })
    assert.equal(await readFile(file, 'utf8'), 'whole')
    assert.equal((await stat(file)).mode & 0o777, OWNER_ONLY)
  })

  it('writeFileAtomically keeps the previous file if writing fails', async (t) => {
    const file = join(await temporaryDirectory(t), 'note')
    await writeFileAtomically(file, 'before')
    await mkdir(`${file}.new`)
    await assert.rejects(writeFileAtomically(file, 'after'))
    assert.equal(await readFile(file, 'utf8'), 'before')
  })

  it('ignoreMissingFile returns undefined for a missing file and rethrows any other error', async (t) => {
    const directory = await temporaryDirectory(t)
    assert.equal(await readFile(join(directory, 'none')).catch(ignoreMissingFile), undefined)
    await writeFileAtomically(join(directory, 'file'), '')
    assert.equal(await readFile(join(directory, 'file', 'below')).catch(ignoreMissingFile), undefined)
    await assert.rejects(readFile(directory).catch(ignoreMissingFile), (error) => getErrorCode(error) === 'EISDIR')
  })
})

describe('flushing', () => {
  it('may be unsupported for a directory, but not for a file', async (t) => {
    const directory = await temporaryDirectory(t)
    const file = join(directory, 'note')
    await writeFile(file, '')
    await mockFlushes(t, { directory: 'EINVAL', file: 'EINVAL' })
    await syncToDisk(directory)
    syncDirectoryBlocking(directory)
    await assert.rejects(syncToDisk(file), { code: 'EINVAL' })
  })

  it('a directory reports a failing disk', async (t) => {
    const directory = await temporaryDirectory(t)
    await mockFlushes(t, { directory: 'EIO' })
    await assert.rejects(syncToDisk(directory), { code: 'EIO' })
    assert.throws(() => syncDirectoryBlocking(directory), { code: 'EIO' })
  })
})
