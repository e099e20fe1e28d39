import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { type Socket, connect } from 'node:net'
import { type TestContext, describe, it } from 'node:test'
import { NodeApi } from '../../../../src/cli/connect/node-api.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { AUTHORIZATION, CREDENTIALS, serve } from '../../../helpers/lib/http/password-server.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

async function runCommand(t: TestContext, args: readonly string[], env = {}) {
  return runProcess(args, { directory: await temporaryDirectory(t), env })
}

describe('the HTTP client of the commands', () => {
  it('shows no password in its errors', async (t) => {
    const responses: RequestListener[] = [
      (_, response) => response.writeHead(401).end(),
      ({ socket }) => socket.destroy(),
    ]
    for (const respond of responses) {
      const { host } = await serve(t, respond)
      const request = new NodeApi(`http://${CREDENTIALS}@${host}`).get('/v1/network')
      await assert.rejects(request, ({ message }) => message.includes(host) && !message.includes('s3cr'))
    }
  })

  it('lets health pass if everything but /readyz redirects to a login page that fails', async (t) => {
    const login = await serve(t, ({ socket }) => socket.destroy())
    const { host } = await serve(t, ({ url }, response) => {
      if (url === '/readyz') response.end('ready')
      else response.writeHead(302, { location: `http://${login.host}/` }).end()
    })
    const { stdout } = await runCommand(t, ['health', '--json', '--url', `http://${host}`])
    const { ready, requests } = JSON.parse(stdout)
    assert.deepEqual([ready, requests.length], [true, 1])
  })
})

describe('a command with HTTP_PROXY', () => {
  /** This address reaches the local machine, but commands treat it as a remote one. */
  const REMOTE = '0.0.0.0'
  const cases = [
    { name: 'uses the proxy', proxy: 'forwards', isDirectOpen: false, usesProxy: true },
    { name: 'connects directly if the proxy refuses', proxy: 'refuses', usesProxy: true },
    { name: 'connects directly if the proxy hangs', proxy: 'hangs', usesProxy: true },
    { name: 'connects directly if the node forbids the proxy', proxy: 'is forbidden', usesProxy: true },
    { name: 'ignores it for a local node', host: '127.0.0.1', usesProxy: false },
    { name: 'ignores it for a host in NO_PROXY', env: { NO_PROXY: REMOTE }, usesProxy: false },
    { name: 'ignores it without NODE_USE_ENV_PROXY', env: { NODE_USE_ENV_PROXY: '' }, usesProxy: false },
  ]
  for (const { name, proxy: behavior, isDirectOpen = true, host = REMOTE, env, usesProxy } of cases) {
    const respondBehindProxy: RequestListener = ({ headers }, response) => {
      const isAllowed = behavior === 'forwards' && headers.authorization === AUTHORIZATION
      response.writeHead(isAllowed ? 200 : 403).end('live')
    }

    it(name, async (t) => {
      const direct = await serve(t, ({ socket }, response) => (isDirectOpen ? response.end('live') : socket.destroy()))
      const behindProxy = await serve(t, respondBehindProxy)
      let hasUsedProxy = false
      // Node.js 26 sends the request itself to the proxy, whereas Node.js 24 asks for a tunnel.
      const proxy = await serve(t, (request, response) => {
        hasUsedProxy = true
        if (behavior === 'hangs') return
        if (behavior === 'refuses') response.writeHead(503).end()
        else respondBehindProxy(request, response)
      })
      proxy.server.on('connect', (_, socket: Socket) => {
        hasUsedProxy = true
        socket.on('error', () => socket.destroy())
        if (behavior === 'hangs') return
        if (behavior === 'refuses') return void socket.end('HTTP/1.1 503 Service Unavailable\r\n\r\n')
        socket.write('HTTP/1.1 200 OK\r\n\r\n')
        socket.pipe(connect(behindProxy.port, '127.0.0.1')).pipe(socket)
      })

      const variables = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: `http://${proxy.host}`, ...env }
      const url = `http://${CREDENTIALS}@${host}:${direct.port}/livez`
      const { stdout, stderr } = await runCommand(t, ['health', '--url', url], variables)
      assert.deepEqual([stdout, hasUsedProxy], ['live\n', usesProxy], stderr)
    })
  }
})
