import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { formatUtcTime, shortenId } from '../../../../../src/lib/text.ts'
import { logRounds } from '../../../../../src/node/monitoring/logging/round-log.ts'
import { createFixedSettings } from '../../../../../src/protocol/network.ts'
import { attest, createDriver, createSettings } from '../../../../helpers/core/test-driver.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  statement,
} from '../../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

const NEXT_ROUND = formatUtcTime(OBSERVED_AT + INTERVAL_MS)

/** Starts alice's node, which has proposed a price for each pair. */
function startRound(pairs: readonly string[] = ['ETH-USD']) {
  const settings = { ...createSettings([alice, bob, carol, dave]), pairs }
  const { driver, events, clock } = createDriver(settings)
  const logger = new RecordingLogger()
  logRounds({ events, clock, logger, settings: createFixedSettings(settings), localSigner: alice.address })
  for (const pair of pairs) {
    const { signatures, ...proposal } = attest(statement({ pair }), alice)
    for (const [signer, signature] of signatures) driver.handle({ kind: 'signed', ...proposal, signer, signature })
  }

  /** Delivers a quorum, and returns a function that reports the outcome of its row. */
  function receiveQuorum(pair: string, proposer: TestSigner): (kind?: 'present' | 'slot-taken') => void {
    const attestation = attest(statement({ pair, proposer: proposer.address }), alice, bob, carol)
    driver.handle({ kind: 'received', attestation, reemit: false })
    return (kind = 'present') => driver.handle({ kind: 'outcome', id: attestation.id, outcome: { kind } })
  }
  return { driver, receiveQuorum, getLines: () => logger.at('info') }
}

function findSigners(line = ''): TestSigner[] {
  return [alice, bob, carol, dave].filter(({ address }) => line.includes(shortenId(address)))
}

const MANY_PAIRS = Array.from({ length: 64 }, (_, index) => `T${index}-USD`)

describe('the log of a round', () => {
  for (const pairs of [['ETH-USD'], MANY_PAIRS]) {
    it(`names the co-signers and the next round in two lines, if others write the rows of ${pairs.length} pairs`, () => {
      const { receiveQuorum, getLines } = startRound(pairs)
      const rows = pairs.flatMap((pair) => [receiveQuorum(pair, bob), receiveQuorum(pair, alice)])
      assert.equal(getLines().length, 1)
      for (const store of rows) store()
      assert.deepEqual(getLines().map(findSigners), [
        [bob, carol],
        [bob, carol],
      ])
      assert.ok(getLines()[1]?.endsWith(NEXT_ROUND))
    })
  }

  it('takes three lines if each pair is stored before the next has a quorum', () => {
    const { receiveQuorum, getLines } = startRound(MANY_PAIRS)
    for (const pair of MANY_PAIRS) receiveQuorum(pair, alice)()
    assert.equal(getLines().length, 3)
  })

  it("has an outcome if this node's proposal is left out", () => {
    const { receiveQuorum, getLines } = startRound()
    receiveQuorum('ETH-USD', bob)()
    assert.deepEqual(getLines().map(findSigners), [[]])
    assert.ok(getLines()[0]?.endsWith(NEXT_ROUND))
  })

  it('calls neither a disputed row nor a row of an earlier run stored', () => {
    const { driver, receiveQuorum, getLines } = startRound()
    receiveQuorum('ETH-USD', bob)('slot-taken')
    const attestation = attest(statement({ proposer: carol.address }), alice, bob, carol)
    driver.restoreWrittenRow({ attestation, lastSignedAtMs: OBSERVED_AT })
    assert.deepEqual(getLines(), [])
  })
})
