import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clearUserVariables } from '../../helpers/user-variables.ts'

const TOOLS = { PATH: '/bin', POSTGRES_TOOLS: '/opt/postgres', REQUIRE_TEST_TOOLS: 'true' }
const PROXIES = { HTTP_PROXY: 'http://proxy.test', no_proxy: '*', npm_config_https_proxy: 'http://proxy.test' }
const SETTINGS = { PGPORT: '1', PGSSLMODE: 'require', GP_NETWORK: 'mine', GIT_DIR: '.git' }

describe('clearUserVariables', () => {
  it("removes the user's settings and proxies, but not the paths of tools", () => {
    const env = { ...TOOLS, ...PROXIES, ...SETTINGS }
    clearUserVariables(env, { keepsProxy: false })
    assert.deepEqual(env, TOOLS)
  })

  it('keeps the proxies on request', () => {
    const env = { ...PROXIES, ...SETTINGS }
    clearUserVariables(env, { keepsProxy: true })
    assert.deepEqual(env, PROXIES)
  })
})
