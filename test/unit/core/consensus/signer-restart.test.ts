import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Signer } from '../../../../src/core/consensus/signer.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { SigningHistoryInMemory } from '../../../helpers/core/signing-history-in-memory.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  dave,
  digest,
  price,
  round,
  statement,
  testCurve,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { NO_SIGNER_GUARDS } from '../../../helpers/no-guards.ts'

const START_MS = OBSERVED_AT + 5_000
const proposal = statement({ proposer: bob.address })
const ofAlice = statement()

/** Starts bob's signer with a history that an earlier process has left. */
function restart(...recorded: readonly Attestation[]) {
  const clock = new ManualClock({ wallMs: START_MS })
  const history = new SigningHistoryInMemory()
  history.record(recorded)
  const components = { signingHistory: history, clock, logger: new RecordingLogger() }
  const signer = new Signer(components, {
    ...NO_SIGNER_GUARDS,
    key: createLocalSigner(testCurve, bob),
    intervalMs: INTERVAL_MS,
  })
  return { history, signer }
}

const hasProposed = (...recorded: readonly Attestation[]) =>
  restart(...recorded).signer.hasProposedBeforeStartup(proposal)

describe('a signer after a restart', () => {
  it('knows which slots it has signed, and with which statement', () => {
    const { signer } = restart(attest(ofAlice, alice, bob), attest(proposal, bob))
    assert.deepEqual([signer.hasSigned(proposal), signer.hasSigned({ ...proposal, pair: 'BTC-USD' })], [true, false])
    const signature = attest(proposal, bob).signatures.get(bob.address)
    assert.deepEqual(signer.findSigned(proposal), { id: digest(proposal), statement: proposal, signature })
  })

  it('has no signature for a slot that it only reserved for a remote signer', () => {
    assert.equal(restart(attest(ofAlice, alice)).signer.findSigned(ofAlice), undefined)
  })

  it('knows whether it proposed in a round before it started', () => {
    assert.equal(hasProposed(attest(ofAlice, alice, bob), attest(proposal, bob)), true)
    assert.equal(hasProposed(attest(ofAlice, alice, bob)), false)
    assert.equal(hasProposed(attest({ ...proposal, observedAt: START_MS }, bob)), false)
    assert.equal(hasProposed(attest({ ...proposal, round: round(proposal.round + 1) }, bob)), false)
  })

  it('resumes only what it has signed under the current settings, without the signatures of removed signers', () => {
    const { signer } = restart(
      attest(ofAlice, alice, bob, dave),
      attest(statement({ proposer: carol.address }), carol),
      attest({ ...proposal, source: 'elsewhere' }, bob),
    )
    const settings = createFixedSettings(createSettings([alice, bob, carol]))
    assert.deepEqual(signer.loadUnfinished(settings), [attest(ofAlice, alice, bob)])
  })

  it('signs nothing in the rounds that it has deleted from its history', () => {
    const { signer, history } = restart(attest(proposal, bob))
    signer.forgetBefore(proposal.network, round(proposal.round + 1))
    assert.deepEqual(history.loadSince(proposal.network, round(0)), [])
    const other = { ...proposal, price: price('1') }
    assert.equal(signer.findObjection(digest(other), other)?.code, 'old-round')
  })

  it("signs nothing if it can't read an earlier signature", async (t) => {
    const { signer, history } = restart(attest(proposal, bob))
    t.mock.method(history, 'loadSince', () => assert.fail('the disk has failed'))
    const result = await signer.sign({ id: digest(proposal), statement: proposal, knownSignatures: new Map() })
    assert.ok('objection' in result)
    assert.deepEqual([result.objection.code, history.writes.length], ['disk', 1])
    assert.equal(signer.hasProposedBeforeStartup(proposal), false)
    assert.equal(signer.listSigned(proposal.network, proposal.round), undefined)
  })

  it("lists a signature that isn't on disk yet, but not a reserved slot without one", () => {
    const { signer } = restart(attest(proposal, alice))
    const listIds = () => signer.listSigned(proposal.network, proposal.round)?.map(({ id }) => id)
    assert.deepEqual(listIds(), [])
    void signer.sign({ id: digest(proposal), statement: proposal, knownSignatures: new Map() })
    assert.deepEqual(listIds(), [digest(proposal)])
  })

  it('objects to every statement once another process has used its key', () => {
    const { signer } = restart()
    signer.stopSigning()
    assert.equal(signer.findObjection(digest(proposal), proposal)?.code, 'no-signature')
  })
})
