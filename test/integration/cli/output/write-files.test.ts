import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmod, chown, readFile, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { writeOutputFile } from '../../../../src/cli/output/write-files.ts'
import { openSmallDisk } from '../../../helpers/cluster/small-disk.ts'
import { defer } from '../../../helpers/defer.ts'

const ROOT = 0
const NOBODY = 65_534

/** Returns undefined if the test is skipped, because it can't mount a disk. */
async function createEarlierFile(t: TestContext) {
  const disk = await openSmallDisk(t)
  if (disk === undefined) return undefined
  const file = join(disk.directory, 'check.html')
  await writeFile(file, 'earlier')
  return { disk, file }
}

async function writeAs(userId: number, file: string): Promise<void> {
  process.seteuid?.(userId)
  try {
    await writeOutputFile(file, 'new')
  } finally {
    process.seteuid?.(ROOT)
  }
}

describe('replacing a file', () => {
  it('keeps the earlier file on a full disk', async (t) => {
    const earlier = await createEarlierFile(t)
    if (earlier === undefined) return
    earlier.disk.fill()
    await assert.rejects(writeOutputFile(earlier.file, 'x'.repeat(100_000)), /ENOSPC/)
    assert.equal(await readFile(earlier.file, 'utf8'), 'earlier')
  })

  for (const { name, writer, owner, directoryMode } of [
    { name: "as root, for a user's file", writer: ROOT, owner: NOBODY, directoryMode: 0o755 },
    { name: "as a user, for another user's file", writer: NOBODY, owner: ROOT, directoryMode: 0o777 },
    { name: 'in a read-only directory', writer: NOBODY, owner: NOBODY, directoryMode: 0o555 },
  ]) {
    it(`works and keeps the owner ${name}`, async (t) => {
      const earlier = await createEarlierFile(t)
      if (earlier === undefined) return
      const { disk, file } = earlier
      await chown(file, owner, owner)
      await chmod(file, 0o666)
      await chmod(disk.directory, directoryMode)

      await writeAs(writer, file)
      const { uid, gid } = await stat(file)
      assert.deepEqual([await readFile(file, 'utf8'), uid, gid], ['new', owner, owner])
      assert.deepEqual(await readdir(disk.directory), ['check.html'])
    })
  }

  it('is refused if the file is read-only', async (t) => {
    const earlier = await createEarlierFile(t)
    if (earlier === undefined) return
    const { disk, file } = earlier
    for (const path of [disk.directory, file]) await chown(path, NOBODY, ROOT)
    await chmod(file, 0o444)
    await assert.rejects(writeAs(NOBODY, file), /EACCES/)
    assert.equal(await readFile(file, 'utf8'), 'earlier')
  })

  it('works if the file is a mount point', async (t) => {
    const earlier = await createEarlierFile(t)
    if (earlier === undefined) return
    const { disk, file } = earlier
    execFileSync('mount', ['--bind', file, file])
    defer(t, () => void execFileSync('umount', [file]))
    await writeOutputFile(file, 'new')
    assert.equal(await readFile(file, 'utf8'), 'new')
    assert.deepEqual(await readdir(disk.directory), ['check.html'])
  })
})
