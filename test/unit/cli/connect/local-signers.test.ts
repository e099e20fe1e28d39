import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { findLocalSigners } from '../../../../src/cli/connect/local-signers.ts'
import { isErr } from '../../../../src/lib/result.ts'
import { STATIC_MEMBERS, mockRunningNode } from '../../../helpers/cli/mock-node.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const DATABASE_URL = 'postgres://reader@127.0.0.1:1/prices'

it('verify and merge trust the local node that writes to the database, in the selected network', async (t) => {
  const dataDir = await temporaryDirectory(t)
  await mockRunningNode(t, dataDir, { databaseUrl: DATABASE_URL, network: 'open' })
  await mkdir(join(dataDir, 'second'))
  const databaseUrl = DATABASE_URL.replace('reader', 'writer')
  await mockRunningNode(t, join(dataDir, 'second'), { databaseUrl, membership: STATIC_MEMBERS })

  async function findQuorum(network: string | undefined, url = DATABASE_URL) {
    const local = await findLocalSigners({ dataDir, ...(network && { network }) }, url)
    return isErr(local) ? 'no node' : [local.network, local.members?.quorum]
  }
  assert.deepEqual(await findQuorum('test-network'), ['test-network', 3])
  assert.deepEqual(await findQuorum('open'), ['open', undefined])
  assert.deepEqual(await findQuorum(undefined, databaseUrl), ['test-network', 3])
  for (const role of ['reader', 'auditor']) {
    assert.deepEqual(await findQuorum(undefined, DATABASE_URL.replace('reader', role)), ['open', undefined])
  }
  assert.equal(await findQuorum('third'), 'no node')
  assert.equal(await findQuorum('test-network', `${DATABASE_URL}_other`), 'no node')
})
