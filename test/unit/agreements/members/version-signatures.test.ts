import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { decodeUnverifiedVersions, encodeMembersMessage } from '../../../../src/agreements/members/members-message.ts'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreementDriver } from '../../../../src/agreements/members/network-agreement-driver.ts'
import type { SavedNetwork } from '../../../../src/agreements/members/saved-network.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import type { Invitation } from '../../../../src/protocol/members/invitation.ts'
import type { SignedVersion, TrustRoot, VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { IDLE_CONNECTION } from '../../../helpers/agreements/members/idle-connection.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const QUORUM = [alice, bob, carol]
const first = firstVersion([...QUORUM, dave].map((member) => [member, '']))
const second = nextVersion(first, { quietPeriod: 10_000, firstRound: 10 }, QUORUM)
const third = nextVersion(second, { quietPeriod: 20_000, firstRound: 20 }, QUORUM)
const { network } = first.version
const PINNED: TrustRoot = { kind: 'version', id: second.id }

function signAgain({ version }: SignedVersion, ...signers: TestSigner[]): SignedVersion {
  return signVersion(version, signers)
}

/** Starts a driver with the given contents of network.json. The test plays its peers. */
function startNode(root: TrustRoot, chain: VersionChain, invitation?: Invitation) {
  const logger = new RecordingLogger()
  const node = { saved: chain, otherNetworkReports: 0, logger, send, syncWith, connectTo, handleRequest }
  const clock = new ManualClock()
  const driver = new NetworkAgreementDriver(
    {
      clock,
      random: () => 0.5,
      logger,
      curve: testCurve,
      key: createLocalSigner(testCurve, testSigner(5)),
      save: async (saved: SavedNetwork) => void (node.saved = saved.chain),
      invitation,
      onOtherNetwork: () => node.otherNetworkReports++,
    },
    { network, root, name: '', addresses: [], networkKey: undefined, chain, decisions: NO_DECISIONS },
  )
  let handler: RequestHandler
  let onPeer: (peerId: string) => void
  let sendToPeer: (request: Uint8Array) => Promise<Uint8Array>
  driver.connect({
    ...IDLE_CONNECTION,
    streams: {
      peers: () => [],
      onPeer(listener) {
        onPeer = listener
        return () => {}
      },
      serve: (served) => (handler = served),
      request: (_peerId, request) => sendToPeer(request),
    },
  })

  async function handleRequest(request: Uint8Array): Promise<Uint8Array> {
    return (await handler(request, 'stranger')) ?? assert.fail('no response')
  }

  /** Makes this node start an exchange with a peer, and waits for it to end. */
  async function connectTo(peer: { handleRequest: typeof handleRequest }): Promise<void> {
    sendToPeer = peer.handleRequest
    onPeer('peer')
    await clock.settle()
  }

  async function send(versions: VersionChain): Promise<Uint8Array> {
    const pending = { changes: [], approvals: [], proposed: [] }
    const message = { network, sender: null, newest: null, versions, pending, requests: [] }
    return handleRequest(encodeMembersMessage(message))
  }

  /** Acts like a peer of any release, which sends the versions after the one that the node reports. */
  async function syncWith(peerChain: VersionChain): Promise<VersionChain> {
    const { newest } = JSON.parse(new TextDecoder().decode(await send([])))
    const versions = peerChain.slice(peerChain.findIndex(({ id }) => id === newest) + 1)
    await send(versions)
    return versions
  }

  return node
}

function countSignatures(chain: VersionChain): number[] {
  return chain.map(({ signatures }) => signatures.size)
}

describe('signatures of the versions up to the pinned one', () => {
  const strippedChains = {
    'no signatures': [signAgain(first), signAgain(second)],
    'too few signatures on the first version': [signAgain(first, alice, bob), second],
    'too few signatures on the pinned version': [first, signAgain(second, alice, bob)],
  }

  for (const [name, stripped] of Object.entries(strippedChains)) {
    test(`a joining node rejects a chain with ${name}, and joins through the next peer`, async () => {
      const node = startNode(PINNED, [], { network, pin: PINNED, addresses: [], networkKey: undefined })
      await node.send(stripped)
      assert.deepEqual(node.saved, [])
      assert.equal(node.logger.at('warn').length, 1)
      assert.equal(node.otherNetworkReports, 0)

      await node.syncWith([first, second])
      assert.deepEqual(countSignatures(node.saved), [4, 3])
    })

    test(`a node that has saved a chain with ${name} warns, and copies the signatures from a peer`, async () => {
      const node = startNode(PINNED, stripped)
      assert.equal(node.logger.at('warn').length, 1)

      await node.syncWith([first, second])
      assert.deepEqual(countSignatures(node.saved), [4, 3])
      assert.equal(node.logger.at('info').length, 1, 'it logs the repair, and no new version')
      assert.deepEqual(await node.syncWith([first, second]), [], 'it stops requesting the versions')

      const served = decodeUnverifiedVersions(await node.send([]), network)
      assert.deepEqual(
        served.map(({ signatures }) => signatures.length),
        [4, 3],
      )
    })
  }

  test('a joining node completes a first version that only a majority has signed', async () => {
    const node = startNode(PINNED, [])
    await node.send([signAgain(first, ...QUORUM), second])
    await node.syncWith([first, second])
    assert.deepEqual(countSignatures(node.saved), [4, 3])
  })

  test('a node with unsigned versions follows changes, even if its peers have no signatures either', async () => {
    const unsigned = [signAgain(first), signAgain(second)]
    const node = startNode(PINNED, unsigned)
    await node.syncWith([...unsigned, third])
    assert.deepEqual(countSignatures(node.saved), [0, 0, 3])
  })

  test('a node sends a new version to a peer, even if both keep requesting the first version', async () => {
    // In a network that was statically configured, the remaining members never sign the first version.
    const chain = [signAgain(first, ...QUORUM), second]
    const node = startNode(PINNED, [...chain, third])
    const peer = startNode(PINNED, chain)

    await node.connectTo(peer)
    assert.equal(peer.saved.at(-1)?.id, third.id)
  })

  test('a longer chain does not remove signatures that the node has', async () => {
    const node = startNode(PINNED, [first, second])
    await node.send([signAgain(first), signAgain(second), third])
    assert.deepEqual(countSignatures(node.saved), [4, 3, 3])
  })

  test('a stripped chain does not convince a member that its new invitation is for another network', async () => {
    const invitation = { network, pin: PINNED, addresses: [], networkKey: undefined }
    const node = startNode({ kind: 'founder', founder: alice.address }, [first], invitation)
    await node.send([first, signAgain(second)])
    assert.equal(node.otherNetworkReports, 0)
  })
})
