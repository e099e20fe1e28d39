import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ListenOptions, Server, createServer } from 'node:net'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { startWaitingRoomServer } from '../../../src/api/api-server.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { noopMetrics } from '../../../src/lib/measurements.ts'
import { testMembership } from '../../helpers/agreements/members/test-membership.ts'
import { defer } from '../../helpers/defer.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { findFreePortRange } from '../../../src/lib/free-port.ts'
import { freePorts } from '../../helpers/ports.ts'

/** Starts another program's server, and then imitates macOS, where listening on the same port succeeds. Returns that port. */
async function occupyPortOnMac(t: TestContext): Promise<number> {
  const port = await freePorts(2)
  const other = createServer((socket) => socket.destroy())
  await once(other.listen(port, '127.0.0.1'), 'listening')
  defer(t, () => other.close())

  const listen: (options: ListenOptions) => Server = Reflect.get(Server.prototype, 'listen')
  t.mock.method(Server.prototype, 'listen', function (this: Server, options: ListenOptions) {
    return listen.call(this, options.port === port ? { ...options, port: 0 } : options)
  })
  t.mock.property(process, 'platform', 'darwin')
  return port
}

describe("on macOS, another program's port", () => {
  it('is skipped by the nodes and the Postgres of a cluster', async (t) => {
    const port = await occupyPortOnMac(t)
    assert.equal(await findFreePortRange(1, port), port + 1)
  })

  it('is skipped by the dashboard', async (t) => {
    const port = await occupyPortOnMac(t)
    const components = { ...noopMetrics, clock: systemClock, logger: new RecordingLogger(), files: new Map() }
    const server = await startWaitingRoomServer(
      { ...components, getReason: () => 'starting', membership: async () => testMembership() },
      { address: { host: '127.0.0.1', port, tries: 20 }, hosts: [] },
    )
    defer(t, () => server.close())
    assert.equal(server.url, `http://127.0.0.1:${port + 1}`)
  })
})
