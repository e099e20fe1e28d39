import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chown, mkdir, readFile, readdir, stat, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { type TestContext, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { type SavedNetwork, readNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { restoreBackup } from '../../../../src/cli/backup/restore-backup.ts'
import { gunzipIfCompressed, readTar, writeTar } from '../../../../src/cli/backup/tar-stream.ts'
import { TarTail } from '../../../../src/cli/backup/tar-tail.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { type Files, NODE_FILES, backUp, createFiles, readFiles } from '../../../helpers/cli/node-files.ts'
import { testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const END_MARKER_SIZE = 1_024

/** Returns the warnings. The first byte arrives on its own, as it can from a pipe. */
async function restore(dataDir: string, tar: Buffer): Promise<string[]> {
  const warnings: string[] = []
  const target = { dataDir, logger: new RecordingLogger(), warn: (message: string) => void warnings.push(message) }
  await restoreBackup(target, gunzipIfCompressed(Readable.from([tar.subarray(0, 1), tar.subarray(1)])))
  return warnings
}

function packWithTar(directory: string): Buffer {
  return execFileSync('tar', ['-C', directory, '-cf', '-', '.'])
}

/** Returns a backup without the entries whose path contains this text. */
function removeEntries(tar: Buffer, text: string): Promise<Buffer> {
  async function* filterItems() {
    let isKept = true
    for await (const item of readTar(Readable.from([tar]), new TarTail())) {
      if (!Buffer.isBuffer(item)) isKept = !item.path.includes(text)
      if (isKept) yield item
    }
  }
  return buffer(writeTar(filterItems()))
}

async function assertRefused(t: TestContext, tar: Buffer, code: string): Promise<void> {
  const dataDir = await temporaryDirectory(t)
  await assert.rejects(restore(dataDir, tar), { code })
  assert.deepEqual(await readdir(dataDir), ['node.lock'])
}

describe('restoring a backup', () => {
  it('brings back every file, from a tar or from gzip, and only for its owner', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    for (const input of [tar, gzipSync(tar)]) {
      const dataDir = join(await temporaryDirectory(t), 'new/node')
      assert.deepEqual(await restore(dataDir, input), [])
      assert.deepEqual(await readFiles(dataDir), NODE_FILES)
      for (const path of ['.', 'signing-key.password', 'postgres/data']) {
        assert.equal((await stat(join(dataDir, path))).mode & 0o077, 0, path)
      }
    }
  })

  it('reads a file from tar, but restores neither node.sqlite nor a link', async (t) => {
    const original = await createFiles(t, { ...NODE_FILES, 'node.sqlite': '', 'node.sqlite-wal': '' })
    await symlink('/', join(original, 'link'))
    const dataDir = await temporaryDirectory(t)
    const warnings = await restore(dataDir, packWithTar(original))
    assert.deepEqual(await readFiles(dataDir), NODE_FILES)
    assert.equal(warnings.length, 1)
  })

  it('withdraws an approval, and keeps what the node has signed', async (t) => {
    const { version } = TEST_CHAIN[0] ?? assert.fail()
    const network: SavedNetwork = {
      network: version.network,
      name: '',
      root: { kind: 'configured', version },
      draft: undefined,
      addresses: [],
      networkKey: undefined,
      chain: TEST_CHAIN,
      decisions: { change: getVersionChange(version), approval: undefined, signed: version },
    }
    const [original, dataDir] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    await writeNetwork(original, network)
    await restore(dataDir, (await backUp(original)).tar)

    const { chain, decisions } = (await readNetwork(testCurve, dataDir)) ?? assert.fail()
    assert.deepEqual([chain.length, decisions.change, decisions.signed], [2, undefined, version])
  })

  it("accepts a directory with other files, replaces none of them, and refuses one with a node's", async (t) => {
    const { tar } = await backUp(await createFiles(t, { ...NODE_FILES, '.profile': 'same', '.config/editor': 'old' }))
    const existing = { '.profile': 'same', '.config/editor': 'new' }
    const dataDir = await createFiles(t, { ...existing, '.restoring/peer-key': 'from a power failure' })
    assert.equal((await restore(dataDir, tar)).length, 1)
    assert.deepEqual(await readFiles(dataDir), { ...NODE_FILES, ...existing })

    for (const name of [
      'signing-key.json',
      'signing-key.password',
      'node.sqlite',
      'network.json',
      'postgres/password',
    ]) {
      const used = await createFiles(t, { [name]: 'newer' })
      await assert.rejects(restore(used, tar), { code: 'not-empty' })
      assert.deepEqual(await readFiles(used), { [name]: 'newer' })
    }
  })

  it("gives the files to the directory's owner", { skip: process.getuid?.() !== 0 && 'needs root' }, async (t) => {
    const dataDir = join(await temporaryDirectory(t), 'node')
    await mkdir(dataDir)
    await chown(dataDir, 1234, 1234)
    await restore(dataDir, (await backUp(await createFiles(t, NODE_FILES))).tar)
    for (const path of await readdir(dataDir, { recursive: true })) {
      assert.equal((await stat(join(dataDir, path))).uid, 1234, path)
    }
  })

  it('restores nothing from a file that is cut off, even between two entries', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    for (const length of [512, 1_024, 40_000, tar.length - END_MARKER_SIZE, tar.length - 1]) {
      await assertRefused(t, tar.subarray(0, length), 'cut-off')
    }
    await assertRefused(t, gzipSync(tar).subarray(0, -1), 'cut-off')
    for (const firstLostFile of ['./postgres/data/base/1', './postgres/data/pg_xact/0000']) {
      await assertRefused(t, Buffer.from(tar).fill(0, tar.indexOf(firstLostFile)), 'cut-off')
    }
  })

  it('reads a file that was compressed twice', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const dataDir = await temporaryDirectory(t)
    await restore(dataDir, gzipSync(gzipSync(tar)))
    assert.deepEqual(await readFiles(dataDir), NODE_FILES)
  })

  it('restores nothing from a corrupt file', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const header = tar.indexOf('./signers.txt')
    await assertRefused(t, Buffer.from(tar).fill('x', header, header + 1), 'corrupt')
    const compressed = gzipSync(tar)
    await assertRefused(t, compressed.fill(0, compressed.length - 8, compressed.length - 4), 'corrupt')
  })

  it("restores nothing if a file doesn't match its checksum", async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const table = tar.indexOf('xxxx')
    const list = tar.indexOf('./.restoring/sha256sums') + 512
    await assertRefused(t, Buffer.from(tar).fill('y', table, table + 1), 'corrupt')
    await assertRefused(t, Buffer.from(tar).fill(0, table, table + 8_192), 'corrupt')
    await assertRefused(t, Buffer.from(tar).fill('x', list, list + 1), 'corrupt')
    await assertRefused(t, await removeEntries(tar, 'signers.txt'), 'corrupt')
    await assertRefused(t, await removeEntries(tar, 'sha256sums'), 'cut-off')
  })

  it('restores a file that tar has added to the backup, with a warning', async (t) => {
    const added = { 'node.env': 'GP_NETWORK=acme' }
    const [directory, dataDir] = [await createFiles(t, added), await temporaryDirectory(t)]
    await writeFile(join(directory, 'node.tar'), (await backUp(await createFiles(t, NODE_FILES))).tar)
    execFileSync('tar', ['-rf', 'node.tar', 'node.env'], { cwd: directory })
    assert.match((await restore(dataDir, await readFile(join(directory, 'node.tar')))).join(), /node\.env/)
    assert.deepEqual(await readFiles(dataDir), { ...NODE_FILES, ...added })
  })

  it('warns if a file that tar has added overrides a checked file', async (t) => {
    const directory = await createFiles(t, { 'signing-key.json': 'other' })
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    for (const path of ['signing-key.json', './signing-key.json']) {
      await writeFile(join(directory, 'node.tar'), tar)
      execFileSync('tar', ['-rf', 'node.tar', path], { cwd: directory })
      const warnings = await restore(await temporaryDirectory(t), await readFile(join(directory, 'node.tar')))
      assert.match(warnings.join(), /signing-key\.json.*overrides/)
    }
  })

  it('warns if two backups were joined into one tar, as with tar -A', async (t) => {
    const { tar: first } = await backUp(await createFiles(t, NODE_FILES))
    const { tar: second } = await backUp(await createFiles(t, { ...NODE_FILES, 'signing-key.json': 'other' }))
    const joined = Buffer.concat([first.subarray(0, -END_MARKER_SIZE), second])
    assert.match((await restore(await temporaryDirectory(t), joined)).join(), /signing-key\.json.*overrides/)
  })

  it('does not mix the files of a cut-off backup into the backup that follows it', async (t) => {
    const { tar: first } = await backUp(await createFiles(t, { ...NODE_FILES, 'postgres/data/base/dropped': 'rows' }))
    const { tar: second } = await backUp(await createFiles(t, NODE_FILES))
    const cutOff = first.subarray(0, first.indexOf('./postgres/data/global/pg_control'))
    await assertRefused(t, Buffer.concat([cutOff, second]), 'corrupt')
  })

  it('verifies files with unusual names', async (t) => {
    const names = ['two\nlines', 'back\\slash', 'trailing ', 'é'.repeat(60), `${'d'.repeat(90)}/${'f'.repeat(90)}`]
    const files = { ...NODE_FILES, ...Object.fromEntries(names.map((name) => [name, name])) }
    const dataDir = await temporaryDirectory(t)
    await restore(dataDir, (await backUp(await createFiles(t, files))).tar)
    assert.deepEqual(await readFiles(dataDir), files)
  })

  it('reads a backup of release 1.15.0, which has no checksums and may have no tables', async (t) => {
    const tar = await removeEntries((await backUp(await createFiles(t, NODE_FILES))).tar, '.restoring')
    const dataDir = await temporaryDirectory(t)
    assert.deepEqual(await restore(dataDir, tar), [])
    assert.deepEqual(await readFiles(dataDir), NODE_FILES)

    await assertRefused(t, Buffer.from(tar).fill(0, tar.indexOf('./postgres/data/base/1')), 'cut-off')
    const withoutTables = await removeEntries(tar, 'data/base')
    assert.equal((await restore(await temporaryDirectory(t), withoutTables)).length, 1)
  })

  it('restores nothing if a header is erased, instead of dropping the files after it', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const unchecked = await removeEntries(tar, '.restoring')
    const lastFile = './postgres/data/global/pg_control'
    for (const file of ['./postgres/data/base/1', './postgres/data/empty', lastFile]) {
      for (const length of [512, 1_024]) {
        const erase = (input: Buffer) => Buffer.from(input).fill(0, input.indexOf(file), input.indexOf(file) + length)
        await assertRefused(t, erase(tar), 'cut-off')
        const leavesOnlyZeros = file === lastFile && length === 1_024
        await assertRefused(t, erase(unchecked), leavesOnlyZeros ? 'cut-off' : 'corrupt')
      }
    }
  })

  it('restores the first of two backups in one file, with a warning', async (t) => {
    const { tar: first } = await backUp(await createFiles(t, NODE_FILES))
    const { tar: second } = await backUp(await createFiles(t, { ...NODE_FILES, 'signers.txt': 'newer' }))
    const firstUnchecked = await removeEntries(first, '.restoring')
    for (const tars of [
      [first, second],
      [firstUnchecked, second],
      [firstUnchecked, await removeEntries(second, '.restoring')],
    ]) {
      const dataDir = await temporaryDirectory(t)
      assert.match((await restore(dataDir, Buffer.concat(tars))).join(), /several backups/)
      assert.deepEqual(await readFiles(dataDir), NODE_FILES)
    }
  })

  it('mentions several backups only after the first has passed its checks', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const table = tar.indexOf('xxxx')
    const input = Readable.from([Buffer.from(tar).fill('y', table, table + 1), tar])
    const target = { dataDir: await temporaryDirectory(t), logger: new RecordingLogger(), warn: assert.fail }
    await assert.rejects(restoreBackup(target, input), { code: 'corrupt' })
  })

  it('accepts what may be the rest of a tar only if checksums show that the backup is complete', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const paddedMessage = Buffer.from('Warning'.padEnd(4_096, '\0'))
    const dataDir = await temporaryDirectory(t)
    assert.equal((await restore(dataDir, Buffer.concat([tar, paddedMessage]))).length, 1)
    assert.deepEqual(await readFiles(dataDir), NODE_FILES)
    await assertRefused(t, Buffer.concat([await removeEntries(tar, '.restoring'), paddedMessage]), 'corrupt')
  })

  it('accepts zeros after the end, and warns about messages there', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    for (const [tail, warningCount] of [
      ['\0'.repeat(2_000), 0],
      ['Warning', 1],
      ['Warning\n'.repeat(128), 1],
    ] as const) {
      const dataDir = await temporaryDirectory(t)
      assert.equal((await restore(dataDir, Buffer.concat([tar, Buffer.from(tail)]))).length, warningCount)
      assert.deepEqual(await readFiles(dataDir), NODE_FILES)
    }
  })

  it("restores nothing from a file that isn't a node's usable backup", async (t) => {
    const pack = async (files: Files) => packWithTar(await createFiles(t, files))
    await assertRefused(t, Buffer.alloc(0), 'not-a-tar')
    await assertRefused(t, Buffer.from('PGDMP'.repeat(200)), 'not-a-tar')
    await assertRefused(t, await pack({ 'node1/signing-key.json': '' }), 'not-a-node')
    await assertRefused(t, await pack({ ...NODE_FILES, 'cluster.lock': '' }), 'cluster')
    await assertRefused(t, await pack({ ...NODE_FILES, 'postgres/data/postmaster.pid': '1' }), 'corrupt')
    await assertRefused(t, await pack({ ...NODE_FILES, 'network.json': '{' }), 'corrupt')

    const file = { type: 'File', size: 0, mode: 0o600, uid: 0, gid: 0, mtime: new Date(0) } as const
    const entries = [
      { ...file, path: 'peer-key' },
      { ...file, path: './a/../../signing-key.json' },
    ]
    await assertRefused(t, await buffer(writeTar(Readable.from(entries))), 'not-a-node')
  })
})
