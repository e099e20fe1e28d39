import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RETAINED_ROUNDS } from '../../../../src/core/consensus/signing-history.ts'
import type { Phase } from '../../../../src/core/consensus/statement-state.ts'
import { createRoundCloser } from '../../../../src/core/finality/round-closer.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { PriceStatement } from '../../../../src/protocol/statement.ts'
import { attest, createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { INTERVAL_MS, alice, round, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const ROUND = round(1_000)

/** Creates a statement whose timestamp is some seconds into a default round. */
function createRow(seconds: number, fields: Partial<PriceStatement> = {}, phase: Phase = 'committed') {
  return { ...attest(statement({ round: ROUND, observedAt: ROUND * INTERVAL_MS + seconds * 1_000, ...fields })), phase }
}

/** Whether the signer closes the round, some seconds after its start. */
function closes(
  seconds: number | undefined,
  rows = [createRow(0)],
  overrides: Partial<NetworkSettings> = {},
  clocks = {},
) {
  const settings = createFixedSettings({ ...createSettings(testSigners(4)), pairs: ['ETH-USD'], ...overrides })
  const closeRound = createRoundCloser({
    clock: new ManualClock(),
    settings,
    signer: { address: alice.address, closeRound: () => [] },
    pool: { getPending: () => rows },
    getNowMs: () => (seconds === undefined ? undefined : ROUND * settings.intervalMs + seconds * 1_000),
    getQuorumNowMs: () => undefined,
    hasStarted: () => true,
    ...clocks,
  })
  return closeRound(ROUND) !== undefined
}

function assertClosingTime(
  seconds: number,
  rows: ReturnType<typeof createRow>[],
  overrides?: Partial<NetworkSettings>,
) {
  assert.deepEqual([closes(seconds - 0.5, rows, overrides), closes(seconds, rows, overrides)], [false, true])
}

describe('a signer closes a round', () => {
  it('20 s after the timestamp of its newest row', () => assertClosingTime(23, [createRow(3), createRow(1)]))

  it('60 s after its end if it has no written row', () => {
    assertClosingTime(660, [
      createRow(0, {}, 'quorum'),
      createRow(0, {}, 'closed'),
      createRow(-600, { round: round(999) }),
    ])
  })

  it('when the next round ends if that is sooner', () => assertClosingTime(20, [], { intervalMs: 10_000 }))

  it('without skipping a slow pair', () => {
    const settings = { pairs: ['ETH-USD', 'BTC-USD'] }
    assertClosingTime(660, [createRow(0)], settings)
    assertClosingTime(120, [createRow(0), createRow(100, { pair: 'BTC-USD' })], settings)
  })
})

describe("a node doesn't close a round", () => {
  it('while the time is unknown', () => {
    assert.equal(closes(undefined), false)
    assert.equal(closes(undefined, [], {}, { getQuorumNowMs: () => ROUND * INTERVAL_MS }), false)
  })

  it("while it is too early on the other signers' clocks", () => {
    const results = [659, 660].map((seconds) =>
      closes(7_200, [], {}, { getQuorumNowMs: () => ROUND * INTERVAL_MS + seconds * 1_000 }),
    )
    assert.deepEqual(results, [false, true])
  })

  it("while it is too early on its own clock, although the other signers' clocks are ahead", () =>
    assert.equal(closes(5, undefined, {}, { getQuorumNowMs: () => (ROUND + 1) * INTERVAL_MS }), false))

  it('before it has had a chance to compare its clock', () =>
    assert.equal(closes(700, [], {}, { hasStarted: () => false }), false))

  it('with a quorum of 1', () => assert.equal(closes(700, [], { minimumSigners: 1 }), false))

  it('in an open network', () => {
    assert.equal(closes(700, [], { signers: { ...createSettings([alice]).signers, open: true } }), false)
  })

  it('in which it is not a signer', () => {
    const signers = createSignerSet([{ address: alice.address, fromRound: round(ROUND + 1), toRound: undefined }])
    assert.equal(closes(700, [], { signers }), false)
  })

  it('that is older than the signing history', () => {
    assert.deepEqual([closes(RETAINED_ROUNDS * 600), closes((RETAINED_ROUNDS + 1) * 600)], [true, false])
  })
})
