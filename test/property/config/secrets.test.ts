import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { loadConfig } from '../../helpers/cli/config-files.ts'
import { formatProblem } from '../../../src/config/problem.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { formatConfig } from '../../../src/cli/commands/maintain/config.ts'
import { VARIABLE_NAMES } from '../../../src/config/variables.ts'
import * as fc from '../../helpers/fast-check.ts'

/** All output about an environment that a user can see. */
function collectVisibleOutput(env: Environment): string {
  const loaded = loadConfig(env)
  const result =
    'problems' in loaded ? loaded.problems.map(formatProblem).join('\n') : JSON.stringify(toPlainJson(loaded.config))
  return [result, inspect(loaded, { depth: 9 }), formatConfig(env).join('\n')].join('\n')
}

function toPlainJson(config: object): unknown {
  return JSON.parse(JSON.stringify(config, (_, value: unknown) => (typeof value === 'bigint' ? `${value}` : value)))
}

const hexKey = fc.stringMatching(/^[0-9a-f]{64}$/)
/** Text that cannot occur in the output by chance. */
const password = fc.string({ minLength: 10, maxLength: 40 }).filter((text) => /[^\s]{10}/.test(text))
const variable = fc.constantFrom(...VARIABLE_NAMES)

describe('secrets do not appear in errors, configuration dumps or logs', () => {
  it('the percent-encoded password of a database URL', async () => {
    await fc.assert(
      fc.property(password, fc.constantFrom('postgres', 'postgresql', 'mysql'), (secret, scheme) => {
        const encoded = encodeURIComponent(secret)
        for (const url of [`${scheme}://user:${encoded}@host/db`, `${scheme}://host/db?password=${encoded}`]) {
          const shown = collectVisibleOutput({ GP_DATABASEURL: url })
          assert.ok(!shown.includes(secret) && !shown.includes(encoded), shown)
        }
      }),
    )
  })

  it('the password of a malformed database URL', async () => {
    await fc.assert(
      fc.property(password, (secret) => {
        const shown = collectVisibleOutput({
          GP_DATABASEURL: `postgres://user:${secret}@host/db`,
          GP_DATABASE_URL: `postgres://:${secret}@`,
        })
        assert.ok(!shown.includes(secret.trim()), shown)
        assert.ok(shown.includes('postgres://user:[redacted]@host/db'), shown)
      }),
    )
  })

  it('a valid or invalid private key or network key', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(
          hexKey,
          hexKey.map((key) => `0x${key}`),
          password,
        ),
        (secret) => {
          for (const name of [
            'GP_PRIVATEKEY',
            'GP_NETWORKKEY',
            'GP_PRIVATE_KEY',
            'GP_NETWORK_KEY',
            'GP_PRIVKEY',
            'GP_X',
          ]) {
            const shown = collectVisibleOutput({ [name]: secret, GP_PAIRS: '!' })
            assert.ok(!shown.includes(secret.trim()), shown)
          }
        },
      ),
    )
  })

  it('a private key in an unrelated variable, next to any other variable', async () => {
    await fc.assert(
      fc.property(hexKey, variable, variable, (secret, name, other) => {
        const problems = loadConfig({ [other]: '!', [name]: `0x${secret}` })
        if ('problems' in problems) {
          const shown = problems.problems.map(formatProblem).join('\n')
          assert.ok(!shown.includes(secret), shown)
        }
        assert.ok(
          !formatConfig({ [name]: secret })
            .join('\n')
            .includes(secret),
        )
      }),
    )
  })
})

describe('any environment', () => {
  it('results in a configuration or in a list of one-line errors, never in an exception', async () => {
    const env = fc.dictionary(
      fc.oneof(
        variable,
        fc.string().map((text) => `GP_${text}`),
      ),
      fc.string({ unit: 'binary' }),
    )
    await fc.assert(
      fc.property(env, (values) => {
        const loaded = loadConfig(values)
        if ('config' in loaded) return
        assert.ok(loaded.problems.length > 0)
        for (const problem of loaded.problems) assert.doesNotMatch(formatProblem(problem), /[\p{Cc}\p{Zl}\p{Zp}]/u)
      }),
    )
  })
})
