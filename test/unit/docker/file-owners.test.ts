import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { createFakeEngine } from '../../helpers/docker/fake-engine.ts'

const BACK_UP = 'sh clone/docker/backup.sh'

/** Makes the scripts see the given user id, and records what they pass to `chown` without following links. */
async function runAs(t: TestContext, userId: number) {
  const engine = await createFakeEngine(t, { 'engine/given': '' })
  engine.addProgram('id', `echo ${userId}`)
  engine.addProgram('chown', '[ "$1" = -hRP ] && basename "$3" >> "$ENGINE/given"')
  const listGiven = (): string[] => engine.read('engine/given').replaceAll(/-\d.*/g, '-TIME').match(/.+/g) ?? []
  return { ...engine, listGiven }
}

describe('the owner of files that the backup scripts create', () => {
  it("is the clone's owner after root has made and restored a backup", async (t) => {
    const { succeed, write, listGiven } = await runAs(t, 0)
    await succeed(BACK_UP)
    assert.deepEqual(listGiven(), ['backups', '.gitignore', 'gossip-price-TIME'])

    write({
      'engine/given': '',
      'clone/.env': 'GP_NETWORK=newer',
      'clone/docker-compose.yaml': 'newer',
      'clone/package.json': '  "version": "99.0.0",\n',
    })
    await succeed('sh clone/docker/restore.sh clone/backups/*')
    assert.deepEqual(listGiven(), ['docker-compose.yaml.from-backup', '.env', 'replaced-TIME'])
  })

  it("is the clone's owner although root's first attempt could not write anything", async (t) => {
    const { run, succeed, read, listGiven } = await runAs(t, 0)
    const { stderr } = await run(`trap '' XFSZ; ulimit -f 0; sh clone/docker/restore.sh .`)
    assert.match(stderr, /free space/)
    await succeed(BACK_UP)
    assert.equal(read('clone/backups/.gitignore'), '*\n')
    assert.ok(listGiven().includes('.gitignore'))
  })

  it('stays root outside the clone, even behind a link', async (t) => {
    const { succeed, listGiven } = await runAs(t, 0)
    await succeed(`mkdir clone-2 disk && ln -s ../disk clone/backups && ${BACK_UP} clone-2 && ${BACK_UP}`)
    assert.deepEqual(listGiven(), [])
  })

  it('is not changed by other users', async (t) => {
    const { succeed, listGiven } = await runAs(t, 1000)
    await succeed(BACK_UP)
    assert.deepEqual(listGiven(), [])
  })
})
