import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { normalizeValues } from '../../../src/config/environment.ts'
import { expandHome } from '../../../src/config/home-path.ts'
import { quoteForShell } from '../../../src/lib/text.ts'

/** Returns the resolved path when no directory exists there yet. */
function resolvePath(path: string): string {
  return expandHome(path, { warn: (message) => assert.fail(message) })
}

describe('a path that starts with the home directory', () => {
  for (const path of ['~/node1', '$HOME/node1', '${HOME}/node1', '%USERPROFILE%\\node1', '$env:USERPROFILE\\node1']) {
    it(`${path} is expanded to the home directory`, () => {
      assert.equal(resolvePath(path), join(homedir(), 'node1'))
    })
  }

  it('is expanded in all variables that specify a file or directory', () => {
    for (const name of ['GP_DATADIR', 'GP_KEYFILE', 'GP_TIMESTAMPROOTS']) {
      assert.deepEqual(normalizeValues({ [name]: '~/node1' }, assert.fail), { [name]: join(homedir(), 'node1') })
    }
  })

  it('is left unchanged if it starts with anything else', () => {
    for (const path of ['/data', 'C:\\data', './~/node1', '~somebody/x', '$HOMES/x', 'a~/b']) {
      assert.equal(resolvePath(path), path)
    }
    assert.equal(resolvePath('~'), homedir())
  })
})

describe('quoted values from docker run --env-file', () => {
  for (const [written, plain] of [
    ['"zurich"', 'zurich'],
    ["'zurich' # ours", 'zurich'],
    ['""', ''],
    ['a#b', 'a#b'],
    ['"a","b"', '"a","b"'],
  ] as const) {
    it(`${written} is read as ${plain === '' ? 'nothing' : plain}`, () => {
      const env = normalizeValues({ GP_NETWORK: written, PGPASSWORD: written }, assert.fail)
      assert.deepEqual(env, { GP_NETWORK: plain, PGPASSWORD: written })
    })
  }
})

describe('shell quoting', () => {
  it('preserves the argument', () => {
    const words = ['a b', "it's", '$HOME', '~', '*', '`x`', '"', String.raw`a\b`, '/plain/path-1.json', '']
    const printed = execFileSync('sh', ['-c', `printf '%s\n' ${words.map(quoteForShell).join(' ')}`], {
      encoding: 'utf8',
    })
    assert.deepEqual(printed.split('\n').slice(0, -1), words)
  })
})
