import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { estimateRecordSize, getRecordSizeWarning } from '../../../../src/protocol/days/record-size.ts'
import { logPlannedNetwork, logStart } from '../../../../src/node/monitoring/logging/start-log.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import type { Signer } from '../../../../src/core/consensus/signer.ts'
import { createConfiguredVersion } from '../../../../src/protocol/members/network-version.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, testSigners } from '../../../helpers/protocol/statements.ts'

const SHAPE = { network: 'acme', intervalMs: 1_000, pairs: ['ETH-USD'], signerCount: 4 }
const SIGNERS = testSigners(4).map(({ address }) => address)

function getStartupWarnings(env: Record<string, string>) {
  const logger = new RecordingLogger()
  const { settings } = requireConfig({ GP_SIGNERS: SIGNERS.join(), ...env })
  const signer = { address: alice.address, completeFromMs: 0 } as Signer
  logStart({ logger, clock: new ManualClock(), signer, settings: createFixedSettings(settings) })
  logPlannedNetwork(logger, createConfiguredVersion(settings))
  return logger.at('warn').filter((message) => message.includes('record of a day'))
}

describe("the size of a day's record", () => {
  it('is estimated to within a percent', () => {
    const ids = Array.from({ length: 4 }, () => `0x${'ab'.repeat(32)}`)
    const rounds = Array.from({ length: 144 }, (_, index) => ({ pair: 'ETH-USD', round: 2_990_000 + index, ids }))
    const ratio = estimateRecordSize({ ...SHAPE, intervalMs: 600_000 }) / JSON.stringify(rounds).length
    assert.ok(ratio >= 1 && ratio < 1.01, `${ratio}`)
  })

  it('is reported together with a round length that would be sufficient', () => {
    for (const signerCount of [4, 9, 64]) {
      const warning = getRecordSizeWarning({ ...SHAPE, signerCount }) ?? assert.fail()
      const seconds = Number(/at least (\d+) seconds/.exec(warning)?.[1])
      assert.equal(getRecordSizeWarning({ ...SHAPE, signerCount, intervalMs: 1_000 * seconds }), undefined)
      assert.equal(warning.includes('Postgres cannot store'), signerCount === 64)
    }
  })

  it('is reported when a node starts and when a network is created', () => {
    assert.equal(getStartupWarnings({ GP_FETCHPRICEINTERVAL: '1' }).length, 2)
    assert.deepEqual(getStartupWarnings({ GP_FETCHPRICEINTERVAL: '2' }), [])
  })

  it('is never too large in simulated networks, whose days have 60 rounds', () => {
    assert.equal(getRecordSizeWarning({ ...SHAPE, network: 'acme-simulated' }), undefined)
  })
})
