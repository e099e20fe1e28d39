import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { runProgram } from '../../helpers/cli/npm.ts'
import { Document } from '../../helpers/documents.ts'
import { findExecutable } from '../../helpers/find-executable.ts'
import { skipUnless } from '../../helpers/required-tools.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const UPDATE = new Document('docs/docker-compose.md').getBlock('## Upgrade the cluster').trim()
const GO_BACK_AND_RESTART = new Document('docs/upgrading.md')
  .getBlock('### Go back with Docker Compose')
  .replace('COMMIT', 'HEAD~')
const [GO_BACK] = GO_BACK_AND_RESTART.split(/&&\s+docker/)

/** Creates a clone of release 2, whose origin has release 3. In a command, `write A B` sets the first and last line of its only file. */
async function createClone(t: TestContext) {
  const directory = await temporaryDirectory(t)
  const env = { GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' }
  const prelude = String.raw`unset GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE; write() { printf '%s\n' "$1" - - - "$2" > file; }`
  const run = (commands: string) => runProgram(['sh', '-ec', `${prelude}; ${commands}`], { directory, env })
  const { exitCode, stderr } = await run(`
    release() { write "$1" four; git add file; git -c user.name=Test -c user.email=test@example.com commit -m "$1"; }
    git init --initial-branch main origin; cd origin
    release 1; release 2; git clone . ../clone; release 3`)
  assert.equal(exitCode, 0, stderr)
  return (commands: string) => run(`cd clone; ${commands}`)
}

describe('updating a clone', { skip: skipUnless(findExecutable('git') !== undefined, 'needs git') }, () => {
  for (const [situation, prepare] of Object.entries({ 'on the branch': 'true', 'after going back': GO_BACK })) {
    it(`keeps an edit ${situation}`, async (t) => {
      const run = await createClone(t)
      assert.equal((await run(`write 2 five && ${prepare} && ${UPDATE}`)).exitCode, 0)
      assert.equal((await run('xargs < file')).stdout, '3 - - - five\n')
    })

    it(`stops until a conflict ${situation} is resolved`, async (t) => {
      const run = await createClone(t)
      await run(`${prepare}; write mine five`)
      assert.notEqual((await run(UPDATE)).exitCode, 0)
      assert.notEqual((await run(UPDATE)).exitCode, 0)
      assert.match((await run('cat file')).stdout, /mine/)
      assert.equal((await run(`write 3 five; git reset; ${UPDATE}`)).exitCode, 0)
    })
  }

  for (const [name, check, isStopped] of [
    ['stops nothing if the previous release refuses .env', 'false', false],
    ['goes back if the previous release accepts .env', 'true', true],
  ] as const) {
    it(name, async (t) => {
      const run = await createClone(t)
      const docker = `docker() { echo "$*"; [ "$*" != "compose run --rm --no-deps settings" ] || ${check}; }`
      const { stdout } = await run(`${docker}; ${GO_BACK_AND_RESTART}`)
      assert.equal(/ stop$/m.test(stdout), isStopped, stdout)
    })
  }

  it('does not go back with a conflict', async (t) => {
    const run = await createClone(t)
    assert.equal((await run(`write mine five; ${GO_BACK}`)).exitCode, 1)
  })
})
