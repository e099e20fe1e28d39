import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RoundGaps } from '../../../../../src/node/monitoring/health/round-gaps.ts'
import {
  areSettingsConfirmed,
  isSignerListUnconfirmed,
  listSettingsMismatches,
} from '../../../../../src/node/monitoring/health/settings-mismatch.ts'
import { createFixedSettings, toStatusSettings } from '../../../../../src/protocol/network.ts'
import { ANYONE } from '../../../../../src/protocol/signer-set.ts'
import { createSettings } from '../../../../helpers/core/test-driver.ts'
import { type TestSigner, alice, testSigner, bob, carol, dave, round } from '../../../../helpers/protocol/statements.ts'
import { SETTINGS, LOCAL_SETTINGS, signStatus } from '../../../../helpers/p2p/test-notices.ts'

function createGaps(writtenRounds: readonly number[]): RoundGaps {
  const gaps = new RoundGaps()
  for (const number of writtenRounds) gaps.recordRow({ pair: 'ETH-USD', round: round(number) })
  return gaps
}

describe('the warning about missed rounds', () => {
  it('appears when every other round has no price, and ends when the gaps are no longer recent', () => {
    const gaps = createGaps([100, 102, 104, 106, 108, 110])
    assert.match(gaps.getWarnings(round(111)).join(), /^ETH-USD keeps missing rounds: it had 5 gaps .* why 109"/)
    assert.deepEqual(gaps.getWarnings(round(121)), [])
  })

  it('does not appear for one long outage, or for rows that are confirmed out of order', () => {
    assert.deepEqual(createGaps([100, 101, 115, 116]).getWarnings(round(117)), [])
    assert.deepEqual(createGaps([100, 102, 104, 106, 108, 110, 101, 103, 105, 107, 109]).getWarnings(round(111)), [])
  })
})

function createNodeWithPairs(signer: TestSigner, pairs: readonly string[], listed = true) {
  return { ...signStatus(signer, { constants: { ...SETTINGS, pairs } }), listed, receivedAtMs: 0 }
}

describe('the warning about different settings', () => {
  it('lists the signers that share a difference, with the variable and both values', () => {
    const nodes = [
      createNodeWithPairs(bob, ['BTC-USD']),
      createNodeWithPairs(carol, ['BTC-USD']),
      createNodeWithPairs(dave, SETTINGS.pairs),
    ]
    assert.deepEqual(listSettingsMismatches(nodes, LOCAL_SETTINGS), [
      `The network settings of ${bob.address} and ${carol.address} differ from this node's: ` +
        `GP_PAIRS is BTC-USD there, ${SETTINGS.pairs.join()} here. Find out which settings are the newest, and use those on all nodes.`,
    ])
  })

  it('ignores nodes that are not signers', () => {
    assert.deepEqual(listSettingsMismatches([createNodeWithPairs(bob, ['BTC-USD'], false)], LOCAL_SETTINGS), [])
  })
})

describe("a node's settings", () => {
  it('are confirmed only if enough other signers for a quorum are online, and none of them differs', () => {
    const agreeing = [bob, carol].map((signer) => createNodeWithPairs(signer, SETTINGS.pairs))
    const views = [[], agreeing.slice(1), agreeing, [...agreeing, createNodeWithPairs(dave, ['BTC-USD'])]]
    assert.deepEqual(
      views.map((nodes) => areSettingsConfirmed(nodes, LOCAL_SETTINGS, 0)),
      [false, false, true, false],
    )
  })
})

describe("alice's list of signers", () => {
  const erin = testSigner(5)
  const localList = createSettings([alice, bob, carol, dave])
  const otherList = createSettings([alice, bob, carol, erin])

  function isUnconfirmed(agreeing: readonly TestSigner[], differing: readonly TestSigner[]): boolean {
    function createNode(signer: TestSigner) {
      const constants = toStatusSettings(agreeing.includes(signer) ? localList : otherList)
      return { ...signStatus(signer, { constants }), listed: signer !== erin, receivedAtMs: 0 }
    }
    const nodes = [...agreeing, ...differing].map(createNode)
    return isSignerListUnconfirmed(nodes, createFixedSettings(localList), { localSigner: alice.address, wallMs: 0 })
  }

  it('is unconfirmed while she is isolated, or only a stolen key and strangers share it', () => {
    assert.ok(isUnconfirmed([], []))
    assert.ok(isUnconfirmed([dave, erin], [bob, carol]))
  })

  it('needs no confirmation if the members have signed it, or if the network is open', () => {
    const signed = { ...createFixedSettings(localList), hasVersions: () => true }
    const open = createFixedSettings({ ...localList, signers: ANYONE })
    for (const settings of [signed, open]) {
      assert.equal(isSignerListUnconfirmed([], settings, { localSigner: alice.address, wallMs: 0 }), false)
    }
  })

  it('is confirmed by a majority, whatever one signer claims', () => {
    assert.equal(isUnconfirmed([bob, carol], [dave]), false)
  })
})
