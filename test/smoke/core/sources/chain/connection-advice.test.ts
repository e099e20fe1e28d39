import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { startLoginProxy } from '../../../../helpers/lib/http/login-proxy.ts'
import { serve } from '../../../../helpers/lib/http/password-server.ts'
import type { PrintedError } from '../../../../helpers/print-rpc-errors.ts'

const PROGRAM = join(import.meta.dirname, '../../../../helpers/print-rpc-errors.ts')

/** Returns the errors of a node and of a command, over HTTP and HTTPS. Node.js reads its proxy settings only at startup. */
async function listErrors(
  t: TestContext,
  proxyUrl: string,
  isEnabled: boolean,
  noProxy = '',
): Promise<readonly PrintedError[]> {
  const { server, port } = await serve(t)
  server.on('connection', (socket) => socket.destroy())
  // This is 127.0.0.1, but `isLoopback` treats it as another machine.
  const urls = ['http', 'https'].map((scheme) => `${scheme}://[::ffff:127.0.0.1]:${port}/`)
  const env = {
    HTTP_PROXY: proxyUrl,
    HTTPS_PROXY: proxyUrl,
    NO_PROXY: noProxy,
    ...(isEnabled && { NODE_USE_ENV_PROXY: '1' }),
  }
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, ...urls], { env })
  const errors = JSON.parse(stdout) as readonly PrintedError[]
  assert.equal(errors.length, 4)
  return errors
}

describe('an error of an RPC endpoint behind a proxy', () => {
  it('names a refused login and the proxy, which the public message leaves out', async (t) => {
    const proxy = await startLoginProxy(t, 'ada:right')
    const errors = await listErrors(t, `http://ada:s3cret@${proxy.host}`, true)
    for (const { message, publicMessage } of errors) {
      assert.match(message, new RegExp(`${proxy.host} in HTTPS?_PROXY .*login`))
      assert.doesNotMatch(message, /s3cret/)
      assert.ok(!publicMessage.includes(proxy.host))
    }
    assert.equal(proxy.logins.length, errors.length, 'a refused login is not repeated')
  })

  it('names NODE_USE_ENV_PROXY if the proxy is not used', async (t) => {
    const proxy = await startLoginProxy(t, '')
    for (const { message } of await listErrors(t, `http://${proxy.host}`, false)) {
      assert.match(message, /NODE_USE_ENV_PROXY=1/)
    }
    assert.deepEqual(proxy.logins, [])
  })

  it('reports a proxy that Node.js would bypass, unless NO_PROXY lists the host', async (t) => {
    const proxyUrl = 'socks5://ada:s3cret@127.0.0.1:9'
    for (const { message } of await listErrors(t, proxyUrl, true)) {
      assert.match(message, /unsupported-proxy.*127\.0\.0\.1:9 in HTTPS?_PROXY/)
      assert.doesNotMatch(message, /s3cret/)
    }
    for (const { message } of await listErrors(t, proxyUrl, true, 'corp.test, [::FFFF:7f00:1]')) {
      assert.doesNotMatch(message, /unsupported-proxy|http:\/\/ or https:\/\//)
    }
  })

  it('hides the host of a proxy URL in which a slash has turned the login into the host', async (t) => {
    for (const { message } of await listErrors(t, 'http://ada:4711/s3cret@127.0.0.1:9', false)) {
      assert.match(message, /the proxy in HTTPS?_PROXY/)
      assert.doesNotMatch(message, /ada|s3cret/)
    }
  })
})
