import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_CO_SIGN_DELAY_MS } from '../../../../src/core/consensus/timing.ts'
import { type CoSigningNetwork, createCoSigningNetwork } from '../../../helpers/core/co-signing-network.ts'
import { ENGINE_SETTINGS } from '../../../helpers/core/test-engine.ts'
import { price } from '../../../helpers/protocol/statements.ts'

const { maximumSigners } = ENGINE_SETTINGS
/** Surplus signatures and refusals, sent before their signer receives the last one that is needed. */
const SURPLUS_LIMIT = 8

function countSignatures({ nodes, proposed }: CoSigningNetwork): number[] {
  return nodes.map(({ engine }) => engine.pool.get(proposed.id)?.signatures.size ?? 0)
}

function countRefusals({ nodes, proposed }: CoSigningNetwork): number[] {
  return nodes.map(({ engine }) => engine.pool.get(proposed.id)?.refusals.size ?? 0)
}

describe('co-signing a statement', () => {
  for (const signers of [5, 16]) {
    it(`happens immediately on all of ${signers} signers`, async () => {
      const network = createCoSigningNetwork({ signers })
      await network.clock.advance(1_000)
      assert.deepEqual(new Set(countSignatures(network)), new Set([signers]))
      assert.equal(network.counts.signatures, signers - 1)
    })
  }

  for (const signers of [17, 100]) {
    it(`among ${signers} signers happens immediately on as many as fit in the set, and no other node requests a price`, async () => {
      const network = createCoSigningNetwork({ signers })
      await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
      assert.deepEqual(new Set(countSignatures(network)), new Set([maximumSigners]))
      assert.deepEqual(network.counts, { signatures: maximumSigners - 1, refusals: 0, prices: maximumSigners - 1 })
      assert.ok((network.quorumAfterMs() ?? Infinity) < 1_000)
      const skipped = network.logger.at('debug').filter((line) => line.endsWith('has enough signatures'))
      assert.equal(skipped.length, signers - maximumSigners)
    })

    it(`among ${signers} signers, with ten of the first ones offline, creates only a few surplus signatures`, async () => {
      const network = createCoSigningNetwork({ signers, dead: 10 })
      await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
      assert.deepEqual(new Set(countSignatures(network)), new Set([Math.min(maximumSigners, signers - 10)]))
      const { signatures, prices } = network.counts
      assert.ok(
        signatures <= maximumSigners + SURPLUS_LIMIT && prices <= maximumSigners + SURPLUS_LIMIT,
        `${signatures} of ${prices}`,
      )
    })
  }

  it('among 100 signers, with the first 16 offline, reaches a quorum on all nodes in less than 2.6 s', async () => {
    const network = createCoSigningNetwork({ signers: 100, dead: 16 })
    await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
    assert.ok((network.quorumAfterMs() ?? Infinity) < 2_600, `${network.quorumAfterMs()}`)
    assert.ok(network.counts.signatures <= maximumSigners + SURPLUS_LIMIT, `${network.counts.signatures}`)
    assert.deepEqual(new Set(countSignatures(network)), new Set([maximumSigners]))
  })

  it('reaches quorum when only the proposer and two other signers are online', async () => {
    const network = createCoSigningNetwork({ signers: 100, dead: 97 })
    await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
    assert.deepEqual(countSignatures(network), [3, 3])
  })

  it('fills the set with honest signers after dishonest ones have signed first', async () => {
    const hasty = ENGINE_SETTINGS.minimumSigners - 1
    const network = createCoSigningNetwork({ signers: 100, hasty })
    await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
    const honest = new Set(network.nodes.map(({ key }) => key.address))
    for (const { engine } of network.nodes) {
      const held = [...(engine.pool.get(network.proposed.id)?.signatures.keys() ?? [])]
      assert.equal(held.length, maximumSigners)
      assert.equal(held.filter((signer) => honest.has(signer)).length, maximumSigners - 1 - hasty)
    }
    assert.equal(network.counts.signatures, maximumSigners - 1)
  })

  it('is refused by a limited number of signers when the price is wrong, and the log gives their reasons', async () => {
    const network = createCoSigningNetwork({
      signers: 40,
      near:
        () =>
        (pair, { observedAtMs }) =>
          Promise.resolve({ pair, price: price('2000'), observedAtMs }),
    })
    await network.clock.advance(60_000)
    assert.deepEqual(new Set(countRefusals(network)), new Set([maximumSigners]))
    assert.ok(network.counts.refusals <= 2 * maximumSigners, `${network.counts.refusals}`)
    await network.clock.advance(2 * ENGINE_SETTINGS.intervalMs)
    const proposer = network.proposed.statement.proposer.slice(0, 8)
    const details = network.logger
      .at('debug')
      .filter((line) => line.startsWith(`no quorum for ETH-USD 3021.455 by ${proposer}`))
    assert.equal(details.length, 39)
    for (const line of details) assert.match(line, /1 of 3 signers; observed 2000 .*: .* and 12 more; /)
    const warnings = network.logger.at('warn').filter((line) => line.startsWith('no quorum for '))
    assert.equal(warnings.length, 39)
    for (const line of warnings) assert.match(line, /1 of 3 signers; observed another price: .* and \d+ more; /)
  })

  it('involves only a limited number of signers when all feeds recover at once, and a limited number of refusals if they do not', async () => {
    const recovering = createCoSigningNetwork({
      signers: 40,
      near:
        (clock) =>
        async (pair, { observedAtMs }) => {
          await clock.sleep(observedAtMs + 30_000 - clock.now().wallMs)
          return { pair, price: price('3021.455'), observedAtMs }
        },
    })
    await recovering.clock.advance(60_000)
    assert.deepEqual(new Set(countSignatures(recovering)), new Set([maximumSigners]))
    assert.ok(recovering.counts.signatures <= maximumSigners + SURPLUS_LIMIT, `${recovering.counts.signatures}`)

    const failing = createCoSigningNetwork({
      signers: 40,
      near:
        (clock) =>
        async (_, { untilMs }) => {
          await clock.sleep(untilMs - clock.now().wallMs)
          return { reason: 'down' }
        },
    })
    await failing.clock.advance(90_000)
    assert.deepEqual(new Set(countRefusals(failing)), new Set([maximumSigners]))
    assert.ok(failing.counts.refusals <= 2 * maximumSigners, `${failing.counts.refusals}`)
  })
})

describe('a node that waits for its turn', () => {
  it('can be stopped, and does not sign afterwards', async () => {
    const network = createCoSigningNetwork({ signers: 40, dead: 16 })
    await network.clock.advance(1_000)
    for (const { driver } of network.nodes) await driver.stop()
    await network.clock.advance(MAX_CO_SIGN_DELAY_MS)
    assert.equal(network.counts.signatures, 0)
    assert.deepEqual(network.logger.at('error'), [])
  })
})
