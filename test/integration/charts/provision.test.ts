import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, rm } from 'node:fs/promises'
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type TestContext, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { defer } from '../../helpers/defer.ts'
import { ROOT } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const ARGS = [`${ROOT}charts/gossip-price/files/provision.mts`, process.execPath, `${ROOT}dist/main.js`]

/** Serves one Secret as the Kubernetes API does, including its check for concurrent changes. */
async function serveSecret(t: TestContext) {
  const secret = { metadata: { resourceVersion: '0' }, data: {} as Record<string, string> }
  async function respond(request: IncomingMessage, response: ServerResponse) {
    if (request.method === 'PATCH') {
      const patch = (await json(request)) as typeof secret
      if (patch.metadata.resourceVersion === secret.metadata.resourceVersion) {
        Object.assign(secret.data, patch.data)
        secret.metadata.resourceVersion += '+'
      } else {
        response.statusCode = 409
      }
    }
    response.end(JSON.stringify(secret))
  }
  const server = createServer((request, response) => void respond(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server.close())
  return { secret, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

describe("the init container of the chart's signers", () => {
  it('generates keys and shared values once, and restores them from whichever copy is left', async (t) => {
    const { secret, url } = await serveSecret(t)
    const directory = await temporaryDirectory(t)
    const getVolume = (index: number) => join(directory, `${index}`)
    const readKeystore = (index: number) => readFile(join(getVolume(index), 'signing-key.json'), 'utf8')
    async function startPod(index: number, signerCount = 2) {
      await mkdir(getVolume(index), { recursive: true })
      const env = {
        GP_DATADIR: getVolume(index),
        POD_NAME: `signer-gossip-price-signer-${index}`,
        SIGNER_COUNT: `${signerCount}`,
        SECRET_URL: url,
        TOKEN_FILE: devNull,
      }
      await promisify(execFile)(process.execPath, ARGS, { env, cwd: directory })
    }

    await Promise.all([startPod(0), startPod(1)])
    const installed = { ...secret.data }
    const keystores = [await readKeystore(0), await readKeystore(1)]
    const addresses = keystores.map((keystore) => `0x${JSON.parse(keystore).address}`)
    assert.equal(atob(installed['signers'] ?? ''), addresses.join(','))

    await t.test('after a volume is lost', async () => {
      await rm(getVolume(1), { recursive: true })
      await startPod(1)
      assert.deepEqual([await readKeystore(1), secret.data], [keystores[1], installed])
    })

    await t.test('after the Secret is emptied', async () => {
      secret.data = {}
      await Promise.all([startPod(0), startPod(1)])
      assert.deepEqual(secret.data, installed)
    })

    await t.test('without changing the list when a pod is added', async () => {
      await startPod(2, 3)
      assert.equal(secret.data['signers'], installed['signers'])
    })

    await t.test('but fails if the two copies of a key differ', async () => {
      secret.data['signer-0.json'] = installed['signer-1.json'] ?? ''
      await assert.rejects(startPod(0), new RegExp(addresses.join('.*')))
      assert.equal(await readKeystore(0), keystores[0])
    })

    await t.test("and doesn't log a key that it cannot parse", async () => {
      secret.data['signer-0.json'] = btoa('raw-private-key')
      await assert.rejects(startPod(0), (error: Error) => !error.message.includes('raw-private-key'))
    })
  })
})
