import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { DEFAULT_QUORUM, getMinHoldingQuorum } from '../../../src/protocol/trust/thresholds.ts'
import { type TestSigner, testSigners } from '../protocol/statements.ts'
import { OperatedNetwork, ROUNDS_PER_DAY } from './operated-network.ts'
import type { Machine } from './operated-node.ts'

export interface Growth {
  readonly before: number
  readonly after: number
  /** @default the recommended one */
  readonly oldQuorum?: number
  readonly hasSeparateDatabases?: boolean
  /** The rules with which the old nodes run, before and after the growth. */
  readonly oldRules?: Machine['loadPast']
}

export function getRecommendedQuorum(size: number): number {
  return size <= DEFAULT_QUORUM ? size : getMinHoldingQuorum(size)
}

/** Lists the first keys from the start, and the others from a round on. */
export function listGrownSigners(keys: readonly TestSigner[], before: number, firstRound: number): string {
  return keys.map(({ address }, index) => (index < before ? address : `${address}@${firstRound}-`)).join()
}

/**
 * Runs the first round of a day with only a quorum of the old signers, so that its rows have no signature to spare. The longer list
 * applies from the next round, and no node has been restarted with it yet.
 */
export async function openGrowingNetwork(t: TestContext, growth: Growth) {
  const { before, after, oldQuorum = getRecommendedQuorum(before), hasSeparateDatabases = false, oldRules } = growth
  const network = await OperatedNetwork.open(t)
  const keys = testSigners(after)
  const [oldKeys, newKeys] = [keys.slice(0, before), keys.slice(before)]
  if (hasSeparateDatabases) for (const key of keys) await network.useDatabase(key)

  const growthRound = network.round + 1
  const oldVariables = { GP_SIGNERS: listGrownSigners(oldKeys, before, 0), GP_MINIMUMSIGNERCOUNT: `${oldQuorum}` }
  const newVariables = {
    GP_SIGNERS: listGrownSigners(keys, before, growthRound),
    GP_MINIMUMSIGNERCOUNT: `${getRecommendedQuorum(after)}`,
    GP_MAXIMUMSIGNERCOUNT: '13',
  }
  async function start(started: readonly TestSigner[], variables = {}): Promise<void> {
    for (const key of started) {
      await network.start(
        key,
        { ...newVariables, ...variables },
        { loadPast: oldKeys.includes(key) ? oldRules : undefined },
      )
    }
  }

  assert.equal(network.round % ROUNDS_PER_DAY, 0)
  await start(oldKeys.slice(0, oldQuorum), oldVariables)
  await network.runRound()
  assert.equal(network.honestRows.length, oldQuorum)
  await start(oldKeys.slice(oldQuorum), oldVariables)

  /** Returns the number of rows in each running node's record of the day of the growth. It is undefined if the day is unsigned. */
  async function countRecordedRows(): Promise<readonly (number | undefined)[]> {
    const counts = []
    for (const { key } of network.nodes.values()) {
      const [record] = await network
        .getDatabase(key)
        .query<{ rounds: unknown }>('SELECT rounds FROM signed_days ORDER BY day')
      counts.push(record && JSON.stringify(record.rounds).match(/0x[0-9a-f]{64}/g)?.length)
    }
    return [...new Set(counts)]
  }

  /** Runs until the day of the growth should be signed, and returns how many honest rows it has. */
  async function finishDay(): Promise<number> {
    const nextDayRound = growthRound - 1 + ROUNDS_PER_DAY
    while (network.round < nextDayRound + 2) await network.runRound()
    return network.honestRows.filter(({ attestation }) => attestation.statement.round < nextDayRound).length
  }

  /** Checks that every running node has the day's record with all honest rows, and reports no row as invalid. */
  async function expectWholeDay(): Promise<void> {
    const rowCount = await finishDay()
    assert.deepEqual(await countRecordedRows(), [rowCount])
    for (const node of network.nodes.values()) {
      assert.deepEqual(await node.audit(), [])
      const served = new Set(await network.readServedIds(network.getDatabase(node.key)))
      const missing = network.honestRows.slice(0, rowCount).filter(({ attestation }) => !served.has(attestation.id))
      assert.deepEqual(missing, [])
    }
  }

  return {
    network,
    keys,
    oldKeys,
    newKeys,
    growthRound,
    oldVariables,
    start,
    finishDay,
    countRecordedRows,
    expectWholeDay,
  }
}
