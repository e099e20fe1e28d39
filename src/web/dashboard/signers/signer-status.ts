import { memoize } from '../../../lib/memoize.ts'
import { formatList } from '../../../lib/text.ts'
import { parseReportedSigners } from '../../../protocol/signer-set.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import type { Network } from '../state/api-types.ts'
import { formatTimeToMinute, formatSigner } from '../ui/format.ts'
import { type NodeCondition, getNodeCondition } from '../network/node-details.ts'
import { type PageState, getConstants } from '../state/page-state.ts'

const getSignerSet = memoize(({ signers }: Network) => parseReportedSigners(signers))

/** Who may sign in the round of a time, by address; undefined in an open network, where anybody may. */
export function getSignersAt({ network }: PageState, timeMs: number): readonly string[] | undefined {
  if (!network?.constants || getSignerSet(network).open) return undefined
  return getSignerSet(network).getSignersAt(getRoundAt(timeMs, network.constants.intervalMs))
}

/** The signers of the next price. */
interface SignerAvailability {
  readonly signers: readonly string[]
  /** Those that this page's node cannot reach. */
  readonly offline: readonly string[]
  /** How many others there are. */
  readonly onlineCount: number
  /** Of each. */
  readonly conditions: ReadonlyMap<string, NodeCondition>
}

/** Who has signed is online, though its next status may take that long, milliseconds. */
const RECENT_SIGNATURE_MS = 15_000

export function getSignerAvailability(state: PageState): SignerAvailability {
  const { nodes, prices, statements, nowMs } = state
  const signers = getSignersAt(state, nowMs) ?? [...nodes.keys()].toSorted()
  const isRecent = (time = ''): boolean => nowMs - Date.parse(time) < RECENT_SIGNATURE_MS
  const signed = new Set([
    ...prices.flatMap((price) => (isRecent(price.lastSignedTime) ? price.signers : [])),
    ...statements.flatMap((pending) => pending.signers.flatMap(({ signer, time }) => (isRecent(time) ? signer : []))),
  ])
  const conditions = new Map<string, NodeCondition>()
  for (const signer of signers) {
    const node = nodes.get(signer)?.node
    const reported = node === undefined ? 'unknown' : getNodeCondition(node)
    conditions.set(signer, signed.has(signer) && reported !== 'behind' ? 'here' : reported)
  }
  const absent = signers.filter((signer) => !['here', 'behind'].includes(conditions.get(signer) ?? ''))
  return { signers, offline: absent, onlineCount: signers.length - absent.length, conditions }
}

/** After a start, nodes take this long to find each other, milliseconds. */
const STARTUP_PERIOD_MS = 60_000

/** Whether this page's node was started so recently that others may still be missing. */
export function isStarting({ network, nodes, nowMs }: PageState): boolean {
  const self = nodes.get(network?.self ?? '')
  return self !== undefined && (self.node.uptimeMs ?? Infinity) + nowMs - self.receivedAtMs < STARTUP_PERIOD_MS
}

/** Faults that are also there while others are missing, or were not found yet. */
const PEER_PROBLEM_CODES: ReadonlySet<string> = new Set(['signers', 'peers', 'mesh'])

/** Why this page's node is not ready, a sentence each: faults of its own, and those for which others are missing. */
export function getReadinessProblems({
  network,
  selfPeerId,
}: PageState): Readonly<Record<'own' | 'others', readonly string[]>> {
  const { sentences = [], codes = [] } = network?.health ?? {}
  // A node without any connection may itself be the one that is missing.
  const isConnected = network?.links.some(({ from }) => from === selfPeerId) === true
  const isOwn = (_: string, at: number): boolean => !isConnected || !PEER_PROBLEM_CODES.has(codes[at] ?? '')
  return { own: sentences.filter(isOwn), others: sentences.filter((each, at) => !isOwn(each, at)) }
}

/** Whether a signer is online, but has not signed for several rounds. */
export function isNotSigning({ network }: PageState, signer: string): boolean {
  return network?.health.notSigning.some((entry) => entry.signer === signer) === true
}

/** The problems with the prices that make this page's node unhealthy, even if it is ready. */
export function getPriceProblems({ network }: PageState): Network['health']['problems'] {
  return network?.health.problems ?? []
}

/** Whom the network waits for, and since when; empty while there are enough signers. */
export function describeAwaitedSigners(state: PageState): string {
  const { onlineCount: present, offline: absent } = getSignerAvailability(state)
  if (present >= getConstants(state).minimumSigners) return ''
  const names = absent.map((signer) => {
    const held = state.nodes.get(signer)
    const since = held && formatTimeToMinute(held.receivedAtMs - held.node.heardAgoMs, state.nowMs)
    return `${formatSigner(signer, state.network?.names)}${since === undefined ? '' : ` (last seen ${since})`}`
  })
  return `The network is waiting for ${formatList(names)}.`
}

/** Why there can be no new price, and who is missing; empty while there can be one. */
export function describeMissingQuorum(state: PageState): string {
  const { signers, onlineCount: present } = getSignerAvailability(state)
  const waiting = describeAwaitedSigners(state)
  if (waiting === '') return ''
  const needed = `a price needs ${getConstants(state).minimumSigners} signers, and ${present} of ${signers.length} ${present === 1 ? 'is' : 'are'} online`
  if (isStarting(state)) return `The network is starting: ${needed}.`
  return `Prices are paused: ${needed}. ${waiting}`
}
