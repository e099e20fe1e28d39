import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parseEnv } from 'node:util'
import { type EnvFile, describeClearedVariables, parseEnvFile } from '../../../src/config/environment.ts'
import { formatProblem } from '../../../src/config/problem.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

function read(text: string, set: readonly string[] = []): EnvFile {
  return parseEnvFile(text, (name) => set.includes(name))
}

const listProblems = (text: string, set?: readonly string[]): readonly string[] =>
  read(text, set).problems.map(formatProblem)

describe('an invalid line in .env', () => {
  for (const line of [
    'gp_signers=0xaa',
    'Gp_Signers = 0xaa',
    'set GP_SIGNERS=0xaa',
    'setx GP_SIGNERS 0xaa',
    '$env:GP_SIGNERS="0xaa"',
    '$GP_SIGNERS=0xaa',
    'GP_SIGNERS: 0xaa',
    '"GP_SIGNERS": "0xaa",',
    '- GP_SIGNERS=0xaa',
    '-e GP_SIGNERS=0xaa',
    'ENV GP_SIGNERS=0xaa',
    'declare -x GP_SIGNERS=0xaa',
    'export\tGP_SIGNERS=0xaa',
    '\u00A0GP_SIGNERS=0xaa',
    '\uFFFDGP_SIGNERS=0xaa',
    'GP_SIGNERS\u200B=0xaa',
    'GP-SIGNERS=0xaa',
    'GP_SIGNERS 0xaa',
  ]) {
    it(`is an error with its line number: ${JSON.stringify(line)}`, () => {
      const [problem = '', ...others] = listProblems(`# ours\nGP_PAIRS=ETH-USD\n${line}\n`)
      assert.match(problem, /\b3 \D*\.env\b.* GP_SIGNERS=VALUE\b/i)
      assert.deepEqual(others, [])
    })
  }

  it("is no error if it has another program's name that resembles ours", () => {
    assert.deepEqual(listProblems('GPG_PRIVATE_KEY=a\nGPT_LOG_LEVEL=b\nPOSTGRES__PORT=1\nGPT_SOURCE: c'), [])
    assert.notDeepEqual(listProblems('GP__PAIRS: ETH-USD'), [])
  })

  it('is an error for Postgres variables', () => {
    assert.match(listProblems('set PGPASSWORD=geheim').join(), /\b1 \D*\.env\b.* PGPASSWORD=VALUE\b[^=]*$/)
  })

  it('is an error when an unclosed quote on an earlier line makes it part of another value', () => {
    const [problem = '', ...others] = listProblems('POSTGRES_PASSWORD="a\nGP_SIGNERS=0xaa\nOTHER=b"\nGP_PAIRS=ETH-USD')
    assert.match(problem, /\b2 \D*\.env\b.*GP_SIGNERS/)
    assert.deepEqual(others, [])
  })

  it('is an error when its value is not valid UTF-8', () => {
    assert.match(listProblems('GP_DATADIR=/z\uFFFDrich').join(), /\b1 \D*\.env\b.*GP_DATADIR .*UTF-8/)
  })

  it('is ignored when it is a comment, a variable of another program or already set in the environment', () => {
    const others = [
      '# set GP_SIGNERS=x',
      '; gp_signers=x',
      '// GP_SIGNERS: x',
      'X=GP_SIGNERS=x',
      'MY_GP_SIGNERS: x',
      'gpg_key=1',
      'pgport=5439',
    ]
    assert.deepEqual(listProblems([...others, 'NAME=Z\uFFFDrich', 'GP_SIGNERS', 'GPU: 1'].join('\n')), [])
    assert.deepEqual(listProblems('gp_signers=0xaa', ['GP_SIGNERS']), [])
  })
})

describe('the example in docs/configuration.md', () => {
  it('is parsed identically by Node and docker compose', () => {
    const [, example = ''] = /```sh\n([^`]*a\$b[^`]*)```/.exec(readRepositoryFile('docs/configuration.md')) ?? []
    const { env, problems, warnings } = read(example)
    assert.equal(env['GP_DATABASEURL'], 'postgres://prices:a$b@db.example.com/prices')
    assert.deepEqual([Object.keys(env).length, problems, warnings], [3, [], []])
  })
})

describe('a line of .env', () => {
  it('has the same value as in Node', () => {
    const text = 'export GP_NETWORK="zurich" # ours\nGP_HISTORY = 7\nGP_SIGNERS="0xaa\n0xbb"\nGP_PAIRS=a#b\n'
    const { env, problems } = read(text)
    assert.deepEqual([{ ...env }, problems], [{ ...parseEnv(text) }, []])
  })

  it('has an empty value when only spaces follow the equals sign, unlike in Node, which uses the next line', () => {
    assert.deepEqual({ ...read('GP_KEYFILE=  \nGP_SIGNERS=0xaa').env }, { GP_KEYFILE: '', GP_SIGNERS: '0xaa' })
  })

  for (const line of [
    'GP_X=',
    'GP_X=a b',
    'GP_X=a # b$c',
    'GP_X="a b" # c',
    "GP_X='a$b#c'",
    String.raw`GP_X=C:\data\node1`,
    'GP_X=$HOME/node1',
    'OTHER=a$b#c',
    'GP_X="a\nb"',
  ]) {
    it(`that docker compose parses identically causes no warning: ${JSON.stringify(line)}`, () => {
      assert.deepEqual(read(line).warnings, [])
    })
  }

  for (const line of [
    'GP_NETWORK=a$b',
    'GP_NETWORK=a#b',
    'GP_NETWORK="a$b"',
    'GP_NETWORK=`a`',
    String.raw`GP_NETWORK="a\tb"`,
    "GP_NETWORK='a' b",
    'GP_NETWORK=$a"\'',
  ]) {
    it(`that docker compose parses differently causes a warning: ${line}`, () => {
      const [warning = '', ...others] = read(`\n${line}`).warnings
      assert.match(warning, /\b2 \D*\.env\b.*GP_NETWORK\b/)
      assert.deepEqual(others, [])
    })
  }

  for (const line of [
    'GP_DATABASEURL=postgres://${POSTGRES_USER}:secret@db/prices',
    'GP_DATABASEURL="postgres://ada:${secret:-default}@db/prices"',
    'GP_DATABASEURL=postgres://$POSTGRES_USER:secret@db/prices',
    'GP_DATABASEURL=postgres://ada:secret@db-$STAGE/prices\nSTAGE=test',
    'GP_DATADIR=$HOME/${SECRET}',
    'PGPASSWORD=$POSTGRES_PASSWORD',
    'GP_PRIVATEKEY=$KEY',
    'GP_DATABASEURL=postgres://$DBUSER:secret@db/prices',
  ]) {
    it(`that refers to a variable causes a warning that nodes don't expand it: ${JSON.stringify(line)}`, () => {
      const [warning = '', ...others] = read(line).warnings
      assert.match(warning, /^line 1 .* don't expand variables/)
      assert.doesNotMatch(warning, /single quotes|secret/i)
      assert.deepEqual(others, [])
    })
  }

  for (const value of ['a$b', 'pa$$word', '$ecret', 'x$ABC9', 'a$B_c', '1${', 'a#b # not ${USER}']) {
    it(`with a literal $ or # causes the advice to use single quotes: ${value}`, () =>
      assert.match(read(`PGPASSWORD=${value}`).warnings.join(), /single quotes$/))
  }

  it('is taken literally in single quotes, without a warning', () =>
    assert.deepEqual(read("PGPASSWORD='a${b}'").warnings, []))

  it('causes no warning when it is already set in the environment or belongs to another program', () => {
    assert.deepEqual(read('PGPASSWORD=ab$cd', ['PGPASSWORD']).warnings, [])
    assert.deepEqual(read('PGPASSFILE=$HOME/.pgpass').warnings, [])
  })
})

describe('a variable in .env that only works in the environment', () => {
  for (const name of ['NODE_EXTRA_CA_CERTS', 'NODE_USE_ENV_PROXY', 'HTTPS_PROXY', 'https_proxy', 'NO_PROXY']) {
    it(`causes a warning about ${name} without its value, unless the environment sets it too`, () => {
      const { warnings, problems } = read(`${name}=secret`)
      assert.deepEqual([warnings.length, problems], [1, []])
      assert.ok(warnings[0]?.includes(name) && !warnings[0].includes('secret'))
      assert.deepEqual(read(`${name}=secret`, [name]).warnings, [])
    })
  }
})

describe('a value in .env that has no effect', () => {
  for (const [text, lineNumber] of [
    ['GP_SIGNERS=\nsecret', 2],
    ['GP_NETWORKKEY= \r\n\r\n# the key\r\n  "secret"\r\n', 4],
    ['GP_SIGNERS=0xaa,\nsecret', 2],
    ['GP_SIGNERS="0xaa\n0xbb"\nsecret', 3],
    ['GP_DATABASEURL=\npostgres://user:secret@host/prices?sslmode=require', 2],
    ['GP_NETWORKKEY=secret\nGP_NETWORKKEY=', 1],
    ['\nGP_SIGNERS="secret"\nexport GP_SIGNERS="" # none', 2],
    ['GP_SIGNERS=secret\nGP_SIGNERS=0xaa', 1],
  ] as const) {
    it(`is reported by its line, without its content: ${JSON.stringify(text)}`, () => {
      const [warning = '', ...others] = read(text).warnings
      assert.match(warning, new RegExp(`^line ${lineNumber} `))
      assert.doesNotMatch(warning, /secret/)
      assert.deepEqual(others, [])
    })
  }

  it('is not reported if nothing of ours is lost', () => {
    for (const text of ['GP_SIGNERS=\nGP_SIGNERS=0xaa', 'GP_SIGNERS="0xaa\n0xbb"\n# x\nOTHER=1\nOTHER=\nstray']) {
      assert.deepEqual(read(text).warnings, [])
    }
    assert.deepEqual(read('GP_SIGNERS=\n0xaa', ['GP_SIGNERS']).warnings, [])
  })

  it('is reported if an empty variable in the environment opens the network', () => {
    const counts = ['', '0xbb', undefined].map(
      (GP_SIGNERS) => describeClearedVariables({ GP_SIGNERS: '0xaa' }, { GP_SIGNERS }).length,
    )
    assert.deepEqual(counts, [1, 0, 0])
  })

  it('is reported by a command', async (t) => {
    const directory = await temporaryDirectory(t)
    await writeFile(join(directory, '.env'), 'GP_ALLOWPEERS=secret\nGP_NETWORKKEY=\nsecret\n')
    const { stderr } = await runCli(['config', 'print'], { directory, env: { GP_ALLOWPEERS: '' } })
    assert.match(stderr, /line 3 .*GP_NETWORKKEY.*GP_ALLOWPEERS/s)
    assert.doesNotMatch(stderr, /secret/)
  })
})
