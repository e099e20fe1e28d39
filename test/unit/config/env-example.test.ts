import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { parseEnv } from 'node:util'
import { loadConfig } from '../../helpers/cli/config-files.ts'
import { renderEnvExample } from '../../../src/config/documentation.ts'
import { VARIABLES } from '../../../src/config/variables.ts'

const text = readFileSync(new URL('../../../.env.example', import.meta.url), 'utf8')

describe('.env.example', () => {
  it('equals the output of `gossip-price config example`', () => {
    assert.equal(text, renderEnvExample())
  })

  it('sets no variables by default', () => {
    assert.deepEqual({ ...parseEnv(text) }, {})
  })

  it('contains all variables, including those of docker compose', () => {
    for (const { name } of Object.values(VARIABLES)) assert.match(text, new RegExp(`^# ${name}=`, 'm'))
    assert.match(text, /^# POSTGRES_PASSWORD=$/m)
    assert.match(text, /^# COMPOSE_PROFILES=simulate$/m)
  })

  it('is a valid configuration when all variables are uncommented', () => {
    const env = parseEnv(text.replaceAll(/^# ([A-Z_]+=)/gm, '$1'))
    assert.ok('config' in loadConfig(env))
  })
})
