import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AttemptLog } from '../../../../src/agreements/members/attempt-log.ts'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { getFounderWarnings } from '../../../../src/agreements/members/network-descriptions.ts'
import { toChecksumAddress } from '../../../../src/protocol/address.ts'
import type { NetworkVersion } from '../../../../src/protocol/members/network-version.ts'
import { firstVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { INTERVAL_MS, alice, bob, carol, dave, round } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const NOW_MS = 100 * INTERVAL_MS
const { version: honest } = firstVersion(
  [alice, bob, carol].map((signer) => [signer, '']),
  { firstRound: round(101) },
)
const withExtraKey = (toRound: number) => ({
  members: [...honest.members, { signer: dave.address, name: '', fromRound: round(0), toRound: round(toRound) }],
})

function receiveFromFounder(...edits: readonly Partial<NetworkVersion>[]) {
  const root = { kind: 'founder', founder: alice.address } as const
  const agreement = new NetworkAgreement({ root, localSigner: bob.address, chain: [], decisions: NO_DECISIONS })
  const proposed = Array.from(edits, (edit) => ({ ...signVersion({ ...honest, ...edit }, [alice]), approvals: [] }))
  agreement.receivePending({ changes: [], approvals: [], proposed })
  const logger = new RecordingLogger()
  new AttemptLog(logger, agreement).reportMessage(proposed, NOW_MS)
  return { signs: agreement.getNextTask(NOW_MS) !== undefined, warnings: logger.at('warn').length }
}

function listWarnings(edit: Partial<NetworkVersion>, now: number) {
  const adopted = signVersion({ ...honest, ...edit }, [])
  return getFounderWarnings([adopted], { kind: 'version', id: adopted.id }, round(now))
}

describe("a founder's partner", () => {
  it('signs an ordinary first version', () => {
    assert.deepEqual(receiveFromFounder({}), { signs: true, warnings: 0 })
  })

  for (const [what, edits] of Object.entries({
    'an extra key': [withExtraKey(1_000_000)],
    'a start in six days': [{ firstRound: round(964) }],
    'a name with an unknown character': [
      { members: firstVersion([alice, bob, carol].map((signer) => [signer, 'x\u{3FFFD}'])).version.members },
    ],
    'the highest number': [{ number: Number.MAX_SAFE_INTEGER }],
    "a start that is near only by another proposal's round length": [
      { firstRound: round(60_001) },
      { interval: 1_000 },
    ],
  })) {
    it(`refuses a first version with ${what}, and warns`, () => {
      assert.deepEqual(receiveFromFounder(...edits), { signs: false, warnings: 1 })
    })
  }

  it('reports what no change can undo in an adopted network', () => {
    assert.ok(listWarnings(withExtraKey(200), 200)[0]?.includes(toChecksumAddress(dave.address)))
    assert.deepEqual(listWarnings(withExtraKey(200), 201), [])
    assert.deepEqual(listWarnings(withExtraKey(100), 99), [], 'the first version has removed this key')
    assert.equal(listWarnings(withExtraKey(100), 50).length, 1, 'but not if that version starts much later')
    assert.equal(listWarnings({ number: Number.MAX_SAFE_INTEGER }, 100).length, 1)
  })
})
