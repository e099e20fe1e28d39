import { formatFaultTolerance, formatPlannedFaultTolerance } from '../members/fault-tolerance.ts'
import type { JoinRequest } from '../members/join-requests.ts'
import type { Membership, PendingChange } from '../members/membership.ts'
import { counted, shortId, utcText } from '../lib/text.ts'
import { type Address, checksumAddress } from '../protocol/address.ts'
import type { Member } from '../protocol/members/network-version.ts'
import {
  BLOCKED_TEXT,
  type Named,
  addCommand,
  changeLines,
  faultToleranceLines,
  recordSizeWarnings,
  valueLines,
  warningsOf,
} from '../members/network-text.ts'
import {
  type Cell,
  type Layout,
  type TextColumn,
  durationText,
  layOutTable,
  shortName,
  wrapToWidth,
} from './terminal.ts'
import { describeClaims, describeWaiting, formatMembers } from './waiting-changes.ts'

type Listed = Omit<Membership, 'invitation'>

/** The members of a network for people, with who asks to join, and what they have to decide; line by line. */
export function membersLines(membership: Listed, { paint, width }: Layout, nowMs: number): readonly string[] {
  const { state, own, current, members, requests, pending, version } = membership
  // This node has just answered.
  const online = new Set([...membership.online, own])
  const wrap = (text: string): readonly string[] => wrapToWidth(text, { width, indent: '  ' })
  const table = <Row>(rows: readonly Row[], columns: readonly TextColumn<Row>[]): readonly string[] =>
    rows.length === 0 ? [] : ['', ...layOutTable(columns, { rows, width, paint }).lines]
  const mark = (isGood: boolean, text: string): Cell =>
    isGood ? { text: `● ${text}`, paint: paint.green } : { text: `○ ${text}`, paint: paint.red }
  const connection = ({ signer }: Named): string => (online.has(signer) ? 'connected' : 'not connected')
  const warnings =
    current === undefined || state === 'founding'
      ? []
      : [...warningsOf(current), ...recordSizeWarnings(membership, current)]
  const [named] = state === 'founding' ? pending : []
  const firstMembers = named?.change.members ?? []
  const others = requests.filter(({ signer }) => !firstMembers.some((member) => member.signer === signer))

  const memberState = (member: Member): Cell => {
    const period = periodText(member, membership, nowMs)
    const isOnline = online.has(member.signer)
    return period === undefined ? mark(isOnline, isOnline ? 'online' : 'offline') : { text: period, paint: paint.dim }
  }
  const signatureState = (member: Named): Cell => {
    const hasSigned = named?.signedBy?.includes(member.signer) === true
    return mark(hasSigned, hasSigned ? 'signed' : `signature missing, ${connection(member)}`)
  }
  const requestColumns: readonly TextColumn<JoinRequest>[] = [
    ...columnsOf('asks to join', (request) => mark(online.has(request.signer), connection(request))),
    { heading: 'asked', spare: 2, cell: ({ requestedAt }) => `${durationText(nowMs - requestedAt)} ago` },
  ]
  return [
    ...wrap(headline(membership, online)),
    ...currentFaultTolerance(membership).flatMap(wrap),
    ...warnings.flatMap(wrap).map(paint.yellow),
    ...table(latestEntries(members), columnsOf('member', memberState, own)),
    // Commands stay on one line, so that they can be copied: terminals wrap it themselves.
    ...nameHint(membership),
    ...beginningLines(membership, nowMs).flatMap(wrap),
    ...table(firstMembers, columnsOf('first member', signatureState, own)),
    ...(named === undefined ? [] : foundingLines(membership, named).flatMap(wrap)),
    ...table(others, requestColumns),
    ...requestHints(membership, others, online),
    ...(state === 'founding' ? [] : pending.flatMap((change) => pendingLines(membership, change).flatMap(wrap))),
    ...(version === undefined ? [] : ['', `To verify its prices: gossip-price verify --pin ${version.id}`]),
  ]
}

/** Address, name and state. @param own - the address that gets a mark */
function columnsOf<Row extends Named>(heading: string, stateOf: (row: Row) => Cell, own?: Address): TextColumn<Row>[] {
  return [
    { heading, cell: ({ signer }) => `${signer === own ? '▸' : ' '} ${checksumAddress(signer)}` },
    { heading: 'name', spare: 1, cell: ({ name }) => shortName(name) },
    { heading: 'state', cell: stateOf },
  ]
}

/** A signer that has left and come back has two entries. */
function latestEntries(members: readonly Member[]): readonly Member[] {
  return [...new Map(members.map((member) => [member.signer, member])).values()]
}

function headline(
  { network, state, current, before, members, needed, own, pending }: Listed,
  online: ReadonlySet<Address>,
): string {
  if (state === 'founding') {
    const who = current === undefined ? 'its founder has' : 'you have'
    const next = pending.length > 0 ? '' : `: ${who} to name the first members`
    return `${network} has no members yet${next}. This node is ${checksumAddress(own)}.`
  }
  const present = before?.members ?? members.filter(({ toRound }) => toRound === 0)
  const count = present.filter(({ signer }) => online.has(signer)).length
  const { minimum = 0 } = before ?? current ?? {}
  const rule = `a price needs ${counted(minimum, 'signature')}, a change ${counted(needed, 'approval')}`
  const origin = state === 'configured' ? ', configured by variables' : ''
  return `${network}${origin}: ${count} of ${counted(present.length, 'member')} online; ${rule}.`
}

/** What the network tolerates now. A first version that is being signed is described with its members instead. */
function currentFaultTolerance({ state, current, before, pending }: Listed): readonly string[] {
  const inForce = before ?? current
  if (inForce === undefined) return []
  if (state === 'founding') return pending.length > 0 ? [] : [formatPlannedFaultTolerance(inForce.minimum)]
  return [formatFaultTolerance(inForce.members.length, inForce.minimum)]
}

/** When a member begins or ends; undefined while it may sign, without an end. */
function periodText(
  { fromRound, toRound }: Member,
  { interval, isBlocked }: Listed,
  nowMs: number,
): string | undefined {
  // Nodes of earlier versions do not tell how long a round is.
  const timeOf = (round: number): string => (interval === undefined ? `round ${round}` : utcText(round * interval))
  // Whatever the newest version changes never begins.
  if (isBlocked === true && toRound !== 0) return undefined
  if (toRound !== 0) return `until ${timeOf(toRound + 1)}`
  return interval !== undefined && fromRound * interval > nowMs ? `from ${timeOf(fromRound)}` : undefined
}

/** Members that a network has from its variables are without names. */
function nameHint({ state, current, electors, own }: Listed): readonly string[] {
  const nameless = state === 'agreed' && electors.includes(own) ? (current?.members ?? []) : []
  const pairs = nameless.filter(({ name }) => name === '').map(({ signer }) => `${shortId(signer)} NAME`)
  return pairs.length === 0 ? [] : ['', `To name members: gossip-price members rename ${pairs.join(' ')}`]
}

/** What changes when the newest version begins. */
function beginningLines(membership: Listed, nowMs: number): readonly string[] {
  const { version, interval, before, current, isBlocked = false } = membership
  if (isBlocked) return ['', BLOCKED_TEXT]
  if (version === undefined || interval === undefined || current === undefined) return []
  const beginsMs = version.firstRound * interval
  if (beginsMs <= nowMs) return []
  const time = `${utcText(beginsMs)}, in ${durationText(beginsMs - nowMs)}`
  if (before === undefined) return ['', `Its first round begins at ${time}.`]
  const lines = [...changeLines(before, current), ...faultToleranceLines(before, current)]
  // The first version of a network that had variables.
  if (lines.length === 0) return ['', `The signed version counts from ${time}; the variables are then needed no more.`]
  return ['', `Approved, and begins at ${time}:`, ...lines.map((line) => `  ${line}`)]
}

/** How to go on while first members have not signed. */
function foundingLines({ current }: Listed, { change }: PendingChange): readonly string[] {
  const values = [...valueLines(undefined, change), ...faultToleranceLines(undefined, change)].map(
    (line) => `  ${line}`,
  )
  const advice =
    'If one of them never does: gossip-price members remove, or replace. The others sign again by themselves.'
  const rule = 'The network begins when the nodes of all these members have signed its first version:'
  return ['', rule, ...values, ...(current === undefined ? [] : [advice])]
}

/** A command that adds everybody who is connected, and one that dismisses the others. */
function requestHints(membership: Listed, others: readonly Named[], online: ReadonlySet<Address>): readonly string[] {
  const { electors, own, current } = membership
  if (others.length === 0) return []
  if (current === undefined || !electors.includes(own)) return ['', 'Only members can add others.']
  const added = others.filter(({ signer }) => online.has(signer))
  const gone = others.filter(({ signer }) => !online.has(signer)).map(({ signer }) => shortId(signer))
  return [
    '',
    ...(added.length === 0 ? [] : [`To add who is connected: ${addCommand(current, added)}`]),
    ...(gone.length === 0 ? [] : [`If the others will not return: gossip-price members dismiss ${gone.join(' ')}`]),
  ]
}

function pendingLines(membership: Listed, pending: PendingChange): readonly string[] {
  const { id, change, approvedBy } = pending
  const { current, electors, needed, own } = membership
  const missing = needed - approvedBy.length
  const waiting = describeWaiting(membership, id)
  const approved = waiting.length > 0 ? 'approved, but waiting' : 'approved, and about to be signed'
  const state = missing > 0 ? `${counted(missing, 'approval')} missing` : approved
  const by = approvedBy.length === 0 ? '' : `; approved by ${formatMembers(membership, approvedBy)}`
  return [
    '',
    `Proposed change ${shortId(id)}: ${state}${by}`,
    ...(current === undefined ? [] : changeLines(current, change)).map((line) => `  ${line}`),
    ...[...faultToleranceLines(current, change), ...recordSizeWarnings(membership, change)].map((line) => `  ${line}`),
    ...[...describeClaims(membership, pending), ...waiting].map((line) => `  ${line}`),
    ...(electors.includes(own) && !approvedBy.includes(own)
      ? [`  To approve it: gossip-price members approve ${shortId(id)}`]
      : []),
  ]
}
