import assert from 'node:assert/strict'
import { it } from 'node:test'
import { listSettingsMismatches } from '../../../../../src/node/monitoring/health/settings-mismatch.ts'
import { createStatusWarnings } from '../../../../../src/p2p/notices/status-warnings.ts'
import { getVersionSettings } from '../../../../../src/protocol/members/network-version.ts'
import { REPEAT_ADVICE, type SettingsByRound, toStatusSettings } from '../../../../../src/protocol/network.ts'
import { createSettingsByRound } from '../../../../../src/protocol/trust/round-rules.ts'
import { firstVersion, nextVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { signStatus } from '../../../../helpers/p2p/test-notices.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../../helpers/recorders.ts'

const first = firstVersion([[alice, '']], { minimum: 1 })
const members = [alice, bob, carol].map(({ address }) => ({ signer: address, name: '' }))
const original = nextVersion(first, { members, firstRound: 10 }, [alice])
const repeat = nextVersion(first, { members, firstRound: 12, number: 3 }, [alice])

/** Returns what the log and `health` report about a node that follows the repeat. */
function listWarnings(settings: SettingsByRound) {
  const signed = signStatus(bob, { constants: toStatusSettings(getVersionSettings(repeat.version)) })
  const logger = new RecordingLogger()
  createStatusWarnings(
    { clock: new ManualClock(), counters: new RecordingCounters(), logger },
    settings,
    undefined,
  )(signed, true)
  const warnings = [
    ...logger.at('warn'),
    ...listSettingsMismatches([{ ...signed, listed: true, receivedAtMs: 0 }], settings),
  ]
  return warnings.map((warning) => ({
    variable: warning.includes('GP_SIGNERS'),
    repeats: warning.includes(REPEAT_ADVICE),
  }))
}

it('nodes that differ in a repeat get no advice about GP_SIGNERS', () => {
  const advice = { variable: false, repeats: true }
  assert.deepEqual(listWarnings(createSettingsByRound({ chain: () => [first, original] })), [advice, advice])
  assert.deepEqual(listWarnings(createSettingsByRound({ chain: () => [first, repeat] })), [])
})

it('a statically configured node gets advice about GP_SIGNERS', () => {
  const advice = { variable: true, repeats: false }
  const settings = createSettingsByRound({ chain: () => [], configured: getVersionSettings(original.version) })
  assert.deepEqual(listWarnings(settings), [advice, advice])
})
