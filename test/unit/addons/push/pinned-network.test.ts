import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PinnedNetwork, areSameSigners } from '../../../../src/addons/push/pinned-network.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { verificationCurve } from '../../../../src/protocol/recover-address.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'

const MEMBERS = [alice, bob, carol, dave]
const FIRST = firstVersion(MEMBERS.map((signer) => [signer, '']))
const SECOND = nextVersion(FIRST, { firstRound: 10, members: FIRST.version.members.slice(1) }, MEMBERS)
const [FIRST_JSON, SECOND_JSON] = [toSignedVersionJson(FIRST), toSignedVersionJson(SECOND)]

/** @param responses - for each refresh, the versions of each node */
async function follow(...responses: readonly (readonly (readonly unknown[])[])[]): Promise<PinnedNetwork> {
  const remaining = [...responses]
  const fetchVersions = async (): Promise<readonly (readonly unknown[])[]> => remaining.shift() ?? assert.fail()
  const network = new PinnedNetwork({ clock: new ManualClock(), fetchVersions }, FIRST.id)
  while (remaining.length > 0) await network.refresh([])
  return network
}

describe('PinnedNetwork', () => {
  it('never returns to an older version', async () => {
    const network = await follow([[FIRST_JSON, SECOND_JSON]], [[FIRST_JSON]])
    assert.equal(network.currentPeriod?.version.number, 2)
  })

  it('uses the newer versions of any node', async () => {
    const network = await follow([[FIRST_JSON], [FIRST_JSON, SECOND_JSON], [FIRST_JSON]])
    assert.equal(network.currentPeriod?.version.number, 2)
  })

  it('replaces an unknown signer list only if every node has responded', async () => {
    const unknown = { signers: [alice.address], minimum: 1 }
    assert.notEqual((await follow([[FIRST_JSON], []])).findSignerUpdate(unknown)?.blocker, undefined)
    assert.equal((await follow([[FIRST_JSON], [FIRST_JSON]])).findSignerUpdate(unknown)?.blocker, undefined)
  })

  it('verifies only a few of the versions that one node invents', async (t) => {
    const invented = Array.from({ length: 200 }, (_, index) => ({
      ...SECOND_JSON,
      version: { ...SECOND.version, firstRound: 11 + index },
    }))
    const recover = t.mock.method(verificationCurve, 'recover')
    const network = await follow([invented, [FIRST_JSON, SECOND_JSON]])
    assert.equal(network.currentPeriod?.version.firstRound, 10)
    assert.ok(recover.mock.callCount() < 50, `${recover.mock.callCount()}`)
  })
})

describe('areSameSigners', () => {
  it('requires the same addresses and the same minimum', () => {
    const feed = { signers: MEMBERS.map(({ address }) => address).toSorted(), minimum: 3 }
    assert.equal(areSameSigners(feed, { ...feed }), true)
    assert.equal(areSameSigners(feed, { ...feed, minimum: 1 }), false)
    assert.equal(areSameSigners(feed, { ...feed, signers: feed.signers.slice(1) }), false)
  })
})
