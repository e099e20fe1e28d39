import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, readdir, utimes, writeFile } from 'node:fs/promises'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { CommandError } from '../../../../src/cli/errors.ts'
import { findHttpAddresses, httpAddressFile } from '../../../../src/cli/connect/local-nodes.ts'
import { findNode } from '../../../../src/cli/connect/node-api.ts'
import { defer } from '../../../helpers/defer.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

/** Returns the error message of a command when the node responds with the given problem document. */
async function getErrorMessage(t: TestContext, problem: object): Promise<string> {
  const body = JSON.stringify(problem)
  const server = createServer((socket) => {
    socket.once('data', () => socket.end(`HTTP/1.1 400 Bad Request\r\ncontent-length: ${body.length}\r\n\r\n${body}`))
  })
  defer(t, () => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const node = await findNode({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
  try {
    await node.get('/v1/prices')
  } catch (error) {
    assert.ok(error instanceof CommandError)
    return error.message
  }
  return assert.fail('the problem document caused no error')
}

describe('a command with the URL of a node', () => {
  for (const path of ['', '/', '/eth', '/eth/']) {
    it(`sends requests below the path of the URL: "${path}"`, async (t) => {
      const requested: (string | undefined)[] = []
      const server = createHttpServer((request, response) => {
        requested.push(request.url)
        response.end('{}')
      })
      defer(t, () => server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const node = await findNode({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}` })
      await node.get('/v1/prices?limit=1')
      assert.deepEqual(requested, [`${path.replace(/\/$/, '')}/v1/prices?limit=1`])
    })
  }
})

describe('a command that reads a signed day', () => {
  it('receives the whole response, even with ten-second rounds', async (t) => {
    const ids = Array.from({ length: 9 }, () => `0x${'a'.repeat(64)}`)
    const day = JSON.stringify(Array.from({ length: 8_640 }, (_, round) => ({ round, ids })))
    const server = createHttpServer((_, response) => response.end(day))
    defer(t, () => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const node = await findNode({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
    const { text } = await node.request('/v1/days/ETH-USD/2026-11-20.json')
    assert.equal(text.length, day.length)
  })
})

describe('a command whose node does not respond', () => {
  it('suggests starting the node only if nothing is listening', async () => {
    const server = createServer((socket) => socket.once('data', () => socket.destroy()))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const node = await findNode({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
    await assert.rejects(node.get('/v1/network'), /^(?!.*start the node).*too busy/)
    await new Promise((closed) => server.close(closed))
    await assert.rejects(node.get('/v1/network'), /\(ECONNREFUSED\): start the node/)
  })
})

describe('a command with https:// for a node without TLS', () => {
  it('suggests using http://', async (t) => {
    const server = createHttpServer()
    defer(t, () => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const node = await findNode({ url: `https://127.0.0.1:${(server.address() as AddressInfo).port}` })
    await assert.rejects(node.get('/v1/network'), /use http:\/\//)
  })
})

describe('a command whose request is rejected', () => {
  it('prints the error for each parameter once', async (t) => {
    const detail = 'The request has invalid parameters: round.'
    const errors = [{ parameter: 'round', detail: 'it must be <= 9999999999' }]
    assert.equal(await getErrorMessage(t, { detail, errors }), `${detail} round: it must be <= 9999999999.`)
    const whole = 'The parameter cursor is invalid: it is no cursor.'
    assert.equal(
      await getErrorMessage(t, { detail: whole, errors: [{ parameter: 'cursor', detail: 'it is no cursor' }] }),
      whole,
    )
  })

  it('prints the detail of a malformed problem document', async (t) => {
    for (const errors of [undefined, 'none', [null, 1, {}, { detail: 1 }]]) {
      assert.equal(await getErrorMessage(t, { detail: 'No.', errors }), 'No.')
    }
  })
})

describe('HTTP address saved by a node', () => {
  it('is found in node and cluster directories, newest first and without duplicates', async (t) => {
    const cluster = await temporaryDirectory(t)
    for (const [name, age] of Object.entries({ node1: 20, node2: 10, node3: 30 })) {
      await httpAddressFile.write(
        join(cluster, name),
        name === 'node3' ? 'http://127.0.0.1:1' : `http://127.0.0.1:${age}`,
      )
      await utimes(join(cluster, name, 'http.json'), 1_000 - age, 1_000 - age)
    }
    await httpAddressFile.write(join(cluster, 'node4'), 'http://127.0.0.1:1')
    const directories = [join(cluster, 'node1'), cluster, join(cluster, 'nowhere')]
    assert.deepEqual(await findHttpAddresses(directories), [
      'http://127.0.0.1:1',
      'http://127.0.0.1:10',
      'http://127.0.0.1:20',
    ])
  })

  it('is deleted when the node removes it, and no other files remain', async (t) => {
    const directory = await temporaryDirectory(t)
    await httpAddressFile.write(directory, 'http://127.0.0.1:8080')
    await httpAddressFile.remove(directory)
    await httpAddressFile.remove(directory)
    assert.deepEqual(await findHttpAddresses([directory]), [])
    assert.deepEqual(await readdir(directory), [])
  })

  it('is ignored when it is malformed', async (t) => {
    const directory = await temporaryDirectory(t)
    const texts = ['', 'null', '{}', '{"url": 7}', '{"url": "nowhere"}', '{"url": "ftp://h"}']
    for (const [index, text] of texts.entries()) {
      await mkdir(join(directory, `${index}`))
      await writeFile(join(directory, `${index}`, 'http.json'), text)
    }
    await mkdir(join(directory, 'directory', 'http.json'), { recursive: true })
    assert.deepEqual(await findHttpAddresses([directory]), [])
  })
})
