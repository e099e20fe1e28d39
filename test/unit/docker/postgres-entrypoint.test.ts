import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type TestContext, describe, it } from 'node:test'
import { parse } from 'yaml'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const { services } = parse(readRepositoryFile('docker-compose.yaml')) as {
  services: { postgres: { entrypoint: readonly [string, string, string] } }
}
const [, OPTIONS, SCRIPT] = services.postgres.entrypoint

/** Like Postgres, the private server exits with 0 when it is told to stop. */
const IMAGE_ENTRYPOINT = `#!/bin/sh
case $* in
  *listen_addresses=*) trap 'exit 0' TERM; : > ready; while kill -0 $PPID; do sleep 0.01; done ;;
  *) echo public ;;
esac`

/** Replaces the programs that need Postgres, Linux or root. */
const STUBS = `
pg_isready() { rm ready 2> /dev/null; }
psql() { printf '%s\\n' "$SUPERUSER $GUEST"; return $PSQL_STATUS; }
install() { for target; do :; done; cat > "$target"; }
chown() { :; }
sleep() { :; }
`

async function createService(t: TestContext) {
  const cwd = await temporaryDirectory(t)
  mkdirSync(`${cwd}/signers`)
  writeFileSync(`${cwd}/docker-entrypoint.sh`, IMAGE_ENTRYPOINT, { mode: 0o755 })
  const script = SCRIPT.replaceAll('$$', () => '$')
    .replaceAll(/ \/(?=signers|guest-url)/g, ' ')
    .replace('cat /proc/sys/kernel/random/uuid', 'mktemp XXXXXXXX')

  function run(password = '', psqlStatus = 0): string {
    const settings = { POSTGRES_PASSWORD: password, PUBLISHED_PORT: '5431', PSQL_STATUS: String(psqlStatus) }
    const env = { ...settings, PATH: `${cwd}:${process.env['PATH']}`, PGDATA: cwd }
    return spawnSync('/bin/sh', [OPTIONS, STUBS + script, 'sh', 'postgres'], { cwd, env, encoding: 'utf8' }).stdout
  }
  const start = (password?: string, psqlStatus?: number) =>
    /^(?<superuser>\S+) (?<guest>\S+)\npublic\n$/m.exec(run(password, psqlStatus))?.groups
  return { run, start, cwd, read: (path: string) => readFileSync(`${cwd}/${path}`, 'utf8') }
}

describe('the postgres service of Docker Compose', () => {
  it('keeps its generated passwords, also with the published one or a new signers volume', async (t) => {
    const { start, read, cwd } = await createService(t)
    const first = start() ?? assert.fail()
    assert.notEqual(first['superuser'], first['guest'])
    rmSync(`${cwd}/signers/postgres.pgpass`)
    assert.deepEqual(start('prices'), first)
    assert.equal(read('signers/postgres.pgpass'), `postgres:5432:*:postgres:${first['superuser']}\n`)
    assert.equal(read('guest-url'), `postgres://prices_guest:${first['guest']}@127.0.0.1:5431/prices\n`)
  })

  it('applies POSTGRES_PASSWORD, and revives no earlier password once it is removed', async (t) => {
    const { start, read } = await createService(t)
    const first = start() ?? assert.fail()
    assert.deepEqual({ ...start('a:\\b') }, { ...first, superuser: 'a:\\b' })
    assert.equal(read('signers/postgres.pgpass'), 'postgres:5432:*:postgres:a\\:\\\\b\n')
    const { superuser } = start() ?? assert.fail()
    assert.ok(![first['superuser'], 'a:\\b'].includes(superuser))
  })

  it("takes away the guest's privileges that a restored role may have", () => {
    assert.match(
      SCRIPT,
      /ALTER ROLE prices_guest (?=[^;]* NOSUPERUSER )(?=[^;]* NOCREATEROLE )[^;]*CONNECTION LIMIT \d/,
    )
  })

  it('takes a remark for no password, and says so', async (t) => {
    const { run, start } = await createService(t)
    const first = start() ?? assert.fail()
    assert.deepEqual(start('# optional'), first)
    assert.match(run('# optional'), /POSTGRES_PASSWORD/)
    assert.equal(start('#1')?.['superuser'], '#1')
  })

  for (const file of ['standby.signal', 'recovery.signal']) {
    it(`starts a server with ${file}, which cannot set passwords`, async (t) => {
      const { run, start, read, cwd } = await createService(t)
      const first = start() ?? assert.fail()
      writeFileSync(`${cwd}/${file}`, '')
      rmSync(`${cwd}/signers/postgres.pgpass`)
      assert.match(run('', 3), /^public$/m)
      assert.equal(read('signers/postgres.pgpass'), `postgres:5432:*:postgres:${first['superuser']}\n`)
    })
  }

  it('opens no port if it cannot set the passwords', async (t) => {
    const { start } = await createService(t)
    assert.equal(start('', 3), undefined)
  })
})
