import type { TestContext } from 'node:test'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { type TestDatabase, createTestDatabase } from '../db/postgres.ts'
import { type ObservedNode, NodeNetwork } from '../cluster/running-node.ts'

interface Alone {
  readonly database: TestDatabase
  readonly network: NodeNetwork
}

/** A network in which one signature is a quorum, so that each node needs no other one. */
export async function openAlone(t: TestContext, env: Environment): Promise<Alone> {
  const database = await createTestDatabase(t)
  const quorum = { GP_MINIMUMSIGNERCOUNT: '1', GP_QUIETPERIOD: '0.1' }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env: { ...quorum, ...env } })
  return { database, network }
}

export function countProposals({ counters }: ObservedNode): number {
  return counters.count('gp_statements_proposed_total', { pair: 'ETH-USD' })
}

/** Returns the codes of the problems that make a node unhealthy even if it is ready. */
export async function getHealthCodes({ httpUrl }: ObservedNode): Promise<string[]> {
  const response = await fetch(`${httpUrl}/v1/network`)
  const { health } = (await response.json()) as ApiJson<'Network'>
  // Prices are unreadable for a moment while a new database is being migrated.
  return health.problems.map(({ code }) => code).filter((code) => code !== 'unreadable')
}
