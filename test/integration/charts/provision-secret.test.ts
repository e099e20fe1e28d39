import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type TestContext, describe, it } from 'node:test'
import { defer } from '../../helpers/defer.ts'
import { ROOT } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

/** Imitates the Kubernetes API for one Secret, which doesn't exist at first. */
async function serveSecret(t: TestContext) {
  const secret = {
    version: 0,
    data: undefined as Record<string, string> | undefined,
    annotations: {},
    annotationsAtCreation: {},
  }
  const server = createServer((request, response) => {
    const respond = (status: number): void =>
      void response.writeHead(status).end(
        JSON.stringify({
          metadata: { resourceVersion: `${secret.version}`, annotations: secret.annotations },
          data: secret.data,
        }),
      )
    if (request.method === 'GET') return respond(secret.data === undefined ? 404 : 200)

    void json(request).then((body) => {
      const { metadata, data } = body as {
        metadata: { resourceVersion?: string; annotations?: object }
        data?: Record<string, string>
      }
      if ((metadata.resourceVersion ?? `${secret.version}`) !== `${secret.version}`) return respond(409)
      secret.annotations = { ...secret.annotations, ...metadata.annotations }
      if (secret.data === undefined) secret.annotationsAtCreation = secret.annotations
      secret.data = { ...secret.data, ...data }
      secret.version += 1
      return respond(200)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => new Promise((resolve) => server.close(resolve).closeAllConnections()))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/secrets/keys`

  /** Starts the init container of one of two signers, on a volume that has a key and the given files. */
  async function startSigner(index: number, files: Record<string, string> = {}) {
    const volume = await temporaryDirectory(t)
    const keystore = JSON.stringify({ address: `${index}`.repeat(40) })
    const allFiles = { token: '', 'signing-key.json': keystore, 'signing-key.password': 'key password', ...files }
    for (const [name, content] of Object.entries(allFiles)) await writeFile(join(volume, name), content)

    const env = {
      GP_DATADIR: volume,
      POD_NAME: `signer-${index}`,
      SIGNER_COUNT: '2',
      SECRET_URL: url,
      TOKEN_FILE: join(volume, 'token'),
    }
    const child: ChildProcessWithoutNullStreams = spawn(
      process.execPath,
      [`${ROOT}charts/gossip-price/files/provision.mts`],
      { env },
    )
    defer(t, () => void child.kill())
    return { child, exited: once(child, 'exit'), read: (name: string) => readFile(join(volume, name), 'utf8') }
  }
  return { secret, startSigner }
}

describe('the init container of a signer', () => {
  it('generates no Postgres password while another signer could still have one', async (t) => {
    const { secret, startSigner } = await serveSecret(t)
    const withoutPassword = await startSigner(0)
    await once(withoutPassword.child.stdout, 'data')
    assert.deepEqual(Object.keys(secret.data ?? {}), ['signer-0.json', 'signer-0.password'])

    const withPassword = await startSigner(1, { 'postgres-password': 'in use' })
    for (const signer of [withoutPassword, withPassword]) {
      assert.deepEqual([await signer.exited, await signer.read('postgres-password')], [[0, null], 'in use'])
    }
  })

  it('names the signers after their pods, unless the operator has named them', async (t) => {
    const { secret, startSigner } = await serveSecret(t)
    const [first, second] = ['0', '1'].map((digit) => `0x${digit.repeat(40)}`)
    const signers = await Promise.all([startSigner(0), startSigner(1)])
    await Promise.all(signers.map(({ exited }) => exited))
    assert.equal(await signers[0].read('named-signers.txt'), `${first}  # signer-0\n${second}  # signer-1`)
    assert.equal(await signers[0].read('signers'), `${first},${second}`)

    secret.data = { ...secret.data, signers: btoa(`${first} # Alice, Inc.\n${second}@5-`) }
    const restarted = await startSigner(0)
    await restarted.exited
    assert.equal(await restarted.read('named-signers.txt'), `${first} # Alice, Inc.\n${second}@5-  # signer-1`)
  })

  it('protects a new Secret from Argo CD, and also an existing one that needs no other change', async (t) => {
    const { secret, startSigner } = await serveSecret(t)
    const signers = await Promise.all([startSigner(0), startSigner(1)])
    await Promise.all(signers.map(({ exited }) => exited))
    const expected = {
      'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
      'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
    }
    assert.deepEqual(secret.annotationsAtCreation, expected)

    secret.annotations = { 'argocd.argoproj.io/sync-options': 'Validate=false' }
    const restarted = await startSigner(0)
    assert.deepEqual(await restarted.exited, [0, null])
    assert.deepEqual(secret.annotations, {
      ...expected,
      'argocd.argoproj.io/sync-options': 'Validate=false,Prune=false,Delete=false',
    })
  })

  it('generates one password for a new network, and keeps a copy of a password that it replaces', async (t) => {
    const { startSigner } = await serveSecret(t)
    const [first, second] = await Promise.all([startSigner(0), startSigner(1)])
    await Promise.all([first.exited, second.exited])
    assert.match(await first.read('postgres-password'), /^[0-9a-f]{48}$/)
    assert.equal(await second.read('postgres-password'), await first.read('postgres-password'))

    const restarted = await startSigner(1, { 'postgres-password': 'older' })
    await restarted.exited
    assert.equal(await restarted.read('postgres-password.previous'), 'older')
  })
})
