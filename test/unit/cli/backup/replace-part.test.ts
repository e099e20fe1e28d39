import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chown, constants, open, readdir, rename, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, describe, it } from 'node:test'
import { type SavedNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { type Part, PARTS, planSwap, replacePart } from '../../../../src/cli/backup/replace-part.ts'
import { moveAll } from '../../../../src/cli/backup/restore-draft.ts'
import { readVariables } from '../../../../src/cli/runtime.ts'
import { encryptKeystore } from '../../../../src/core/keys/keystore.ts'
import { lockFile } from '../../../../src/db/disk/sqlite.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { type Files, NODE_FILES, backUp, createFiles, readFiles } from '../../../helpers/cli/node-files.ts'
import { type TestSigner, alice, bob, carol } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const createKeystore = ({ address }: TestSigner, id = '') => JSON.stringify({ address: address.slice(2), id })

const SAVED: Files = { ...NODE_FILES, 'signing-key.json': createKeystore(alice), 'signers.txt': alice.address }
const CURRENT_DATABASE: Files = { 'postgres/password': 'newer', 'postgres/data/base/2': 'newer' }
const CURRENT_KEY: Files = { 'signing-key.json': createKeystore(alice, 'newer'), 'signing-key.password': 'newer' }
const CURRENT_STATE: Files = { 'node.sqlite': 'history', 'node.sqlite-wal': 'log', 'signers.txt': alice.address }
const UNRELATED: Files = { '.profile': 'mine', 'replaced-1/peer-key': 'older' }
const CURRENT: Files = { ...CURRENT_DATABASE, ...CURRENT_KEY, ...CURRENT_STATE, ...UNRELATED }

const ASSUMED_INTERVAL_MS = readVariables('intervalMs').intervalMs
const FIRST = firstVersion([alice, bob, carol].map((signer, index) => [signer, `member${index}`]))
const ALL_MEMBERS = FIRST.version.members.map(({ signer, name }) => ({ signer, name }))
const OTHER_MEMBERS = ALL_MEMBERS.filter(({ signer }) => signer !== alice.address)
const WITHOUT_ALICE = nextVersion(FIRST, { members: OTHER_MEMBERS, minimum: 2, firstRound: 10 }, [alice, bob, carol])

const getRoundTomorrow = (intervalMs: number) => getRoundAt(Date.now() + DAY_MS, intervalMs)

async function createTar(t: TestContext, files = SAVED): Promise<Buffer> {
  return (await backUp(await createFiles(t, files))).tar
}

async function replace(dataDir: string, part: Part, tar: Buffer) {
  const warnings: string[] = []
  const target = { dataDir, logger: new RecordingLogger(), warn: (message: string) => void warnings.push(message) }
  return { ...(await replacePart(target, part, Readable.from([tar]))), warnings }
}

async function assertRefused(dataDir: string, part: Part, tar: Buffer, code: string): Promise<void> {
  const listFolders = async () => (await readdir(dataDir)).filter((name) => /^(?:replaced-|\.restoring)/.test(name))
  const before = [await readFiles(dataDir), await listFolders()]
  await assert.rejects(replace(dataDir, part, tar), { code })
  assert.deepEqual([await readFiles(dataDir), await listFolders()], before)
}

function selectFiles(files: Files, prefix: string): Files {
  return Object.fromEntries(Object.entries(files).filter(([path]) => path.startsWith(prefix)))
}

async function createMember(t: TestContext, root: SavedNetwork['root'], chain: VersionChain): Promise<string> {
  const dataDir = await createFiles(t, CURRENT)
  const decisions = { change: undefined, approval: undefined, signed: undefined }
  const network = FIRST.version.network
  await writeNetwork(dataDir, { network, name: '', root, addresses: [], networkKey: undefined, chain, decisions })
  return dataDir
}

describe('replacing a part of a node', () => {
  for (const [part, replaced, restored] of [
    ['database', CURRENT_DATABASE, selectFiles(SAVED, 'postgres/')],
    ['key', CURRENT_KEY, selectFiles(SAVED, 'signing-key.')],
    ['all', { ...CURRENT_DATABASE, ...CURRENT_KEY, ...CURRENT_STATE }, SAVED],
  ] as const) {
    it(`${part}: moves the old files to a private folder, and keeps everything else`, async (t) => {
      const dataDir = await createFiles(t, CURRENT)
      const { folder = assert.fail(), warnings } = await replace(dataDir, part, await createTar(t))

      assert.match(basename(folder), /^replaced-/)
      assert.equal((await stat(folder)).mode & 0o077, 0)
      assert.deepEqual(await readFiles(folder), replaced)
      await rm(folder, { recursive: true })
      const kept = Object.entries(CURRENT).filter(([path]) => !(path in replaced))
      assert.deepEqual(await readFiles(dataDir), { ...Object.fromEntries(kept), ...restored })
      assert.deepEqual(warnings, [])
    })
  }

  it('all: moves away every file about the past of the node, even if the backup has none', async (t) => {
    const stateNames = ['peer-key', 'network.json', 'node.sqlite-shm', 'external-database', 'stored-days']
    const state = Object.fromEntries(stateNames.map((name) => [name, 'old']))
    const evidence = { 'evidence/1.json': 'proof' }
    const dataDir = await createFiles(t, { ...CURRENT, ...state, ...evidence })
    const { folder = assert.fail() } = await replace(dataDir, 'all', await createTar(t))
    await rm(folder, { recursive: true })
    assert.deepEqual(await readFiles(dataDir), { ...SAVED, ...UNRELATED, ...evidence })
  })

  it('creates no folder if the part is lost', async (t) => {
    for (const part of ['database', 'key'] as const) {
      const dataDir = await createFiles(t, CURRENT_STATE)
      const { folder, warnings } = await replace(dataDir, part, await createTar(t))
      assert.deepEqual([folder, warnings], [undefined, []])
      assert.ok(!(await readdir(dataDir)).join().includes('replaced-'))
    }
  })

  it("gives everything to the directory's owner", { skip: process.getuid?.() !== 0 && 'needs root' }, async (t) => {
    const dataDir = await createFiles(t, CURRENT)
    await chown(dataDir, 1234, 1234)
    const { folder = assert.fail() } = await replace(dataDir, 'database', await createTar(t))
    for (const file of [folder, join(dataDir, 'node.lock'), join(dataDir, 'postgres/password')]) {
      assert.equal((await stat(file)).uid, 1234, file)
    }
  })

  it('refuses while the node runs, or its Postgres starts', async (t) => {
    const tar = await createTar(t)
    for (const lock of ['node.lock', 'postgres/start.lock']) {
      const dataDir = await createFiles(t, CURRENT)
      using _lock = { [Symbol.dispose]: lockFile(join(dataDir, lock)) ?? assert.fail() }
      await assertRefused(dataDir, 'key', tar, 'running')
    }
  })

  it('refuses while Postgres runs in another container, but not after it was killed', async (t) => {
    const [dataDir, tar] = [
      await createFiles(t, { ...CURRENT, 'postgres/data/postmaster.pid': '0' }),
      await createTar(t),
    ]
    const pipe = join(dataDir, 'postgres/users.pipe')
    execFileSync('mkfifo', [pipe])
    {
      await using _watcher = await open(pipe, constants.O_RDONLY | constants.O_NONBLOCK)
      await assertRefused(dataDir, 'database', tar, 'running')
    }
    await replace(dataDir, 'database', tar)
  })

  it('refuses a directory of a cluster, or without a node', async (t) => {
    const tar = await createTar(t)
    await assertRefused(await createFiles(t, { ...CURRENT, 'cluster.lock': '' }), 'database', tar, 'cluster')
    await assertRefused(await createFiles(t, UNRELATED), 'all', tar, 'not-a-node')
  })

  it("refuses a backup that is cut off, or doesn't have the part", async (t) => {
    const [dataDir, tar] = [await createFiles(t, CURRENT), await createTar(t)]
    for (const part of PARTS) await assertRefused(dataDir, part, tar.subarray(0, -1), 'cut-off')
    const withoutParts = await createTar(t, { 'peer-key': '' })
    await assertRefused(dataDir, 'database', withoutParts, 'missing-part')
    await assertRefused(dataDir, 'key', withoutParts, 'missing-part')
    const withoutTables = await createTar(t, { 'postgres/data/global/pg_control': '' })
    await assertRefused(dataDir, 'database', withoutTables, 'missing-part')
    await assertRefused(dataDir, 'all', withoutTables, 'missing-part')
  })

  it('undoes its moves if one of them fails', async (t) => {
    const files = { current: 'current', restored: 'restored' }
    const directory = await createFiles(t, files)
    const move = (from: string, to: string) => ({ from: join(directory, from), to: join(directory, to) })
    const moves = [move('current', 'old'), move('restored', 'current'), move('missing', 'other')]
    assert.throws(() => moveAll(moves), { code: 'ENOENT' })
    assert.deepEqual(await readFiles(directory), files)
  })

  it('leaves no usable key between its moves, so that a power failure cannot go unnoticed', async (t) => {
    const [dataDir, draft] = [await createFiles(t, CURRENT), await createFiles(t, SAVED)]
    const names = ['node.sqlite', 'postgres', 'signing-key.json', 'signing-key.password', 'signers.txt']
    const moves = planSwap(names, { dataDir, draft, folder: await createFiles(t, {}) })
    const countKeyFiles = () => Object.keys(CURRENT_KEY).filter((name) => existsSync(join(dataDir, name))).length
    for (const move of moves) {
      await rename(move.from, move.to)
      assert.equal(countKeyFiles() === 2, move === moves.at(-1), move.from)
    }
  })

  it("warns about each part that it moves away although the backup doesn't have it", async (t) => {
    const dataDir = await createFiles(t, { ...CURRENT, 'network.json': '{' })
    const { folder = assert.fail(), warnings } = await replace(dataDir, 'all', await createTar(t, { 'peer-key': '' }))
    for (const name of ['signing-key.json', 'signing-key.password', 'postgres', 'network.json']) {
      assert.ok(warnings.join().includes(join(folder, name)), name)
    }
  })

  it('warns about a link, an external database, a missing password and another list of signers', async (t) => {
    const tar = await createTar(t)
    const linked = await createFiles(t, CURRENT_KEY)
    await symlink(await createFiles(t, {}), join(linked, 'postgres'))
    assert.match((await replace(linked, 'database', tar)).warnings.join(), /symbolic link/)

    const external = await createFiles(t, { ...CURRENT, 'external-database': '' })
    assert.match((await replace(external, 'database', tar)).warnings.join(), /GP_DATABASEURL/)

    const withoutPassword = await createTar(t, { 'signing-key.json': createKeystore(alice) })
    assert.match((await replace(external, 'key', withoutPassword)).warnings.join(), /signing-key\.password/)

    const edited = await createFiles(t, { ...CURRENT, 'signers.txt': `${alice.address} ${bob.address}@-5` })
    assert.match((await replace(edited, 'all', tar)).warnings.join(), /signers\.txt/)
  })
})

describe("the backup's key", () => {
  it('is refused if signers.txt lists it only as a former signer, except for the database', async (t) => {
    const tar = await createTar(t)
    for (const formerSigner of [
      `${alice.address}@-9  # until yesterday`,
      `"${alice.address}@3-5";"${alice.address}@7-9"`,
      `# listed for less than a round: ${alice.address}@9-9`,
      `invalid\n${alice.address}@-9`,
    ]) {
      const dataDir = await createFiles(t, { ...CURRENT, 'signers.txt': `${bob.address}@10-\n${formerSigner}\n` })
      await assertRefused(dataDir, 'key', tar, 'retired-key')
      await assertRefused(dataDir, 'all', tar, 'retired-key')
      await replace(dataDir, 'database', tar)
    }
  })

  it('is accepted if it has returned, or is former only in a comment', async (t) => {
    const tar = await createTar(t)
    for (const list of [`${alice.address}@-5 ${alice.address}@9-`, `${alice.address} # was ${alice.address}@-5`]) {
      const dataDir = await createFiles(t, { ...CURRENT, 'signers.txt': list })
      assert.deepEqual((await replace(dataDir, 'key', tar)).warnings, [])
    }
  })

  it('is refused if network.json lists it only as a former member', async (t) => {
    const tar = await createTar(t)
    const root = { kind: 'version', id: FIRST.id } as const
    await assertRefused(await createMember(t, root, [FIRST, WITHOUT_ALICE]), 'all', tar, 'retired-key')
    const configured = { kind: 'configured', version: WITHOUT_ALICE.version } as const
    await assertRefused(await createMember(t, configured, []), 'key', tar, 'retired-key')

    const returned = nextVersion(WITHOUT_ALICE, { members: ALL_MEMBERS, firstRound: 20 }, [alice, bob, carol])
    for (const chain of [[], [FIRST], [FIRST, WITHOUT_ALICE, returned]]) {
      assert.deepEqual((await replace(await createMember(t, root, chain), 'key', tar)).warnings, [])
    }
  })

  it('is accepted with a warning until its last round, unless the node has another key', async (t) => {
    const tar = await createTar(t)
    const firstRound = getRoundTomorrow(FIRST.version.interval)
    const leaving = nextVersion(FIRST, { members: OTHER_MEMBERS, minimum: 2, firstRound }, [alice, bob, carol])
    for (const dataDir of [
      await createMember(t, { kind: 'version', id: FIRST.id }, [FIRST, leaving]),
      await createFiles(t, { ...CURRENT, 'signers.txt': `${alice.address}@-${getRoundTomorrow(ASSUMED_INTERVAL_MS)}` }),
    ]) {
      await assertRefused(dataDir, 'all', tar, 'retired-key')
      assert.equal((await replace(dataDir, 'key', tar)).warnings.length, 1)
      await writeFile(join(dataDir, 'signing-key.json'), createKeystore(bob))
      await assertRefused(dataDir, 'key', tar, 'retired-key')
    }
  })

  it("is refused before its last round if the node's key is unreadable, but not if it is lost", async (t) => {
    const tar = await createTar(t)
    const signers = `${alice.address}@-${getRoundTomorrow(ASSUMED_INTERVAL_MS)}`
    const dataDir = await createFiles(t, { ...CURRENT, 'signers.txt': signers })
    await writeFile(join(dataDir, 'signing-key.json'), '{')
    await assertRefused(dataDir, 'key', tar, 'retired-key')
    await rm(join(dataDir, 'signing-key.json'))
    assert.equal((await replace(dataDir, 'key', tar)).warnings.length, 1)
  })

  it('is refused if its last round only seems to be ahead, because the rounds are shorter than assumed', async (t) => {
    const lastRound = getRoundAt(Date.now() - DAY_MS, ASSUMED_INTERVAL_MS / 2)
    const dataDir = await createFiles(t, { ...CURRENT, 'signers.txt': `${alice.address}@-${lastRound}` })
    await assertRefused(dataDir, 'key', await createTar(t), 'retired-key')
  })

  it("is recognized even if its keystore doesn't state its address", async (t) => {
    const password = new SecretValue('secret')
    const keystore = JSON.parse(await encryptKeystore(alice.privateKey, { password, cost: 'light' }))
    const tar = await createTar(t, {
      ...SAVED,
      'signing-key.json': JSON.stringify({ ...keystore, address: undefined }),
    })
    const dataDir = await createFiles(t, { ...CURRENT, 'signers.txt': `${alice.address}@-9` })
    await assertRefused(dataDir, 'key', tar, 'retired-key')
  })

  it("is restored with a warning if it can't be checked", async (t) => {
    const tar = await createTar(t)
    for (const [name, content] of [
      ['signers.txt', ''],
      ['signers.txt', `${bob.address} 0x12`],
      ['signers.txt', '\0'.repeat(99)],
      ['network.json', '{'],
    ] as const) {
      const { warnings } = await replace(await createFiles(t, { ...CURRENT, [name]: content }), 'key', tar)
      assert.ok(warnings.length === 1 && warnings.join().includes(name), content)
    }
    const withUnreadableKey = await createTar(t, NODE_FILES)
    assert.equal((await replace(await createFiles(t, CURRENT), 'key', withUnreadableKey)).warnings.length, 1)
  })

  it("gets a warning if it differs from the node's", async (t) => {
    const tar = await createTar(t)
    for (const part of PARTS) {
      const dataDir = await createFiles(t, { ...CURRENT, 'signing-key.json': createKeystore(bob) })
      assert.match(
        (await replace(dataDir, part, tar)).warnings.join(),
        new RegExp(`${alice.address}.*${bob.address}`, 'i'),
      )
    }
  })
})
