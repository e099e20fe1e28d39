import assert from 'node:assert/strict'
import { cp, lstat, mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { runOrFail, runProgram } from '../../helpers/cli/npm.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { createCheckout, createClone, createOfflineNpmEnv } from '../../helpers/cli/checkout.ts'

describe('npm start in a fresh clone', () => {
  const INSTALLING = /gossip-price: installing/

  it('installs again after an install was killed', async (t) => {
    const { directory, start } = await createClone(t)
    for (const name of ['bundler', 'minifier']) {
      await cp(join(directory, name), join(directory, 'node_modules', name), { recursive: true })
    }
    await rm(join(directory, 'node_modules/.package-lock.json'), { force: true })
    const deadPid = await runOrFail(['sh', '-c', 'echo $$'], { directory })
    await mkdir(join(directory, '.cache'))
    await writeFile(join(directory, '.cache/install.lock'), deadPid)

    const { exitCode, stderr } = await start()
    assert.equal(exitCode, 3)
    assert.match(stderr, INSTALLING)
  })

  it("shows npm's error and doesn't start if the install fails", async (t) => {
    const { directory, start } = await createClone(t)
    await rm(join(directory, 'package-lock.json'))
    const { exitCode, stdout, stderr } = await start()
    assert.deepEqual([exitCode, stdout], [1, ''])
    assert.match(stderr, /EUSAGE/)
  })
})

describe('installation', () => {
  it('builds the program when installing globally from a git URL, even over an earlier installation', async (t) => {
    const env = await createOfflineNpmEnv(t)
    const checkout = await createCheckout(t, env)
    const prefix = await temporaryDirectory(t)
    const options = { directory: prefix, env }
    for (const attempt of ['first install', 'upgrade']) {
      await runOrFail(['npm', 'install', '--global', '--prefix', prefix, `git+file://${checkout}`], options)
      const installed = join(prefix, 'lib/node_modules/gossip-price')
      assert.ok((await lstat(installed)).isDirectory(), `${attempt}: not a link to the temporary clone`)
      assert.deepEqual(await readdir(join(installed, 'dist')), ['commit.txt', 'main.js'], attempt)
      assert.equal(await runOrFail([join(prefix, 'bin/gossip-price')], options), 'built\n', attempt)
    }
  })

  it('fails with a single message when installing globally from a git URL on Node 20', async (t) => {
    const env = await createOfflineNpmEnv(t)
    const checkout = await createCheckout(t, env)
    const prefix = await temporaryDirectory(t)
    const preload = join(prefix, 'node-20.cjs')
    await writeFile(
      preload,
      `if (process.argv[1].endsWith('prepare.js')) Object.defineProperty(process.versions, 'node', { value: '20.19.0' })`,
    )
    const { exitCode, stderr } = await runProgram(
      ['npm', 'install', '--global', '--prefix', prefix, `git+file://${checkout}`],
      {
        directory: prefix,
        env: { ...env, NODE_OPTIONS: `--require ${JSON.stringify(preload)}` },
      },
    )
    assert.equal(exitCode, 78)
    assert.equal(stderr.match(/gossip-price needs Node 24 or newer .* run npm ci/g)?.length, 1, stderr)
    assert.doesNotMatch(stderr, / {4}at /)
  })

  it('builds the program in a checkout even if dev dependencies are omitted', async (t) => {
    const env = await createOfflineNpmEnv(t)
    const directory = await createCheckout(t, env)
    await runOrFail(['npm', 'ci', '--omit=dev'], { directory, env })
    assert.ok((await readdir(join(directory, 'dist'))).includes('main.js'))
  })
})
