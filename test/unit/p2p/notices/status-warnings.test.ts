import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createStatusWarnings } from '../../../../src/p2p/notices/status-warnings.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS, LOCAL_SETTINGS, SELF_INSTANCE, signStatus } from '../../../helpers/p2p/test-notices.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { OBSERVED_AT, alice, bob, testSigner } from '../../../helpers/protocol/statements.ts'

function createWatch(): {
  warn: ReturnType<typeof createStatusWarnings>
  logger: RecordingLogger
  counters: RecordingCounters
} {
  const logger = new RecordingLogger()
  const counters = new RecordingCounters()
  const own = { signer: alice.address, instance: SELF_INSTANCE, onSharedKey: () => undefined }
  return {
    warn: createStatusWarnings({ clock: new ManualClock(), counters, logger }, LOCAL_SETTINGS, own),
    logger,
    counters,
  }
}

const listed = true

describe('warnings about statuses signed with the key of this node', () => {
  const later = { sentAt: OBSERVED_AT + 1 }

  it('logs one error for a status from another process', () => {
    const { warn, logger, counters } = createWatch()
    warn(signStatus(alice, later), listed)
    warn(signStatus(alice, { ...later, sequence: OBSERVED_AT + 9 }), listed)
    const [line, ...more] = logger.at('error')
    assert.match(line ?? '', /another process .* key 0x/)
    assert.deepEqual(more, [])
    assert.equal(counters.count('gp_shared_key_total'), 1)
  })

  it('logs another error for a status from a third process', () => {
    const { warn, logger } = createWatch()
    warn(signStatus(alice, later), listed)
    warn(signStatus(alice, { ...later, instance: `0x${'33'.repeat(16)}` }), listed)
    assert.equal(logger.at('error').length, 2)
  })

  it('logs nothing for a status from this process or from before a restart', () => {
    const { warn, logger } = createWatch()
    warn(signStatus(alice, { ...later, instance: SELF_INSTANCE }), listed)
    warn(signStatus(alice, { sentAt: OBSERVED_AT }), listed)
    assert.deepEqual(logger.lines, [])
  })

  it('logs nothing for a status signed with another key', () => {
    const { warn, logger } = createWatch()
    warn(signStatus(bob, later), listed)
    assert.deepEqual(logger.lines, [])
  })
})

describe('warnings about statuses with different settings', () => {
  it('logs one warning that names the differences', () => {
    const { warn, logger, counters } = createWatch()
    const constants = { ...SETTINGS, quietPeriodMs: 20_000, minimumSigners: 4 }
    warn(signStatus(bob, { constants }), listed)
    warn(signStatus(bob, { constants, sequence: OBSERVED_AT + 1 }), listed)
    const [line, ...more] = logger.at('warn')
    assert.match(line ?? '', /GP_QUIETPERIOD/)
    assert.match(line ?? '', /GP_MINIMUMSIGNERCOUNT/)
    assert.doesNotMatch(line ?? '', /GP_FETCHPRICEINTERVAL|GP_SIGNERS/)
    assert.deepEqual(more, [])
    assert.equal(counters.count('gp_other_constants_total'), 1)
  })

  it('logs another warning when the settings change', () => {
    const { warn, logger } = createWatch()
    warn(signStatus(bob, { constants: { ...SETTINGS, quietPeriodMs: 20_000 } }), listed)
    warn(signStatus(bob, { constants: { ...SETTINGS, quietPeriodMs: 25_000 } }), listed)
    assert.equal(logger.at('warn').length, 2)
  })

  it('logs a warning for each signer', () => {
    const { warn, logger } = createWatch()
    const constants = { ...SETTINGS, quietPeriodMs: 20_000 }
    for (const signer of [bob, testSigner(3)]) warn(signStatus(signer, { constants }), listed)
    assert.equal(logger.at('warn').length, 2)
  })

  it('logs at most 256 warnings', () => {
    const { warn, logger } = createWatch()
    for (let i = 1; i <= 260; i++) {
      warn(signStatus(testSigner(1 + (i % 3)), { constants: { ...SETTINGS, quietPeriodMs: i } }), listed)
    }
    assert.equal(logger.at('warn').length, 256)
  })
})

describe('warnings about statuses of unlisted signers', () => {
  it('say that the node is not a signer, and raise no alert', () => {
    const { warn, logger, counters } = createWatch()
    warn(signStatus(testSigner(50), { constants: { ...SETTINGS, minimumSigners: 1 } }), false)
    assert.match(logger.at('warn').join(), /not a signer.*GP_MINIMUMSIGNERCOUNT/)
    assert.equal(counters.count('gp_other_constants_total'), 0)
  })

  it('do not use up the warnings for listed signers and the key of this node', () => {
    const { warn, logger } = createWatch()
    for (let i = 1; i <= 80; i++) {
      const constants = { ...SETTINGS, quietPeriodMs: i }
      warn(signStatus(testSigner(50), { constants, sentAt: OBSERVED_AT + i }), false)
    }
    assert.equal(logger.at('warn').length, 64)
    warn(signStatus(bob, { constants: { ...SETTINGS, quietPeriodMs: 20_000 } }), listed)
    assert.equal(logger.at('warn').length, 65)
    warn(signStatus(alice, { sentAt: OBSERVED_AT + 1 }), listed)
    assert.equal(logger.at('error').length, 1)
  })
})
