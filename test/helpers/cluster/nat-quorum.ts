import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { startCommand } from '../cli/child-process.ts'
import { startCoinbaseMock } from '../core/sources/coinbase-mock.ts'
import { openNetwork, withoutNamespaces } from './namespace-network.ts'
import { createTestDatabase } from '../db/postgres.ts'
import { createProcessCluster } from './process-cluster.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

interface Setup {
  readonly family: 4 | 6
  readonly env?: Readonly<Record<string, string>>
}

/** Starts a public bootstrap node, and three signers behind two NAT routers that only know its address. */
export async function reachQuorumBehindNat(t: TestContext, { family, env = {} }: Setup): Promise<void> {
  const missing = await withoutNamespaces(t)
  if (missing !== false) return t.skip(missing)
  const [database, coinbase, directory] = await Promise.all([
    createTestDatabase(t),
    startCoinbaseMock(),
    temporaryDirectory(t),
  ])
  const services = [database.url, coinbase.url].map((url) => Number(new URL(url).port))
  const { hosts, homes } = await openNetwork(t, { family, hosts: 1, homes: [2, 1], services })
  const [publicHost = assert.fail('there is no public host')] = hosts
  const signerHosts = homes.flat()
  const cluster = await createProcessCluster(t, {
    nodes: signerHosts.length,
    interval: 4,
    getDatabaseUrl: () => database.url,
    hosts: signerHosts,
    coinbase,
    env: { ...env, GP_BOOTSTRAPADDR: publicHost.listen },
  })
  startCommand(t, ['node'], {
    directory,
    env: {
      ...env,
      GP_BOOTSTRAP: 'true',
      GP_SIGNERS: cluster.signers.join(','),
      GP_CONNECTIONADDR: publicHost.listen,
      GP_DATADIR: join(directory, 'bootstrap'),
      GP_HTTPADDR: '',
    },
    through: publicHost.through,
    onLine: (line) => cluster.log.take('bootstrap', line),
  })
  await cluster.start()
  const rows = await database.query<{ signer_count: number }>('SELECT signer_count FROM prices')
  assert.deepEqual(new Set(rows.map(({ signer_count: count }) => count)), new Set([signerHosts.length]))
}
