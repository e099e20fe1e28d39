import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, stat, writeFile } from 'node:fs/promises'
import { Server, createConnection } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type TestContext, describe, it } from 'node:test'
import { createControlClient, startControlServer } from '../../../../src/agreements/members/control-socket.ts'
import { defer } from '../../../helpers/defer.ts'
import { NODE_KEY } from '../../../helpers/cli/mock-node.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { TestControl } from '../../../helpers/agreements/members/test-membership.ts'

async function serve(t: TestContext, directory: string) {
  const logger = new RecordingLogger()
  const control = new TestControl()
  const connection = { network: 'acme-eth', databaseUrl: 'postgres://a:b@db/prices', key: NODE_KEY }
  const server = await startControlServer({ logger }, { directory, control, connection })
  defer(t, () => server.close())
  return { control, logger, server, client: createControlClient(directory) }
}

describe("a node's control socket", () => {
  it("forwards the operator's requests and approvals, and returns their errors", async (t) => {
    const directory = await temporaryDirectory(t)
    const { control, client } = await serve(t, directory)
    const membership = await client.getMembership()
    assert.deepEqual(membership, control.state)
    assert.ok(membership.current)
    await client.approve(membership.current)
    assert.deepEqual(control.approved, [membership.current])
    control.failure = new Error('not now')
    await assert.rejects(client.approve(membership.current), { message: 'not now' })
    assert.equal((await client.connection()).databaseUrl, 'postgres://a:b@db/prices')
    assert.equal((await stat(join(directory, 'control.sock'))).mode & 0o777, 0o600)
  })

  it('works in a directory with a long path, and after the previous process was killed', async (t) => {
    const directory = join(await temporaryDirectory(t), 'd'.repeat(120))
    await mkdir(directory)
    await writeFile(join(directory, 'control.sock'), '')
    const { client, server, logger } = await serve(t, directory)
    assert.equal((await client.getMembership()).network, 'acme-eth')
    assert.deepEqual(logger.lines, [])
    await server.close()
    await assert.rejects(client.getMembership(), /no node is running on .* \(ENOENT\)/)
  })

  it('refuses an unknown request from a later release, instead of taking it for an approval', async (t) => {
    const directory = await temporaryDirectory(t)
    const { control } = await serve(t, directory)
    const socket = createConnection(join(directory, 'control.sock'))
    socket.end(JSON.stringify({ method: 'preview', change: control.state.current }))

    assert.deepEqual(Object.keys((await json(socket)) as object), ['error'])
    assert.deepEqual(control.approved, [])
  })

  it('logs server errors, and keeps working afterwards', async (t) => {
    const listen = t.mock.method(Server.prototype, 'listen')
    const { client, logger } = await serve(t, await temporaryDirectory(t))
    const server = listen.mock.calls[0]?.this as Server
    server.emit('error', new Error('too many open files'))
    assert.equal(logger.at('error').length, 1)
    assert.equal((await client.getMembership()).network, 'acme-eth')
  })

  it('keeps working when a connected command is killed', async (t) => {
    const directory = await temporaryDirectory(t)
    const { client } = await serve(t, directory)
    const socket = createConnection(join(directory, 'control.sock'))
    await once(socket, 'connect')
    socket.write('{', () => socket.destroy())
    await once(socket, 'close')
    assert.equal((await client.getMembership()).network, 'acme-eth')
  })
})
