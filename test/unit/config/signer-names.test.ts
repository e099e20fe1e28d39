import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { formatConfig } from '../../../src/cli/commands/maintain/config.ts'
import { type Config, requireConfig } from '../../../src/config/config.ts'
import { ConfigError } from '../../../src/config/problem.ts'
import { toStatusSettings } from '../../../src/protocol/network.ts'
import { alice, bob } from '../../helpers/protocol/statements.ts'

const [A, B] = [alice.address, bob.address]

function readConfig(value: string, fileText = ''): Config {
  return requireConfig({ GP_SIGNERS: value, GP_MINIMUMSIGNERCOUNT: '1' }, { read: () => ({ text: fileText }) })
}

/** Also checks that a file and the variable itself give the same names. */
function readNames(list: string): Record<string, string> {
  const { signerNames = [] } = readConfig('@list', list)
  assert.deepEqual(readConfig(list).signerNames, signerNames)
  return Object.fromEntries(signerNames)
}

describe('a comment in GP_SIGNERS', () => {
  for (const [comment, name] of [
    ['/data/node4', 'node4'],
    ['/home/a b, c/node4/, since 2026-01-01T00:00:00Z, until 2026-02-01T00:00:00Z', 'node4'],
    ['C:\\Users\\alice\\node4', 'node4'],
    ["O'Neill, Zürich #2\r", "O'Neill, Zürich #2"],
    ['<b>\u001b[31m\u202Ered', '<b>[31mred'],
    ['x'.repeat(41), `${'x'.repeat(39)}…`],
    ['./', undefined],
    [', since 2026-01-01T00:00:00Z', undefined],
  ]) {
    it(`${JSON.stringify(comment)} gives the name ${name}`, () => {
      assert.deepEqual(readNames(`# heading\n\n${B},\n${A} # ${comment}\n`), name === undefined ? {} : { [A]: name })
    })
  }

  it('names nobody if it applies to several current signers', () => {
    assert.deepEqual(readNames(`${A} # a/node\n${B} # b/node`), {})
    assert.deepEqual(readNames(`${A}, ${B} # ours`), {})
    assert.deepEqual(readNames(`${A}@6- # node4\n${B}@-5 # node4`), { [A]: 'node4' })
  })

  it('does not affect the settings that nodes compare and sign', () => {
    assert.deepEqual(toStatusSettings(readConfig(`${A} # alice`).settings), toStatusSettings(readConfig(A).settings))
  })

  it('can neither hide a signer by accident, nor open the network', () => {
    for (const value of [`${A} # alice, ${B} # bob`, `# ${A}`]) assert.throws(() => readConfig(value), ConfigError)
    assert.ok(formatConfig({ GP_SIGNERS: `${A} # alice\n${B} # bob` }).includes(`GP_SIGNERS=${A} ${B}`))
  })
})
