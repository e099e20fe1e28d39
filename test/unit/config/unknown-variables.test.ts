import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { COMPOSE_VARIABLE_NAMES } from '../../../src/config/documentation.ts'
import { findUnknownComposeVariables } from '../../../src/config/unknown-variables.ts'
import { VARIABLE_NAMES } from '../../../src/config/variables.ts'

function listSuggestions(names: readonly string[]): readonly (string | undefined)[] {
  const env = Object.fromEntries(names.map((name) => [name, 'invalid']))
  return findUnknownComposeVariables(env).map(({ suggestion }) => suggestion)
}

describe('the names in the .env of Docker Compose', () => {
  it('are refused if they are misspelled', () => {
    const typos = {
      GP_DATABASE_URL: 'GP_DATABASEURL',
      GP__PAIRS: 'GP_PAIRS',
      'GP-PAIRS': 'GP_PAIRS',
      gp_network: 'GP_NETWORK',
      POSTGRES_PASWORD: 'POSTGRES_PASSWORD',
      COMPOSE_PROFILE: 'COMPOSE_PROFILES',
    }
    for (const [typo, name] of Object.entries(typos)) assert.deepEqual(listSuggestions([typo]), [name])
  })

  it('may be correct names that Compose does not pass on, or belong to other programs', () => {
    const others = ['POSTGRES_HOST', 'POSTGRES_USER', 'DASHBOARD_PORT_2', 'COMPOSE_FILE', 'GPG_KEY', 'DATABASE_URL']
    others.push('GPG_PRIVATE_KEY', 'GPT_LOG_LEVEL', 'GPIO_PAIRS', 'POSTGRES__PORT')
    assert.deepEqual(listSuggestions([...VARIABLE_NAMES, ...COMPOSE_VARIABLE_NAMES, ...others]), [])
  })
})
