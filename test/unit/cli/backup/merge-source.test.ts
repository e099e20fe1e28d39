import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { constants } from 'node:fs'
import { chmod, open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import { openMergeSource } from '../../../../src/cli/backup/merge-source.ts'
import { DUMP_END, DUMP_START } from '../../../../src/db/dump/read-dump.ts'
import { getServerPaths } from '../../../../src/db/embedded/data-directory.ts'
import { createFiles } from '../../../helpers/cli/node-files.ts'
import { defer } from '../../../helpers/defer.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const DUMP = `${DUMP_START}\nCOPY public.prices (id) FROM stdin;\n0x01\n\\.\n${DUMP_END}\n`

async function countRows(source: string): Promise<number> {
  const options = { logger: new RecordingLogger(), warn: assert.fail, onRead: () => undefined }
  const batches = await Array.fromAsync(await openMergeSource(source, options))
  return batches.flatMap(({ lines }) => lines).length
}

async function countFileRows(t: TestContext, content: string | Buffer): Promise<number> {
  const file = join(await createFiles(t, {}), 'source')
  await writeFile(file, content)
  return await countRows(file)
}

describe("a merge's source", () => {
  it('is refused with the next step if it is in another format, or only contains a dump', async (t) => {
    assert.equal(await countFileRows(t, DUMP), 1)
    await assert.rejects(countFileRows(t, Buffer.from(`\uFEFF${DUMP}`, 'utf16le')), /iconv -f UTF-16/)
    await assert.rejects(countFileRows(t, zstdCompressSync(DUMP)), /zstd -dc/)

    const folder = await createFiles(t, { 'prices.dump': 'PGDMP', 'keys.tar': '' })
    await assert.rejects(countRows(folder), /prices\.dump/)
    await assert.rejects(countFileRows(t, execFileSync('tar', ['-C', folder, '-cf', '-', '.'])), /prices\.dump/)
  })

  it('is refused without printing its password if it is a wrong URL', async () => {
    for (const url of ['postgres://user:hunter2@127.0.0.1:1/prices', 'host=127.0.0.1 port=x password=hunter2']) {
      await assert.rejects(countRows(url), { code: 'unreadable', message: /^(?!.*(?:hunter2|GP_DATABASEURL))/s })
    }
  })

  it('goes through pg_restore if it is an archive, which must succeed', async (t) => {
    const script = '#!/bin/sh\nread -r _ code; /bin/cat ${4:+"$4/toc.dat"}; exit "${code:-0}"'
    const bin = await createFiles(t, { pg_restore: script })
    await chmod(join(bin, 'pg_restore'), 0o755)
    const { PATH } = process.env
    defer(t, () => Object.assign(process.env, { PATH }))
    process.env['PATH'] = bin

    assert.equal(await countFileRows(t, `PGDMP 0\n${DUMP}`), 1)
    assert.equal(await countFileRows(t, `toc.dat\0\n${DUMP}`), 1)
    assert.equal(await countRows(await createFiles(t, { 'toc.dat': DUMP })), 1)
    await assert.rejects(countFileRows(t, `PGDMP 1\n${DUMP}`), { code: 'unreadable' })
  })

  it('is refused if it is the folder of a running Postgres', async (t) => {
    const folder = await createFiles(t, { 'data/PG_VERSION': '18' })
    const { lease } = getServerPaths(folder)
    execFileSync('mkfifo', [lease])
    await using _watcher = await open(lease, constants.O_RDONLY | constants.O_NONBLOCK)
    await assert.rejects(countRows(folder), { code: 'running' })
  })
})
