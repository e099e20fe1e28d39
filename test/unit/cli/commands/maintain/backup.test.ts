import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmod, readFile, readdir, rm, stat, symlink, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { mockRunningNode } from '../../../../helpers/cli/mock-node.ts'
import { type Files, NODE_FILES, createFiles, readFiles } from '../../../../helpers/cli/node-files.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'

const SILENT_SUCCESS = { exitCode: 0, stdout: '', stderr: '' }
const WITH_ALICE_KEY = { ...NODE_FILES, 'signing-key.json': JSON.stringify({ address: alice.address.slice(2) }) }

async function openNode(t: TestContext, nodeFiles: Files = NODE_FILES, otherFiles: Files = {}) {
  const [dataDir, directory] = [await createFiles(t, nodeFiles), await createFiles(t, otherFiles)]
  const run = (...args: string[]) => runCli(args, { directory })
  const backUp = (...flags: string[]) => run('backup', 'node.tar', '--data-dir', dataDir, ...flags)
  return { dataDir, directory, run, backUp }
}

describe('gossip-price backup', () => {
  it('replaces a file that others could read with a private one, and prints nothing', async (t) => {
    const { directory, backUp } = await openNode(t, NODE_FILES, { 'node.tar': 'previous' })
    await chmod(join(directory, 'node.tar'), 0o644)
    assert.deepEqual(await backUp(), SILENT_SUCCESS)
    assert.equal((await stat(join(directory, 'node.tar'))).mode & 0o777, 0o600)
    assert.ok((await readFile(join(directory, 'node.tar'))).includes('./signing-key.json'))
  })

  it('keeps the previous backup, and leaves no draft, if it fails halfway', async (t) => {
    const { dataDir, directory, backUp } = await openNode(t, NODE_FILES, { 'node.tar': 'previous' })
    await symlink('unmounted', join(dataDir, 'postgres/data/pg_wal'))
    assert.equal((await backUp()).exitCode, 1)
    assert.deepEqual(await readFiles(directory), { 'node.tar': 'previous' })
  })

  it('gives a file without prices another name, even if it is the first, except with --without-database', async (t) => {
    const { directory, backUp } = await openNode(t, { ...NODE_FILES, 'external-database': '' })
    for (const flags of [[], ['--quiet']]) assert.equal((await backUp(...flags)).exitCode, 1)
    assert.notEqual((await backUp('--database', '')).exitCode, 0)
    assert.deepEqual(await readdir(directory), ['node.tar.keys-only-1', 'node.tar.keys-only-2'])

    assert.deepEqual(await backUp('--without-database'), SILENT_SUCCESS)
    assert.ok((await readFile(join(directory, 'node.tar'))).includes('./signing-key.json'))
  })

  it('fails if the node has lost its GP_DATABASEURL', async (t) => {
    const { dataDir, backUp } = await openNode(t, { ...NODE_FILES, 'external-database': 'node@127.0.0.1:1/prices' })
    await mockRunningNode(t, dataDir, {})
    const { exitCode, stderr } = await backUp()
    assert.equal(exitCode, 1)
    assert.match(stderr, /without GP_DATABASEURL/)
  })

  it("warns about a key that a stopped node's variables select, without printing it", async (t) => {
    const { dataDir, directory } = await openNode(t)
    const options = { directory, env: { GP_DATADIR: dataDir, GP_PRIVATEKEY: '12'.repeat(32) } }
    const { exitCode, stderr } = await runCli(['backup', 'node.tar'], options)
    assert.deepEqual([exitCode, stderr.includes('GP_PRIVATEKEY'), stderr.includes('1212')], [0, true, false])
    assert.deepEqual(await runCli(['backup', 'node.tar', '--quiet'], options), SILENT_SUCCESS)
  })

  it('warns if the running node signs with another key, even with --quiet', async (t) => {
    for (const [{ address }, warning] of [
      [alice, /^$/],
      [bob, new RegExp(bob.address, 'i')],
    ] as const) {
      const { dataDir, backUp } = await openNode(t, WITH_ALICE_KEY)
      await mockRunningNode(t, dataDir, { key: { address, isManaged: false } })
      const { exitCode, stderr } = await backUp('--quiet')
      assert.equal(exitCode, 0)
      assert.match(stderr, warning)
    }
  })

  it('warns if the running node knows that prices are missing, even with --quiet, and still succeeds', async (t) => {
    const { dataDir, directory, backUp } = await openNode(t, WITH_ALICE_KEY)
    await mockRunningNode(t, dataDir, { missingPrices: 'the days from 2026-01-01 are gone' })
    const { exitCode, stderr } = await backUp('--quiet')
    assert.deepEqual([exitCode, stderr.includes('2026-01-01'), await readdir(directory)], [0, true, ['node.tar']])
  })

  it('hides with --quiet that the key is elsewhere, but not that it is lost', async (t) => {
    for (const isManaged of [false, true]) {
      const { dataDir, backUp } = await openNode(t)
      await rm(join(dataDir, 'signing-key.json'))
      await mockRunningNode(t, dataDir, { key: { address: alice.address, isManaged } })
      assert.match((await backUp()).stderr, /signing-key\.json/)
      assert.equal((await backUp('--quiet')).stderr !== '', isManaged)
    }
  })

  it("mentions a stopped node's missing key even with --quiet, unless a variable selects another one", async (t) => {
    const { dataDir, directory, backUp } = await openNode(t)
    await rm(join(dataDir, 'signing-key.json'))
    assert.match((await backUp('--quiet')).stderr, /signing-key\.json/)

    const env = { GP_DATADIR: dataDir, GP_KEYFILE: '/keys/signer.json' }
    assert.deepEqual(await runCli(['backup', 'node.tar', '--quiet'], { directory, env }), SILENT_SUCCESS)
  })

  it('hides no other warning with --quiet', async (t) => {
    const { backUp } = await openNode(t, { 'signing-key.json': '{}', 'old.tar': '' }, { '.env/not-a-file': '' })
    const { exitCode, stderr } = await backUp('--quiet')
    assert.equal(exitCode, 0)
    assert.match(stderr, /signing-key\.password.*\.env.*no database.*old\.tar/s)
  })

  it('refuses a terminal, a directory, a device and the data directory', async (t) => {
    const { dataDir, directory } = await openNode(t)
    for (const file of ['-', '', '.', 'new/', 'missing/node.tar', '/dev/null', join(dataDir, 'node.tar')]) {
      const { exitCode, stdout } = await runCli(['backup', file, '--data-dir', dataDir], {
        directory,
        terminals: ['stdout'],
      })
      assert.deepEqual([exitCode, stdout], [1, ''], file)
    }
    assert.deepEqual([await readdir(directory), await readFiles(dataDir)], [[], NODE_FILES])
  })
})

describe('gossip-price restore', () => {
  it('prints the last five sets of variables, and that the original node must not run', async (t) => {
    const lines = [1, 2, 3, 4, 5, 6].map((number) => `GP_NETWORK=name-${number}`)
    const { directory, dataDir, run, backUp } = await openNode(t, { ...NODE_FILES, 'past-variables': lines.join('\n') })
    await backUp()
    for (const flags of [[], ['--replace', 'all']]) {
      const { exitCode, stderr } = await run('restore', 'node.tar', '--data-dir', 'new', ...flags)
      assert.deepEqual([exitCode, stderr.match(/GP_NETWORK=\S+/g)], [0, lines.slice(1)])
      assert.match(stderr, /conflicting prices/)
      if (flags.length === 0) assert.deepEqual(await readFiles(join(directory, 'new')), await readFiles(dataDir))
    }
  })

  it('says how old the backup is, whatever the time of its file is', async (t) => {
    const { dataDir, run, backUp } = await openNode(t)
    t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2026, 0, 31, 4, 55) })
    await backUp()
    t.mock.timers.setTime(Date.UTC(2026, 2, 30, 12))
    for (const flags of [['new'], ...['all', 'key', 'database'].map((part) => [dataDir, '--replace', part])]) {
      const { stderr } = await run('restore', 'node.tar', '--data-dir', ...flags)
      assert.match(stderr, /2026-01-31T04:55:00Z, 58 days/, flags.join(' '))
    }
  })

  it("gives the time of the newest file if the tar doesn't record its own", async (t) => {
    const { dataDir, directory, run } = await openNode(t, {
      'peer-key': '',
      'signing-key.json': '{}',
      'signers.txt': '',
    })
    for (const [name, year] of [
      ['peer-key', 2020],
      ['signers.txt', 2022],
      ['signing-key.json', 2021],
    ] as const) {
      await utimes(join(dataDir, name), 0, new Date(Date.UTC(year, 0)))
    }
    execFileSync('tar', ['-cf', join(directory, 'node.tar'), '-C', dataDir, '.'])
    assert.match((await run('restore', 'node.tar', '--data-dir', 'new')).stderr, /newest file.*2022-01-01T00:00:00Z/)
  })

  it("doesn't take the variables of a node that it replaces for the backup's", async (t) => {
    const { run, backUp } = await openNode(t)
    await backUp()
    const mistake = await createFiles(t, { 'peer-key': '', 'past-variables': 'GP_NETWORK=mistake' })
    const { exitCode, stderr } = await run('restore', 'node.tar', '--data-dir', mistake, '--replace', 'all')
    assert.deepEqual([exitCode, stderr.includes('GP_NETWORK=')], [0, false])
  })

  it('replaces only the part that it is told to, and otherwise advises the command that would work', async (t) => {
    const { run, backUp } = await openNode(t)
    await backUp()
    const used = { ...NODE_FILES, 'signing-key.password': 'newer', 'postgres/password': 'newer', 'node.sqlite': '' }
    const dataDir = await createFiles(t, used)
    const restore = (...flags: string[]) => run('restore', 'node.tar', '--data-dir', dataDir, ...flags)
    const database = ['--database', 'postgres://127.0.0.1:1/prices']

    for (const [flags, advice] of [
      [[], /--replace/],
      [database, /^(?!.*--replace).*gossip-price merge.*Restore over an existing node/s],
      [[...database, '--replace', 'all'], /gossip-price merge/],
      [['--database', ''], /--database/],
      [['--data-dir', ''], /--data-dir/],
    ] as const) {
      const { exitCode, stderr } = await (flags[0] === '--data-dir'
        ? run('restore', 'node.tar', ...flags)
        : restore(...flags))
      assert.notEqual(exitCode, 0)
      assert.match(stderr, advice)
    }
    assert.deepEqual(await readFiles(dataDir), used)

    assert.match((await restore('--replace', 'database')).stderr, /replaced-/)
    const files = await readFiles(dataDir)
    assert.deepEqual(
      [files['postgres/password'], files['signing-key.password'], files['node.sqlite']],
      ['secret', 'newer', ''],
    )

    assert.match((await restore('--replace', 'key')).stderr, /conflicting prices/)
    assert.deepEqual(
      await Promise.all(['signing-key.password', 'node.sqlite'].map((name) => readFile(join(dataDir, name), 'utf8'))),
      ['secret', ''],
    )
  })
})
