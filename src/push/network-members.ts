import { isErr } from '../lib/result.ts'
import { utcText } from '../lib/text.ts'
import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { type NetworkVersion, type VersionId, constantsOf } from '../protocol/members/network-version.ts'
import { pinnedChain } from '../protocol/members/pinned-chain.ts'
import { type VersionChain, rulesByRound } from '../protocol/members/version-chain.ts'
import { readSignature } from '../protocol/members/version-json.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import { recoverAddress } from '../protocol/recover-address.ts'
import { rememberSigners } from '../protocol/remember-signers.ts'
import type { Round } from '../protocol/statement.ts'
import type { FeedConstants, FeedSigners } from './feed-contract.ts'
import type { FeedComponents } from './feed-state.ts'
import { getWindowFloorMs } from './submission-window.ts'

const TIMEOUT_MS = 10_000
export const CURVE = rememberSigners({ recover: recoverAddress })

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
  const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(fail)
  if (!response.ok) throw new NodeRequestError(`status ${response.status}`, { status: response.status })
  return response.json().catch(fail)
}

/** Asks all nodes at once. */
export function ask(nodes: readonly string[], path: string): readonly Promise<unknown>[] {
  return nodes.map((node) => requestNode(node, path))
}

/** Who has signed a price, as far as the first node that responds knows. */
export async function signersOfPrice(nodes: readonly string[], id: string): Promise<readonly Address[]> {
  const price = (await Promise.any(ask(nodes, `/v1/prices/${id}`)).catch(() => undefined)) as
    | { readonly proof?: { readonly signatures?: unknown }; readonly signatures?: unknown }
    | undefined
  const listed = price?.proof?.signatures ?? price?.signatures
  return (Array.isArray(listed) ? listed : []).flatMap((each) => {
    const signed = readSignature(CURVE, id as Hex, each)
    return isErr(signed) ? [] : [signed.signer]
  })
}

/** The signed versions that each node has, as JSON; none if it does not respond. */
export async function versionsOf(nodes: readonly string[]): Promise<readonly (readonly unknown[])[]> {
  const answers = await Promise.allSettled(ask(nodes, '/v1/network/versions'))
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
export function feedSignersOf(network: NetworkRules, round: Round): NetworkSigners {
  const { minimumSigners: minimum, maximumSigners: maximum } = network
  const signers = network.signers.signersAt(round).toSorted()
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
function signersIn(version: NetworkVersion, endRound = Infinity): readonly VersionSigners[] {
  const { firstRound, members, interval } = version
  const rounds = members.flatMap(({ fromRound, toRound }) => [fromRound, (toRound + 1) as Round])
  const changes = rounds.filter((round) => round > firstRound && round < endRound).toSorted((a, b) => a - b)
  const from = (round: Round) => ({ ...feedSignersOf(constantsOf(version), round), version, sinceMs: round * interval })
  return [firstRound, ...changes].map(from)
}

/** The signers of a network by its signed versions, which lead to one that is pinned. */
export class PinnedNetwork {
  readonly #components: Pick<FeedComponents, 'clock' | 'versionsOf'>
  readonly #pin: VersionId
  #chain: VersionChain = []
  /** Whether each node had versions when they were last asked. */
  #haveAllAnswered = false
  /** In ascending order; empty until nodes have had them. */
  versions: readonly VersionSigners[] = []

  constructor(components: Pick<FeedComponents, 'clock' | 'versionsOf'>, pin: VersionId) {
    this.#components = components
    this.#pin = pin
  }

  /** Reads new versions, which are signed some rounds before they begin. @returns why none of the nodes' counts */
  async read(nodes: readonly string[]): Promise<string | undefined> {
    const lists = await this.#components.versionsOf(nodes)
    const chain = pinnedChain(CURVE, lists.flat(), this.#pin, this.#chain)
    if (isErr(chain)) {
      const cause = lists.flat().length === 0 ? 'none responds, or their network has no versions' : chain.error
      return `the nodes have no versions that lead to --pin ${this.#pin}: ${cause}`
    }
    this.#haveAllAnswered = lists.every(({ length }) => length > 0)
    this.#chain = chain
    this.versions = chain.flatMap(({ version }, index) => signersIn(version, chain[index + 1]?.version.firstRound))
    return undefined
  }

  get present(): VersionSigners | undefined {
    return this.versions.findLast(({ sinceMs }) => sinceMs <= this.#components.clock.now().wallMs)
  }

  /** Returns the rules for the prices of a round. It is undefined until the versions have been read. */
  get rules(): ReturnType<typeof rulesByRound> | undefined {
    return this.#chain.length === 0 ? undefined : rulesByRound(this.#chain)
  }

  /** The longest quiet period among the current version and those that are planned. */
  get longestQuietPeriodMs(): number {
    const sinceMs = this.present?.sinceMs ?? -Infinity
    const remaining = this.versions.filter((entry) => entry.sinceMs >= sinceMs)
    return Math.max(0, ...remaining.map(({ version }) => constantsOf(version).quietPeriodMs))
  }

  /** Whether the network has had exactly these signers and this minimum at some time. */
  hasHad(feed: FeedSigners): boolean {
    return this.versions.some((entry) => areSame(entry, feed))
  }

  /** The present signers, and since when a feed has had others; undefined if it has them. */
  missedBy(feed: FeedSigners): VersionSigners | undefined {
    const { present, versions } = this
    if (present === undefined || areSame(present, feed)) return undefined
    const had = versions.findLastIndex((each) => each.sinceMs < present.sinceMs && areSame(each, feed))
    if (had >= 0) return { ...present, sinceMs: (versions[had + 1] ?? present).sinceMs }
    // Otherwise a node that is behind, or of a former member, could bring back former signers after a restart.
    const fault = 'it may have those of a version that only a node has which does not respond: check each --node'
    return this.#haveAllAnswered ? present : { ...present, fault }
  }

  /** Until other signers begin, milliseconds; Infinity if that is not planned. */
  get untilChangeMs(): number {
    const { present } = this
    const next = present && this.versions.find((each) => each.sinceMs > present.sinceMs && !areSame(each, present))
    return (next?.sinceMs ?? Infinity) - this.#components.clock.now().wallMs
  }

  /** What the owner of a feed has to know of the versions, apart from their signers. */
  warningsFor({ pair, source, intervalMs, maxAgeMs }: FeedConstants): readonly string[] {
    const last = this.versions.findLastIndex(({ version }) => version.source === source && version.pairs.includes(pair))
    const end = last < 0 ? undefined : this.versions[last + 1]
    const ending =
      end && `from ${utcText(end.sinceMs)} on, the network signs no ${pair} from ${source}: replace the feed`
    const warnings = [ending, this.present?.warning].filter((text) => text !== undefined)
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
export function areSame(a: FeedSigners, b: FeedSigners): boolean {
  return a.minimum === b.minimum && a.signers.join() === b.signers.join()
}
