import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { encodeSubmitCalldata } from '../../../../src/protocol/proofs/price-calldata.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { readCompiledContract } from '../../chain/compiled-contract.ts'
import { forgePrice, sendAsOwner } from '../../chain/forge-price.ts'
import { PushWorld, type TestPusher, deployFeed } from '../../chain/push-world.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave } from '../../protocol/statements.ts'
import { firstVersion } from '../../agreements/members/version-chains.ts'

export const MINUTE_MS = 60_000
/** So long that only the audit makes a price due. */
const CALM = { heartbeatMs: 24 * 60 * MINUTE_MS }
export const FIRST_ROUND = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const VERSION = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))

/** A feed that has the price of round 0, at a time when round 1 has been written. */
export async function prepare(
  t: TestContext,
  { hasLiar = false, pin = false, contract = readCompiledContract('GossipPriceFeed') } = {},
) {
  const world = await PushWorld.start(t)
  const [honest = assert.fail('the world has no node')] = world.nodes
  const liar = hasLiar ? world.addNode() : honest
  world.versions = [VERSION]
  const { dev } = world.chain
  const feed = await deployFeed(dev, undefined, { contract })
  const start = (options = {}) => world.addPusher(feed, { ...CALM, pin: pin ? VERSION.id : undefined, ...options })
  const sender = await start()
  await world.run(INTERVAL_MS + MINUTE_MS)
  const forge = (round: number, options = {}) =>
    forgePrice(dev, feed, { observedAt: OBSERVED_AT + round * INTERVAL_MS, ...options })
  const submit = (signed: Parameters<typeof encodeSubmitCalldata>[0]) =>
    sendAsOwner(dev, feed, encodeSubmitCalldata(signed))
  return { world, feed, sender, start, forge, submit, honest, liar }
}

/** The rounds that a pusher reports as unsigned, counted from the first one. */
export function getUnsigned({ pusher }: TestPusher) {
  return pusher.audit.unsignedPrices.map(({ round }) => round - FIRST_ROUND)
}
