import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getJoinRequestData } from '../../../../src/agreements/members/join-requests.ts'
import { DEAD_ADDRESS_AFTER_MS } from '../../../../src/agreements/members/known-addresses.ts'
import {
  type MembersMessage,
  NOTHING_PENDING,
  encodeMembersMessage,
} from '../../../../src/agreements/members/members-message.ts'
import { NetworkAgreementDriver } from '../../../../src/agreements/members/network-agreement-driver.ts'
import { type SavedNetwork, createFounderNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { type TypedDataSigner, createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import { type Hex, fromHex } from '../../../../src/protocol/hex.ts'
import { getApprovalData } from '../../../../src/protocol/members/approval.ts'
import type { Invitation } from '../../../../src/protocol/members/invitation.ts'
import { getVersionChange, getVersionId, getVersionSettings } from '../../../../src/protocol/members/network-version.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { IDLE_CONNECTION } from '../../../helpers/agreements/members/idle-connection.ts'
import { createApproval, firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Alice is the only member, so her node signs an approval and then a version as soon as she approves a change. */
const FIRST = firstVersion([[alice, '']], { minimum: 1 })
const SECOND = nextVersion(FIRST, { source: 'kraken', firstRound: 10 }, [alice])
const CHANGE = getVersionChange(SECOND.version)
const TWO_MEMBERS = firstVersion(
  [alice, bob].map((signer) => [signer, '']),
  { minimum: 2 },
)
const { network } = FIRST.version
const FOUNDING = createFounderNetwork(getVersionSettings(FIRST.version), {
  founder: alice.address,
  name: '',
  networkKey: undefined,
})

const OLD_ADDRESS = '/ip4/10.0.0.8/tcp/8000'
const INVITED_ADDRESS = '/ip4/10.0.0.9/tcp/8000'
const REACHED_ADDRESSES = ['/ip4/10.0.0.1/tcp/8000', '/ip4/10.0.0.2/tcp/8000']
const MEMBER = createSavedNetwork(FIRST, [OLD_ADDRESS, INVITED_ADDRESS])
/** The first version of another network with the same name. */
const FOREIGN = firstVersion([[bob, '']], { minimum: 1 })
const FOREIGN_INVITATION: Invitation = {
  network,
  pin: { kind: 'version', id: FOREIGN.id },
  addresses: [INVITED_ADDRESS],
  networkKey: undefined,
}
/** The driver looks for dead addresses at least this often. */
const MAINTENANCE_MS = 60_000

/** Alice's driver, with a disk and a key that the test can hold up or break. */
class TestNode {
  readonly clock = new ManualClock()
  readonly driver: NetworkAgreementDriver
  /** What network.json contained whenever the key was asked to sign. */
  readonly signings: { readonly digest: Hex; readonly disk: SavedNetwork }[] = []
  /** What network.json contained whenever the driver reported that its invitation is for another network. */
  readonly otherNetworkReports: SavedNetwork[] = []
  disk: SavedNetwork
  startedWrites = 0
  isWriteRefused: (saved: SavedNetwork) => boolean = () => false
  beforeSigning: () => Promise<void> = async () => undefined
  unreachableAddresses: readonly string[] = []
  #handler: RequestHandler | undefined

  constructor(t: TestContext, saved: SavedNetwork, invitation?: Invitation) {
    this.disk = saved
    const components = { clock: this.clock, random: () => 0, logger: new RecordingLogger(), curve: testCurve }
    const save = (contents: SavedNetwork): Promise<void> => this.#save(contents)
    const onOtherNetwork = (): void => void this.otherNetworkReports.push(this.disk)
    const key = this.#createKey()
    this.driver = new NetworkAgreementDriver({ ...components, key, save, invitation, onOtherNetwork }, saved)
    this.driver.connect({
      ...IDLE_CONNECTION,
      streams: { ...IDLE_CONNECTION.streams, serve: (handler) => void (this.#handler = handler) },
      dialer: {
        ...IDLE_CONNECTION.dialer,
        getUnreachableAddresses: () => this.unreachableAddresses,
        getReachedAddresses: () => REACHED_ADDRESSES,
      },
    })
    t.after(() => this.driver.stop())
  }

  /** Sends a peer's message, and returns the version that the node reports as its newest. */
  async receive(fields: Partial<MembersMessage>): Promise<unknown> {
    const request = encodeMembersMessage({ network, newest: null, versions: [], ...NOTHING_PENDING, ...fields })
    const response = this.#handler?.(request, 'peer') ?? assert.fail('the node is not listening')
    const [bytes] = await Promise.all([response, this.clock.advance(0)])
    return JSON.parse(new TextDecoder().decode(bytes)).newest
  }

  /** After this time, an address that has been unreachable is dead. */
  passAnHour(): Promise<void> {
    return this.clock.advance(DEAD_ADDRESS_AFTER_MS + 2 * MAINTENANCE_MS)
  }

  /** Makes the driver write the file again, without a change of its own. */
  writeAgain(): Promise<void> {
    return this.driver.dismiss([])
  }

  async #save(saved: SavedNetwork): Promise<void> {
    this.startedWrites += 1
    // A caller that doesn't wait for the write gets ahead of it.
    await new Promise(setImmediate)
    if (this.isWriteRefused(saved)) throw new Error('ENOSPC')
    this.disk = saved
  }

  #createKey(): TypedDataSigner {
    const key = createLocalSigner(testCurve, alice)
    return {
      ...key,
      sign: async (data) => {
        this.signings.push({ digest: data.digest, disk: this.disk })
        await this.beforeSigning()
        return key.sign(data)
      },
    }
  }
}

/** Resolves once the approval is on disk, and the node waits for its key. */
async function approveWithSlowKey(node: TestNode) {
  const isAsked = Promise.withResolvers<void>()
  const isReleased = Promise.withResolvers<void>()
  node.beforeSigning = () => {
    isAsked.resolve()
    return isReleased.promise
  }
  const approving = node.driver.approve(CHANGE)
  await isAsked.promise
  return { releaseKey: isReleased.resolve, approving }
}

describe('a decision about a change', () => {
  it('is on disk before it is signed', async (t) => {
    const node = new TestNode(t, MEMBER)
    await node.driver.approve(CHANGE)

    const [approving, signing] = node.signings
    assert.equal(approving?.digest, getApprovalData(approving?.disk.decisions.approval ?? assert.fail()).digest)
    assert.equal(signing?.digest, getVersionId(signing?.disk.decisions.signed ?? assert.fail()))
    assert.equal(node.disk.chain.length, 2)
  })

  for (const [decision, signatures] of [
    ['approval', 0],
    ['signed', 1],
  ] as const) {
    it(`is not signed if the disk refuses the field ${decision}`, async (t) => {
      const node = new TestNode(t, MEMBER)
      node.isWriteRefused = ({ decisions }) => decisions[decision] !== undefined
      await node.driver.approve(CHANGE)
      assert.deepEqual([node.signings.length, node.driver.chain.length], [signatures, 1])
    })
  }

  it('does not take effect if the key fails', async (t) => {
    const node = new TestNode(t, MEMBER)
    node.beforeSigning = () => Promise.reject(new Error('the remote signer is down'))
    await node.driver.approve(CHANGE)
    assert.notEqual(node.disk.decisions.approval, undefined)

    await node.writeAgain()
    assert.deepEqual([node.disk.decisions.change, node.disk.decisions.approval], [CHANGE, undefined])
  })
})

describe('between saving a decision and signing it, nothing else writes network.json', () => {
  const writers: Record<string, (node: TestNode) => Promise<unknown>> = {
    'another approval': ({ driver }) => driver.approve({ ...CHANGE, deviation: 2 }),
    'a dismissal': ({ driver }) => driver.dismiss([bob.address]),
    'a chain from the database': ({ driver }) => driver.adopt([FIRST, SECOND]),
    "a peer's chain": (node) => node.receive({ versions: [SECOND] }),
    "another network's chain": (node) => node.receive({ versions: [FOREIGN] }),
  }

  for (const [name, write] of Object.entries(writers)) {
    it(`not even for ${name}`, async (t) => {
      const node = new TestNode(t, MEMBER, FOREIGN_INVITATION)
      const { releaseKey, approving } = await approveWithSlowKey(node)
      const writesBefore = node.startedWrites
      const writing = write(node)
      await node.clock.settle()
      const writesMeanwhile = node.startedWrites - writesBefore

      releaseKey()
      await Promise.all([approving, writing])
      assert.equal(writesMeanwhile, 0)
    })
  }

  it('not even for a dead address', async (t) => {
    const node = new TestNode(t, MEMBER)
    node.unreachableAddresses = [OLD_ADDRESS]
    const { releaseKey, approving } = await approveWithSlowKey(node)
    const writesBefore = node.startedWrites
    await node.passAnHour()
    const writesMeanwhile = node.startedWrites - writesBefore

    releaseKey()
    await approving
    await node.writeAgain()
    assert.deepEqual([writesMeanwhile, node.disk.addresses.includes(OLD_ADDRESS)], [0, false])
  })

  it('not even for a shutdown, which waits for the signature', async (t) => {
    const node = new TestNode(t, MEMBER)
    const { releaseKey, approving } = await approveWithSlowKey(node)
    const stopping = node.driver.stop().then(() => node.disk)
    await node.clock.settle()

    releaseKey()
    const [diskAtExit] = await Promise.all([stopping, approving])
    assert.equal(diskAtExit.chain.length, 2)
  })
})

describe('if a write of network.json fails', () => {
  it("a peer's version applies, but the node reports the saved one and tries again", async (t) => {
    const node = new TestNode(t, MEMBER)
    node.isWriteRefused = () => true
    assert.equal(await node.receive({ versions: [SECOND] }), FIRST.id)
    assert.equal(node.driver.chain.at(-1)?.id, SECOND.id)

    node.isWriteRefused = () => false
    assert.equal(await node.receive({ versions: [SECOND] }), SECOND.id)
    assert.equal(node.disk.chain.at(-1)?.id, SECOND.id)
  })

  it('adopting a chain from the database fails, and the next maintenance saves that chain', async (t) => {
    const node = new TestNode(t, MEMBER)
    node.isWriteRefused = () => true
    await assert.rejects(node.driver.adopt([FIRST, SECOND]), /ENOSPC/)

    node.isWriteRefused = () => false
    await node.clock.advance(2 * MAINTENANCE_MS)
    await node.driver.stop()
    assert.equal(node.disk.chain.length, 2)
  })

  it("nothing is signed on top of a peer's version that isn't saved", async (t) => {
    const node = new TestNode(t, createSavedNetwork(TWO_MEMBERS))
    await node.clock.advance(0)
    node.isWriteRefused = ({ chain }) => chain.length > 1

    // The message has a version that admits a third member, and that member and bob's attempt at a further change.
    const members = [alice, bob, carol].map(({ address }) => ({ signer: address, name: '' }))
    const admission = nextVersion(TWO_MEMBERS, { members, firstRound: 10 }, [alice, bob])
    const change = { ...getVersionChange(admission.version), deviation: 1 }
    const approvals = [bob, carol].map((member) => {
      const { approval, signer } = createApproval(member, { parent: admission, change, leader: bob.address })
      const signature = testCurve.sign(fromHex(getApprovalData(approval).digest), member.privateKey.reveal())
      return { approval, signer, signature }
    })
    const firstRound = getRoundAt(node.clock.now().wallMs, admission.version.interval) + 3
    const proposed = { ...nextVersion(admission, { ...change, firstRound, number: 5 }, [bob]), approvals }
    const message = { versions: [admission], pending: { changes: [change], approvals, proposed: [proposed] } }
    await node.receive(message)
    await node.receive(message)
    assert.equal(node.signings.length, 0)

    node.isWriteRefused = () => false
    await node.receive(message)
    assert.notEqual(node.signings.length, 0)
  })

  it("an operator's approval fails, and nothing is signed", async (t) => {
    const node = new TestNode(t, MEMBER)
    node.isWriteRefused = () => true
    await assert.rejects(node.driver.approve(CHANGE), /ENOSPC/)
    assert.deepEqual(node.signings, [])
  })

  it('a dismissal fails, and no other write saves it', async (t) => {
    const node = new TestNode(t, MEMBER)
    const request = { name: 'lagos', requestedAt: 1 }
    const signature = await createLocalSigner(testCurve, bob).sign(getJoinRequestData(network, request))
    await node.receive({ requests: [{ ...request, signer: bob.address, signature }] })
    node.isWriteRefused = () => true
    await assert.rejects(node.driver.dismiss([bob.address]), /ENOSPC/)

    node.isWriteRefused = () => false
    await node.driver.adopt([FIRST, SECOND])
    assert.equal(node.disk.dismissed, undefined)
  })

  it("another network's addresses stay, and the node reports that network only once they are gone", async (t) => {
    const node = new TestNode(t, MEMBER, FOREIGN_INVITATION)
    node.isWriteRefused = () => true
    await assert.rejects(node.receive({ versions: [FOREIGN] }), /ENOSPC/)
    node.isWriteRefused = () => false
    await node.writeAgain()
    assert.deepEqual(node.disk.addresses, MEMBER.addresses)

    await node.receive({ versions: [FOREIGN] })
    assert.deepEqual(
      node.otherNetworkReports.map(({ addresses }) => addresses),
      [[OLD_ADDRESS]],
    )
  })

  it('a dead address is replaced anyway, and the next write saves that', async (t) => {
    const node = new TestNode(t, MEMBER)
    node.isWriteRefused = () => true
    node.unreachableAddresses = [OLD_ADDRESS]
    await node.passAnHour()
    await assert.rejects(node.writeAgain(), /ENOSPC/)

    node.isWriteRefused = () => false
    await node.writeAgain()
    assert.deepEqual(node.disk.addresses, [INVITED_ADDRESS, ...REACHED_ADDRESSES])
  })

  it('a founder still remembers the first version that it was about to sign', async (t) => {
    const node = new TestNode(t, FOUNDING)
    node.isWriteRefused = ({ decisions }) => decisions.signed !== undefined
    await node.driver.approve(CHANGE)
    await node.writeAgain()
    assert.deepEqual([node.disk.createdVersions?.length, node.disk.decisions.signed], [1, undefined])
  })
})

describe("the id of a founder's first version", () => {
  it('is on disk before the version is signed, and stays there', async (t) => {
    const node = new TestNode(t, FOUNDING)
    await node.driver.approve(CHANGE)
    const { digest, disk } = node.signings.at(-1) ?? assert.fail()
    assert.deepEqual([disk.createdVersions, node.disk.createdVersions], [[digest], [digest]])
  })
})

async function isWaiting(node: TestNode, wait: Promise<void>): Promise<boolean> {
  const hasEnded = wait.then(() => false)
  return Promise.race([hasEnded, node.clock.advance(0).then(() => true)])
}

describe('a starting node', () => {
  it('waits for the versions of a peer, unless it is the only member', async (t) => {
    const [alone, withPartner] = [new TestNode(t, MEMBER), new TestNode(t, createSavedNetwork(TWO_MEMBERS))]
    assert.equal(await isWaiting(alone, alone.driver.waitForFirstSync()), false)
    assert.equal(await isWaiting(withPartner, withPartner.driver.waitForFirstSync()), true)
  })

  it('waits until its first version is on disk', async (t) => {
    const node = new TestNode(t, { ...MEMBER, chain: [] })
    const wait = node.driver.waitForVersion()
    node.isWriteRefused = () => true
    await node.receive({ versions: [FIRST] })
    assert.equal(await isWaiting(node, wait), true)

    node.isWriteRefused = () => false
    await node.receive({ versions: [FIRST] })
    await wait
  })
})
