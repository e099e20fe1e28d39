import assert from 'node:assert/strict'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { DAY_MS, findDayStartingAt } from '../../../../../src/lib/time.ts'
import { DAY_INDEX_PATH, VERSIONS_PATH } from '../../../../../src/protocol/days/day-files.ts'
import { toSignedVersionJson } from '../../../../../src/protocol/members/version-json.ts'
import { firstVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { createArchiveFiles, createSampleDays, serveFiles } from '../../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const FIRST_DAY = Math.floor(Date.now() / DAY_MS) - 5
const VERSION = firstVersion([
  [alice, 'alice'],
  [bob, 'bob'],
  [carol, 'carol'],
])
const PIN = ['--pin', VERSION.id]
const SIGNERS = ['--network', 'test-network', '--signers', [alice, bob, carol].map(({ address }) => address).join()]

async function setUp(t: TestContext) {
  const directory = await temporaryDirectory(t)
  await writeFile(
    join(directory, 'paid.csv'),
    `Time,Amount\n${findDayStartingAt(FIRST_DAY * DAY_MS)}T12:05:00Z,2 ETH\n`,
  )
  const files = createArchiveFiles(
    createSampleDays({ first: FIRST_DAY, count: 2 }),
    JSON.stringify([toSignedVersionJson(VERSION)]),
  )
  const run = (...args: string[]) => runCli(args, { directory })
  return { directory, files, run, server: await serveFiles(t, files) }
}

describe('value during an outage', () => {
  for (const path of [VERSIONS_PATH, 'v1/network', DAY_INDEX_PATH]) {
    it(`writes nothing, and reports the status, if ${path} fails`, async (t) => {
      const { directory, server, run } = await setUp(t)
      server.failingPaths.add(path)
      const { exitCode, stderr } = await run('value', 'paid.csv', '--url', server.url, ...SIGNERS)
      assert.deepEqual([exitCode, stderr.includes('503'), await readdir(directory)], [1, true, ['paid.csv']], stderr)
    })
  }

  it("takes the network's versions from another server, so that the proof can be checked against a fingerprint", async (t) => {
    const { files, server, run } = await setUp(t)
    server.failingPaths.add(VERSIONS_PATH)
    const other = await serveFiles(t, files)
    const valued = await run('value', 'paid.csv', '--url', server.url, other.url, ...PIN)
    assert.equal(valued.exitCode, 0, valued.stderr)
    const { exitCode, stderr } = await run('verify', 'paid-proof.html', ...PIN)
    assert.equal(exitCode, 0, stderr)
  })

  it('is not confused with an archive that has no versions', async (t) => {
    const { files, server, run } = await setUp(t)
    files.delete(VERSIONS_PATH)
    assert.equal((await run('value', 'paid.csv', '--url', server.url, ...SIGNERS)).exitCode, 0)
  })
})
