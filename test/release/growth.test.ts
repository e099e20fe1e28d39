import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { requireConfig } from '../../src/config/config.ts'
import type { NodeDisk } from '../../src/db/disk/node-disk.ts'
import { loadPastSettings } from '../../src/node/settings/past-settings.ts'
import type { PriceRulesLookup } from '../../src/protocol/price-rules.ts'
import { findBrokenRules } from '../../src/protocol/row-validity.ts'
import type { QuorumChange } from '../../src/protocol/trust/quorum-history.ts'
import { getRequiredDaySignatures } from '../../src/protocol/trust/thresholds.ts'
import { buildRelease } from '../helpers/cluster/release.ts'
import { ManualClock } from '../helpers/manual-clock.ts'
import { getRecommendedQuorum, listGrownSigners, openGrowingNetwork } from '../helpers/node/growing-network.ts'
import { createContext } from '../helpers/node/operated-node.ts'
import { INTERVAL_MS, round, statement, testSigners } from '../helpers/protocol/statements.ts'

const GROWTH = 10_000
const KEYS = testSigners(13)
const range = (length: number) => Array.from({ length }, (_, index) => index)

const release = await buildRelease()
const { loadPastSettings: releasedRules } = await import(join(release.main, '../../src/node/settings/past-settings.ts'))

describe(`a network that grows while its old nodes use the rules of ${release.name}`, () => {
  for (const [before, after] of [
    [1, 4],
    [3, 5],
    [4, 5],
    [4, 7],
    [4, 13],
    [5, 8],
    [7, 10],
  ] as const) {
    for (const hasSeparateDatabases of [false, true]) {
      it(`signs the whole day from ${before} to ${after} signers, with ${hasSeparateDatabases ? 'separate databases' : 'one database'}`, async (t) => {
        const growth = { before, after, hasSeparateDatabases, oldRules: releasedRules }
        const { keys, start, expectWholeDay } = await openGrowingNetwork(t, growth)
        await start(keys)
        await expectWholeDay()
      })
    }
  }
})

/** Returns the rules of an old and of a new node, which have both started with the longer list in this round. */
function startNodes(load: typeof loadPastSettings, before: number, after: number, startRound: number) {
  function start(sizes: readonly number[]) {
    let saved: readonly QuorumChange[] = []
    const quorums = { load: () => saved, replace: (_network: string, changes: typeof saved) => (saved = changes) }
    const disk = { quorums, settings: { save: () => undefined } } as unknown as NodeDisk
    const runs = sizes.map((size) => {
      const { settings } = requireConfig({
        GP_NETWORK: 'test-network',
        GP_SIGNERS: listGrownSigners(KEYS.slice(0, size), before, GROWTH),
        GP_MINIMUMSIGNERCOUNT: `${getRecommendedQuorum(size)}`,
        GP_MAXIMUMSIGNERCOUNT: '13',
      })
      const past = load(createContext(new ManualClock({ wallMs: startRound * INTERVAL_MS }), settings), disk)
      past.save()
      return past.rowRules
    })
    return runs.at(-1) ?? assert.fail()
  }
  return { oldRules: start([before, after]), newRules: start([after]) }
}

/** Whether these keys, and the honest nodes that accept a row that only they have signed, can complete a record of its day. */
function canForge(
  { oldRules, newRules }: ReturnType<typeof startNodes>,
  before: number,
  after: number,
  indexes: readonly number[],
): boolean {
  const signers = indexes.map((index) => KEYS[index]?.address ?? assert.fail())
  const required = getRequiredDaySignatures(after, getRecommendedQuorum(after))
  return [-1, 0, 1, 2, 3, 100, 200].some((offset) => {
    const number = GROWTH + offset
    const row = statement({
      round: round(number),
      observedAt: number * INTERVAL_MS,
      proposer: signers[0] ?? assert.fail(),
    })
    const accepts = (rules: PriceRulesLookup) =>
      findBrokenRules(row, signers, rules(row) ?? assert.fail(), { extraSignatures: 'any' }).length === 0
    const [oldAccept, newAccept] = [accepts(oldRules), accepts(newRules)]
    const supporters = range(after).filter(
      (index) => indexes.includes(index) || (index < before ? oldAccept : newAccept),
    )
    return supporters.length >= required
  })
}

it(`no group can forge a price during a growth that couldn't in ${release.name}`, () => {
  for (const after of range(14).slice(2)) {
    for (const before of range(after).slice(1)) {
      for (const startRound of [GROWTH - 6, GROWTH - 1, GROWTH + 1]) {
        const released = startNodes(releasedRules, before, after, startRound)
        const current = startNodes(loadPastSettings, before, after, startRound)
        // A quorum of the old signers can sign any price before the growth, with any release.
        for (const oldCount of range(getRecommendedQuorum(before))) {
          for (const newCount of range(after - before + 1).slice(oldCount === 0 ? 1 : 0)) {
            const indexes = [...range(oldCount), ...range(newCount).map((index) => before + index)]
            const isNew = canForge(current, before, after, indexes) && !canForge(released, before, after, indexes)
            assert.ok(!isNew, `${oldCount} old and ${newCount} new keys, from ${before} to ${after} signers`)
          }
        }
      }
    }
  }
})
