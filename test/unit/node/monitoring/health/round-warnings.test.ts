import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { throttleWarnings } from '../../../../../src/lib/throttle-warnings.ts'
import { getRoundAt } from '../../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'
import { INTERVAL_MS, price, statement, testSigners } from '../../../../helpers/protocol/statements.ts'
import { attest, createSettings, createDriver } from '../../../../helpers/core/test-driver.ts'

for (const size of [4, 31]) {
  describe(`a failed round of ${size} signers`, () => {
    const signers = testSigners(size)
    const [localSigner = assert.fail('there are no signers'), ...others] = signers

    /** Receives a proposal from every other signer. Nobody co-signs them. */
    async function receiveProposals(node: ReturnType<typeof createDriver>): Promise<number> {
      const observedAt = node.clock.now().wallMs
      const round = getRoundAt(observedAt, INTERVAL_MS)
      for (const signer of others) {
        const attestation = attest(statement({ proposer: signer.address, observedAt, round }), signer)
        node.driver.handle({ kind: 'received', attestation, reemit: false })
      }
      await node.clock.advance(2 * INTERVAL_MS)
      return round
    }

    it('causes one warning that names the round, the silent signers and what to do', async () => {
      const node = createDriver(createSettings(signers), { localSigner })
      const round = await receiveProposals(node)
      const [warning = '', ...more] = node.logger.at('warn')
      assert.deepEqual(more, [])
      assert.match(
        warning,
        new RegExp(`^no quorum for ${size - 1} statements of ETH-USD in round ${round}, proposed by 0x`),
      )
      assert.match(warning, /: at most 2 of 3 signers; no response: 0x.*; check that enough nodes are running/)
      assert.ok(warning.endsWith(`"gossip-price why ${round}"`), warning)
      assert.equal(node.logger.at('debug').filter((line) => line.startsWith('no quorum for ETH-USD')).length, size - 1)
      assert.equal(node.counters.count('gp_statements_moved_total', { to: 'expired' }), size - 1)
    })

    it('causes one more warning in each round in which the local price differs', async () => {
      const node = createDriver(createSettings(signers), { localSigner })
      node.setLocalPrice('2000')
      await receiveProposals(node)
      const [refusal = '', summary = '', ...more] = node.logger.at('warn')
      assert.deepEqual(more, [])
      assert.match(refusal, /^not co-signed: proposed 3021\.455, observed here 2000/)
      assert.ok(summary.includes(`; observed another price: ${localSigner.address.slice(0, 10)}; `), summary)
      assert.equal(node.counters.count('gp_refusals_total', { code: 'deviation' }), size - 1)
      await receiveProposals(node)
      assert.equal(node.logger.at('warn').length, 4)
    })

    it('causes one more warning if the local price source is down', async () => {
      const node = createDriver(createSettings(signers), {
        localSigner,
        near: async () => ({ reason: 'the source is down' }),
      })
      await receiveProposals(node)
      const [refusal = '', summary = '', ...more] = node.logger.at('warn')
      assert.deepEqual(more, [])
      assert.match(refusal, /^not co-signed: the source is down/)
      assert.match(summary, /; had no price of its own: /)
    })
  })
}

describe('a round that fails for lack of evidence', () => {
  it('causes a warning with both prices, and a summary that gives this reason', async () => {
    const signers = testSigners(4)
    const [localSigner = assert.fail('there are no signers'), ...others] = signers
    const node = createDriver(createSettings(signers), { localSigner })
    node.setLocalPrice('3000')
    for (const [index, signer] of others.slice(0, 2).entries()) {
      const proposed = statement({ proposer: signer.address, price: price(['2973', '3027'][index] ?? '') })
      node.driver.handle({ kind: 'received', attestation: attest(proposed, signer), reemit: false })
    }
    await node.clock.advance(2 * INTERVAL_MS)

    const [refusal = '', summary = '', ...more] = node.logger.at('warn')
    assert.deepEqual(more, [])
    assert.match(refusal, /proposed 2973, observed here 3000: .*evidence/)
    assert.match(summary, new RegExp(`evidence.*: ${localSigner.address.slice(0, 10)}`))
    assert.equal(node.counters.count('gp_refusals_total', { code: 'deviation' }), 2)
  })
})

describe('a logger with throttled warnings', () => {
  it('logs each warning once a minute, and its repetitions at the debug level', async () => {
    const clock = new ManualClock()
    const logger = new RecordingLogger()
    const throttled = throttleWarnings({ clock, logger })
    for (const message of ['first', 'first', 'second']) throttled.warn(message)
    await clock.advance(59_999)
    throttled.warn('first')
    await clock.advance(1)
    throttled.warn('first')
    assert.deepEqual(logger.at('warn'), ['first', 'second', 'first'])
    assert.deepEqual(logger.at('debug'), ['first', 'first'])
  })
})
