import { memoize } from '../../lib/memoize.ts'
import { enumerated } from '../../lib/text.ts'
import { reportedSignerSet } from '../../protocol/signer-set.ts'
import { roundAt } from '../../protocol/statement.ts'
import type { Network } from './api-types.ts'
import { formatMinute, signerText } from './format.ts'
import { type NodeCondition, conditionOf } from './node-text.ts'
import { type PageState, constantsOf } from './page-state.ts'

const signerSetOf = memoize(({ signers }: Network) => reportedSignerSet(signers))

/** Who may sign in the round of a time, by address; undefined in an open network, where anybody may. */
export function signersAt({ network }: PageState, timeMs: number): readonly string[] | undefined {
  if (!network?.constants || signerSetOf(network).open) return undefined
  return signerSetOf(network).signersAt(roundAt(timeMs, network.constants.intervalMs))
}

/** The signers of the next price. */
interface Attendance {
  readonly signers: readonly string[]
  /** Those that this page's node cannot reach. */
  readonly absent: readonly string[]
  /** How many others there are. */
  readonly present: number
  /** Of each. */
  readonly conditions: ReadonlyMap<string, NodeCondition>
}

/** Who has signed is online, though its next status may take that long, milliseconds. */
const SIGNED_MS = 15_000

export function attendanceOf(state: PageState): Attendance {
  const { nodes, prices, statements, nowMs } = state
  const signers = signersAt(state, nowMs) ?? [...nodes.keys()].toSorted()
  const isRecent = (time = ''): boolean => nowMs - Date.parse(time) < SIGNED_MS
  const signed = new Set([
    ...prices.flatMap((price) => (isRecent(price.lastSignedTime) ? price.signers : [])),
    ...statements.flatMap((pending) => pending.signers.flatMap(({ signer, time }) => (isRecent(time) ? signer : []))),
  ])
  const conditions = new Map<string, NodeCondition>()
  for (const signer of signers) {
    const node = nodes.get(signer)?.node
    const reported = node === undefined ? 'unknown' : conditionOf(node)
    conditions.set(signer, signed.has(signer) && reported !== 'behind' ? 'here' : reported)
  }
  const absent = signers.filter((signer) => !['here', 'behind'].includes(conditions.get(signer) ?? ''))
  return { signers, absent, present: signers.length - absent.length, conditions }
}

/** After a start, nodes take this long to find each other, milliseconds. */
const STARTING_MS = 60_000

/** Whether this page's node was started so recently that others may still be missing. */
export function isStarting({ network, nodes, nowMs }: PageState): boolean {
  const self = nodes.get(network?.self ?? '')
  return self !== undefined && (self.node.uptimeMs ?? Infinity) + nowMs - self.receivedAtMs < STARTING_MS
}

/** Faults that are also there while others are missing, or were not found yet. */
const FAULTS_OF_OTHERS: ReadonlySet<string> = new Set(['signers', 'peers', 'mesh'])

/** Why this page's node is not ready, a sentence each: faults of its own, and those for which others are missing. */
export function faultsOf({ network, selfPeerId }: PageState): Readonly<Record<'own' | 'others', readonly string[]>> {
  const { sentences = [], codes = [] } = network?.health ?? {}
  // A node without any connection may itself be the one that is missing.
  const isConnected = network?.links.some(({ from }) => from === selfPeerId) === true
  const isOwn = (_: string, at: number): boolean => !isConnected || !FAULTS_OF_OTHERS.has(codes[at] ?? '')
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
export function waitText(state: PageState): string {
  const { present, absent } = attendanceOf(state)
  if (present >= constantsOf(state).minimumSigners) return ''
  const names = absent.map((signer) => {
    const held = state.nodes.get(signer)
    const since = held && formatMinute(held.receivedAtMs - held.node.heardAgoMs, state.nowMs)
    return `${signerText(signer, state.network?.names)}${since === undefined ? '' : ` (last seen ${since})`}`
  })
  return `The network is waiting for ${enumerated(names)}.`
}

/** Why there can be no new price, and who is missing; empty while there can be one. */
export function absenceText(state: PageState): string {
  const { signers, present } = attendanceOf(state)
  const waiting = waitText(state)
  if (waiting === '') return ''
  const needed = `a price needs ${constantsOf(state).minimumSigners} signers, and ${present} of ${signers.length} ${present === 1 ? 'is' : 'are'} online`
  if (isStarting(state)) return `The network is starting: ${needed}.`
  return `Prices are paused: ${needed}. ${waiting}`
}
