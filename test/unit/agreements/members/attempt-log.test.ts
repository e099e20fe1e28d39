import assert from 'node:assert/strict'
import { it } from 'node:test'
import { AttemptLog } from '../../../../src/agreements/members/attempt-log.ts'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createApproval, firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { INTERVAL_MS, type TestSigner, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const members = [alice, bob, carol, dave]
const first = firstVersion(members.map((signer) => [signer, '']))

/** Returns how often dave warns if he receives the same renaming twice. */
function countWarnings(name: string, approvers: readonly TestSigner[]): number {
  const root = { kind: 'version', id: first.id } as const
  const agreement = new NetworkAgreement({ root, localSigner: dave.address, chain: [first], decisions: NO_DECISIONS })
  const renamed = members.map(({ address }) => ({ signer: address, name }))
  const signed = nextVersion(first, { members: renamed, number: 5, firstRound: 103 }, [alice])
  const change = getVersionChange(signed.version)
  const proposed = [
    { ...signed, approvals: approvers.map((signer) => createApproval(signer, { parent: first, change })) },
  ]

  const logger = new RecordingLogger()
  const log = new AttemptLog(logger, agreement)
  log.reportMessage(proposed, 100 * INTERVAL_MS)
  log.reportMessage(proposed, 100 * INTERVAL_MS)
  return logger.at('warn').length
}

it('a node warns once if an unknown character keeps it from signing a change that enough members approved', () => {
  assert.equal(countWarnings('x\u{3FFFD}', [alice, bob, carol]), 1)
  assert.equal(countWarnings('x\u{3FFFD}', [alice]), 0)
  assert.equal(countWarnings('lagos', [alice, bob, carol]), 0)
})
