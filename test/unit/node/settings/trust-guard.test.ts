import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseEnv } from 'node:util'
import { requireConfig } from '../../../../src/config/config.ts'
import { ConfigError } from '../../../../src/config/problem.ts'
import { requireMajorityQuorum, requireSigners } from '../../../../src/node/settings/trust-guard.ts'
import { alice, testSigner } from '../../../helpers/protocol/statements.ts'

/** Returns the variables that a user gets by pasting the whole refusal into `.env`, or undefined if there is no refusal. */
function pasteRefusal(guard: () => void) {
  try {
    guard()
    return undefined
  } catch (error) {
    assert.ok(error instanceof ConfigError)
    const assignments = error.message.split('\n').filter((line) => /^(?:export )?GP_\w+=/.test(line))
    return { ...parseEnv(assignments.join('\n')) }
  }
}

const checkSigners = (env: Record<string, string>, hasPrices = false) =>
  pasteRefusal(() => requireSigners(requireConfig(env), { localSigner: alice.address, hasPrices }))

describe('a node without a list of signers', () => {
  it('prints the variables with which it signs alone', () => {
    const { settings } = requireConfig(checkSigners({}) ?? assert.fail())
    assert.equal(settings.minimumSigners, 1)
    assert.deepEqual(settings.signers.entries, [{ address: alice.address, fromRound: undefined, toRound: undefined }])
    assert.deepEqual(checkSigners({ GP_SIGNERS: ' ' }), checkSigners({}))
  })

  it('is never told to sign alone if it has a peer or prices', () => {
    assert.deepEqual(checkSigners({ GP_BOOTSTRAPADDR: '/ip4/127.0.0.1/tcp/9' }), {})
    assert.deepEqual(checkSigners({}, true), {})
  })

  it('runs an open network on request', () => {
    for (const GP_SIGNERS of ['anyone', 'Anyone']) {
      assert.equal(checkSigners({ GP_SIGNERS }), undefined)
      assert.ok(requireConfig({ GP_SIGNERS }).settings.signers.open)
    }
    assert.throws(() => requireConfig({ GP_SIGNERS: `anyone,${alice.address}` }), { code: 'bad-configuration' })
  })
})

describe('the default quorum', () => {
  const ROUND = 100
  function check(ranges: readonly string[], env = {}) {
    const GP_SIGNERS = ranges.map((range, index) => testSigner(index + 1).address + range).join()
    return pasteRefusal(() => requireMajorityQuorum(requireConfig({ GP_SIGNERS, ...env }), ROUND * 600_000))
  }
  const FIVE = ['', '', '', '', '']

  it('is refused from six signers on, with a safe value', () => {
    assert.equal(check(FIVE), undefined)
    assert.deepEqual(check([...FIVE, '']), { GP_MINIMUMSIGNERCOUNT: '4' })
    assert.deepEqual(check([...FIVE, '', '']), { GP_MINIMUMSIGNERCOUNT: '5' })
  })

  it('counts future signers, but not retired ones', () => {
    assert.deepEqual(check([...FIVE, `@${ROUND + 50}-`]), { GP_MINIMUMSIGNERCOUNT: '4' })
    assert.equal(check([...FIVE, `@-${ROUND}`]), undefined)
  })

  it('can be set on purpose', () => {
    assert.equal(check([...FIVE, ''], { GP_MINIMUMSIGNERCOUNT: '3' }), undefined)
  })
})
