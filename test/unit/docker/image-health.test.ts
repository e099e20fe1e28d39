import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { defer } from '../../helpers/defer.ts'
import { skipWithout } from '../../helpers/required-tools.ts'

const SCRIPT = fileURLToPath(new URL('../../../docker/health.sh', import.meta.url))
const skip = skipWithout('bash')

it("the image's health check prints the node's response, and fails on an error status", { skip }, async (t) => {
  const statuses: Readonly<Record<string, number>> = { '/readyz': 503, '/livez': 200 }
  const server = createServer(({ url = '' }, response) => {
    response.writeHead(statuses[url] ?? 404).end(`${url} of the node\n`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => server.close())
  const { port } = server.address() as AddressInfo

  const check = async (...args: readonly string[]): Promise<unknown> => {
    const env = { PATH: process.env['PATH'], GP_HTTPADDR: `127.0.0.1:${port}` }
    const child = spawn('bash', [SCRIPT, ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] })
    const [stdout, [exitCode]] = await Promise.all([text(child.stdout), once(child, 'exit')])
    return { stdout, exitCode }
  }
  assert.deepEqual(await check(), { stdout: '/readyz of the node\n', exitCode: 1 })
  assert.deepEqual(await check('/livez'), { stdout: '/livez of the node\n', exitCode: 0 })
})
