import assert from 'node:assert/strict'
import { getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import {
  type MembersMessage,
  decodeMembersMessage,
  encodeMembersMessage,
} from '../../../../src/agreements/members/members-message.ts'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreementDriver } from '../../../../src/agreements/members/network-agreement-driver.ts'
import { NextVersion, type ProposedVersion } from '../../../../src/agreements/members/next-version.ts'
import type { SavedNetwork } from '../../../../src/agreements/members/saved-network.ts'
import type { RequestHandler, RequestStreams } from '../../../../src/p2p/sync/request-streams.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { type Approval, type SignedApproval, getApprovalData } from '../../../../src/protocol/members/approval.ts'
import { type NetworkChange, NO_VERSION, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { createCachingCurve } from '../../../../src/protocol/caching-curve.ts'
import { createRandomStreams } from '../../../../simulation/runtime/random-streams.ts'
import { UNLIMITED_BUDGET } from '../../core/unlimited-budget.ts'
import { ManualClock } from '../../manual-clock.ts'
import { RecordingLogger } from '../../recorders.ts'
import { type TestSigner, alice, bob, carol, dave } from '../../protocol/statements.ts'
import { firstVersion } from './version-chains.ts'
import { IDLE_CONNECTION } from './idle-connection.ts'

export const ROUND_MS = 10_000
export const START_ROUND = Date.UTC(2025, 0, 1) / ROUND_MS
export const HONEST = [alice, bob, carol]
export const FIRST = firstVersion(
  [...HONEST, dave].map((signer) => [signer, '']),
  { interval: ROUND_MS, quietPeriod: 1_000 },
)
export const REMOVAL: NetworkChange = {
  ...getVersionChange(FIRST.version),
  members: getVersionChange(FIRST.version).members.filter(({ signer }) => signer !== dave.address),
}

const { curve } = getSecp256k1()
const ROOT = { kind: 'version', id: FIRST.id } as const
const { network } = FIRST.version

export type Pending = MembersMessage['pending']
export type Attack = Partial<Pending> & { readonly versions?: VersionChain }

/**
 * The real drivers of alice, bob and carol, with real encoding, signatures and rate limits. The test plays the fourth member,
 * dave, who can reach every node, even one that is cut off from the others.
 */
export class AttackedDrivers {
  readonly clock = new ManualClock({ wallMs: START_ROUND * ROUND_MS })
  /** Called whenever a node sends a message to its peers. Dave gets it first, and the others when this has returned. */
  onBroadcast: ((from: TestSigner, pending: Pending) => Promise<void>) | undefined
  readonly #drivers = new Map<TestSigner, NetworkAgreementDriver>()
  readonly #loggers = new Map<TestSigner, RecordingLogger>()
  readonly #disks = new Map<TestSigner, SavedNetwork>()
  readonly #handlers = new Map<TestSigner, RequestHandler>()
  readonly #peerListeners = new Map<TestSigner, (peerId: string) => void>()
  readonly #curve = createCachingCurve(curve)
  readonly #random = createRandomStreams(1)('retries')
  #isolated: readonly TestSigner[] = []
  #davesRequests = 0

  constructor(chain: VersionChain = [FIRST]) {
    const saved = { network, name: '', addresses: [], networkKey: undefined, root: ROOT, chain }
    for (const member of HONEST) {
      this.#disks.set(member, { ...saved, decisions: NO_DECISIONS })
      this.#start(member)
    }
  }

  get round(): number {
    return Math.floor(this.clock.now().wallMs / ROUND_MS)
  }

  getDriver(member: TestSigner): NetworkAgreementDriver {
    return this.#drivers.get(member) ?? assert.fail('dave has no node')
  }

  getDisk(member: TestSigner): SavedNetwork {
    return this.#disks.get(member) ?? assert.fail('dave has no node')
  }

  getWarnings(member: TestSigner): readonly string[] {
    return this.#loggers.get(member)?.at('warn') ?? []
  }

  async restart(member: TestSigner): Promise<void> {
    await this.getDriver(member).stop()
    this.#start(member)
  }

  /** Cuts these nodes off from all others, and connects the rest. */
  async isolate(...members: readonly TestSigner[]): Promise<void> {
    this.#isolated = members
    for (const member of HONEST) {
      for (const peer of this.#getPeers(member)) this.#peerListeners.get(member)?.(peer.address)
    }
    await this.clock.settle()
  }

  /** The operators approve a change, one after the other. */
  async approve(change: NetworkChange, ...members: readonly TestSigner[]): Promise<void> {
    for (const member of members) {
      await this.getDriver(member).approve(change)
      await this.clock.advance(200)
    }
  }

  /**
   * Sends a message from dave, under a new peer id each time.
   *
   * @returns the node's pending state for the next version, after it has handled the message
   */
  async send(to: TestSigner, { versions = [], ...parts }: Attack = {}): Promise<Pending> {
    const pending = { changes: [], approvals: [], proposed: [], ...parts }
    const newest = this.getDriver(to).chain.at(-1)?.id ?? null
    const request = encodeMembersMessage({ network, sender: dave.address, newest, versions, pending, requests: [] })
    const response = await this.#handlers.get(to)?.(request, `dave-${this.#davesRequests++}`)
    return this.#decode(to, response ?? assert.fail('there is no response'))
  }

  async #decode(from: TestSigner, bytes: Uint8Array): Promise<Pending> {
    const { chain } = this.getDriver(from)
    const next = new NextVersion({ root: ROOT }, chain)
    const context = {
      network,
      root: ROOT,
      chain,
      next,
      pins: [],
      budget: UNLIMITED_BUDGET,
      yieldIfDue: () => Promise.resolve(),
    }
    return (await decodeMembersMessage(this.#curve, bytes, context)).pending
  }

  #start(member: TestSigner): void {
    const logger = new RecordingLogger()
    const key = createLocalSigner(curve, member)
    const save = async (saved: SavedNetwork): Promise<void> => void this.#disks.set(member, structuredClone(saved))
    const driver = new NetworkAgreementDriver(
      { clock: this.clock, random: this.#random, logger, curve, key, save },
      this.getDisk(member),
    )
    this.#loggers.set(member, logger)
    this.#drivers.set(member, driver)
    driver.connect({ ...IDLE_CONNECTION, streams: this.#createStreams(member) })
  }

  #getPeers(member: TestSigner): readonly TestSigner[] {
    if (this.#isolated.includes(member)) return []
    return HONEST.filter((other) => other !== member && !this.#isolated.includes(other))
  }

  #createStreams(member: TestSigner): RequestStreams {
    let reaction: Promise<void> | undefined
    return {
      peers: () => [dave, ...this.#getPeers(member)].map(({ address }) => address),
      onPeer: (listener) => {
        this.#peerListeners.set(member, listener)
        return () => this.#peerListeners.delete(member)
      },
      request: async (peerId, request) => {
        if (peerId === dave.address) {
          reaction = this.#decode(member, request).then((pending) => this.onBroadcast?.(member, pending))
        }
        await reaction
        const peer = this.#getPeers(member).find(({ address }) => address === peerId)
        const response = peer && (await this.#handlers.get(peer)?.(request, member.address))
        if (response === undefined) throw new Error('there is no response')
        return response
      },
      serve: (handler) => void this.#handlers.set(member, handler),
    }
  }
}

/** Dave's approval of an attempt. Unless `overrides` say otherwise, it reports that he has signed nothing. */
export function approveAsDave(attempt: Approval, overrides: Partial<Approval> = {}): SignedApproval {
  const approval = { ...attempt, signedNumber: 0, signedChange: NO_VERSION, ...overrides }
  const signature = curve.sign(fromHex(getApprovalData(approval).digest), dave.privateKey.reveal())
  return { approval, signer: dave.address, signature }
}

export function signAsDave(proposed: ProposedVersion): ProposedVersion {
  const signature = curve.sign(fromHex(proposed.id), dave.privateKey.reveal())
  return { ...proposed, signatures: new Map(proposed.signatures).set(dave.address, signature) }
}
