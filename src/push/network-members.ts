import { isErr } from '../lib/result.ts'
import { formatUtcTime } from '../lib/text.ts'
import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { type NetworkVersion, type VersionId, getVersionConstants } from '../protocol/members/network-version.ts'
import { buildPinnedChain } from '../protocol/members/pinned-chain.ts'
import { type VersionChain, createRulesByRound } from '../protocol/members/version-chain.ts'
import { parseAndVerifySignature } from '../protocol/members/version-json.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import { recoverAddress } from '../protocol/recover-address.ts'
import { createCachingCurve } from '../protocol/caching-curve.ts'
import type { Round } from '../protocol/statement.ts'
import type { FeedConstants, FeedSigners } from './feed-contract.ts'
import type { FeedComponents } from './feed-state.ts'
import { getWindowFloorMs } from './submission-window.ts'

const REQUEST_TIMEOUT_MS = 10_000
export const CURVE = createCachingCurve({ recover: recoverAddress })

/** A node could not be reached, or its response was an error or malformed. */
export class NodeRequestError extends Error {
  override readonly name = 'NodeRequestError'
  /** The HTTP status, if the node responded with an error. */
  readonly status: number | undefined

  constructor(message: string, { status, ...options }: ErrorOptions & { readonly status?: number } = {}) {
    super(message, options)
    this.status = status
  }
}

/**
 * Requests a JSON resource from a node.
 *
 * @throws {NodeRequestError}
 */
export async function requestNode(node: string, path: string): Promise<unknown> {
  const { origin, pathname } = new URL(node)
  const url = `${origin}${pathname.replace(/\/*$/, '')}${path}`
  const fail = (cause: unknown): never => {
    throw new NodeRequestError(`the request to ${origin} failed`, { cause })
  }
  const response = await fetch(url, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }).catch(fail)
  if (!response.ok) throw new NodeRequestError(`status ${response.status}`, { status: response.status })
  return response.json().catch(fail)
}

/** Asks all nodes at once. */
export function requestAllNodes(nodes: readonly string[], path: string): readonly Promise<unknown>[] {
  return nodes.map((node) => requestNode(node, path))
}

/** Who has signed a price, as far as the first node that responds knows. */
export async function fetchPriceSigners(nodes: readonly string[], id: string): Promise<readonly Address[]> {
  const price = (await Promise.any(requestAllNodes(nodes, `/v1/prices/${id}`)).catch(() => undefined)) as
    | { readonly proof?: { readonly signatures?: unknown }; readonly signatures?: unknown }
    | undefined
  const listed = price?.proof?.signatures ?? price?.signatures
  return (Array.isArray(listed) ? listed : []).flatMap((each) => {
    const signed = parseAndVerifySignature(CURVE, id as Hex, each)
    return isErr(signed) ? [] : [signed.signer]
  })
}

/** The signed versions that each node has, as JSON; none if it does not respond. */
export async function fetchVersions(nodes: readonly string[]): Promise<readonly (readonly unknown[])[]> {
  const answers = await Promise.allSettled(requestAllNodes(nodes, '/v1/network/versions'))
  return answers.map((answer) => (answer.status === 'fulfilled' && Array.isArray(answer.value) ? answer.value : []))
}

export type NetworkRules = Omit<NetworkConstants, 'maxDeviation'>

/** What a feed needs to take the prices of a network. */
interface NetworkSigners extends FeedSigners {
  /** In what it differs from the network. */
  readonly warning?: string
  /** Why it would never get a price. */
  readonly fault?: string
}

/** A feed needs more than half of its signers, also where the network needs fewer. */
export function getFeedSigners(network: NetworkRules, round: Round): NetworkSigners {
  const { minimumSigners: minimum, maximumSigners: maximum } = network
  const signers = network.signers.getSignersAt(round).toSorted()
  const majority = Math.floor(signers.length / 2) + 1
  if (minimum >= majority) return { signers, minimum }
  const needs = `a feed needs signatures of ${majority} of the ${signers.length} signers, more than half`
  const fault = `${needs}, and prices of the network have at most ${maximum}`
  const warning = `${needs}, so it gets no price that has only the ${minimum} of the network`
  return { signers, minimum: majority, ...(majority > maximum ? { fault } : { warning }) }
}

/** A version of the network, and the signers that a feed has with it. */
interface VersionSigners extends NetworkSigners {
  readonly version: NetworkVersion
  /** When they begin, milliseconds since the Unix epoch. */
  readonly sinceMs: number
}

/** The signers of a version, and each change of them: those that variables named at first can begin and end within it. */
function listVersionSigners(version: NetworkVersion, endRound = Infinity): readonly VersionSigners[] {
  const { firstRound, members, interval } = version
  const rounds = members.flatMap(({ fromRound, toRound }) => [fromRound, (toRound + 1) as Round])
  const changes = rounds.filter((round) => round > firstRound && round < endRound).toSorted((a, b) => a - b)
  const from = (round: Round) => ({
    ...getFeedSigners(getVersionConstants(version), round),
    version,
    sinceMs: round * interval,
  })
  return [firstRound, ...changes].map(from)
}

/** The signers of a network by its signed versions, which lead to one that is pinned. */
export class PinnedNetwork {
  readonly #components: Pick<FeedComponents, 'clock' | 'fetchVersions'>
  readonly #pin: VersionId
  #chain: VersionChain = []
  /** Whether each node had versions when they were last asked. */
  #haveAllResponded = false
  /** In ascending order; empty until nodes have had them. */
  versions: readonly VersionSigners[] = []

  constructor(components: Pick<FeedComponents, 'clock' | 'fetchVersions'>, pin: VersionId) {
    this.#components = components
    this.#pin = pin
  }

  /** Reads new versions, which are signed some rounds before they begin. @returns why none of the nodes' counts */
  async read(nodes: readonly string[]): Promise<string | undefined> {
    const lists = await this.#components.fetchVersions(nodes)
    const chain = buildPinnedChain(CURVE, lists.flat(), this.#pin, this.#chain)
    if (isErr(chain)) {
      const cause = lists.flat().length === 0 ? 'none responds, or their network has no versions' : chain.error
      return `the nodes have no versions that lead to --pin ${this.#pin}: ${cause}`
    }
    this.#haveAllResponded = lists.every(({ length }) => length > 0)
    this.#chain = chain
    this.versions = chain.flatMap(({ version }, index) =>
      listVersionSigners(version, chain[index + 1]?.version.firstRound),
    )
    return undefined
  }

  get current(): VersionSigners | undefined {
    return this.versions.findLast(({ sinceMs }) => sinceMs <= this.#components.clock.now().wallMs)
  }

  /** Returns the rules for the prices of a round. It is undefined until the versions have been read. */
  get rules(): ReturnType<typeof createRulesByRound> | undefined {
    return this.#chain.length === 0 ? undefined : createRulesByRound(this.#chain)
  }

  /** The longest quiet period among the current version and those that are planned. */
  get longestQuietPeriodMs(): number {
    const sinceMs = this.current?.sinceMs ?? -Infinity
    const remaining = this.versions.filter((entry) => entry.sinceMs >= sinceMs)
    return Math.max(0, ...remaining.map(({ version }) => getVersionConstants(version).quietPeriodMs))
  }

  /** Whether the network has had exactly these signers and this minimum at some time. */
  hasEverHadSigners(feed: FeedSigners): boolean {
    return this.versions.some((entry) => areSameSigners(entry, feed))
  }

  /** The present signers, and since when a feed has had others; undefined if it has them. */
  findExpectedSigners(feed: FeedSigners): VersionSigners | undefined {
    const { current: present, versions } = this
    if (present === undefined || areSameSigners(present, feed)) return undefined
    const had = versions.findLastIndex((each) => each.sinceMs < present.sinceMs && areSameSigners(each, feed))
    if (had >= 0) return { ...present, sinceMs: (versions[had + 1] ?? present).sinceMs }
    // Otherwise a node that is behind, or of a former member, could bring back former signers after a restart.
    const fault = 'it may have those of a version that only a node has which does not respond: check each --node'
    return this.#haveAllResponded ? present : { ...present, fault }
  }

  /** Until other signers begin, milliseconds; Infinity if that is not planned. */
  get untilChangeMs(): number {
    const { current: present } = this
    const next =
      present && this.versions.find((each) => each.sinceMs > present.sinceMs && !areSameSigners(each, present))
    return (next?.sinceMs ?? Infinity) - this.#components.clock.now().wallMs
  }

  /** What the owner of a feed has to know of the versions, apart from their signers. */
  listWarnings({ pair, source, intervalMs, maxAgeMs }: FeedConstants): readonly string[] {
    const last = this.versions.findLastIndex(({ version }) => version.source === source && version.pairs.includes(pair))
    const end = last < 0 ? undefined : this.versions[last + 1]
    const ending =
      end && `from ${formatUtcTime(end.sinceMs)} on, the network signs no ${pair} from ${source}: replace the feed`
    const warnings = [ending, this.current?.warning].filter((text) => text !== undefined)
    const floorMs = getWindowFloorMs({ intervalMs, quietPeriodMs: this.longestQuietPeriodMs })
    if (maxAgeMs <= floorMs) {
      warnings.push(
        `the feed's submission window of ${maxAgeMs / 1_000} s is not longer than a round plus the network's quiet period, ` +
          `${floorMs / 1_000} s, so updates can be late or impossible. Deploy a new feed, or shorten the quiet period`,
      )
    }
    return warnings
  }
}

/** Both lists are in ascending order. */
export function areSameSigners(a: FeedSigners, b: FeedSigners): boolean {
  return a.minimum === b.minimum && a.signers.join() === b.signers.join()
}
