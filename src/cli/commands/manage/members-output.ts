import { formatFaultTolerance, formatPlannedFaultTolerance } from '../../../members/fault-tolerance.ts'
import type { JoinRequest } from '../../../members/join-requests.ts'
import type { Membership, PendingChange } from '../../../members/membership.ts'
import { formatCount, shortenId, formatUtcTime } from '../../../lib/text.ts'
import { type Address, toChecksumAddress } from '../../../protocol/address.ts'
import type { Member } from '../../../protocol/members/network-version.ts'
import {
  BLOCKED_NETWORK_MESSAGE,
  type NamedSigner,
  formatAddCommand,
  describeChange,
  describeFaultTolerance,
  getRecordSizeWarnings,
  describeSettingChanges,
  getChangeWarnings,
} from '../../../members/network-descriptions.ts'
import {
  type Cell,
  type Layout,
  type TableColumn,
  formatRoughDuration,
  layOutTable,
  abbreviateName,
  wrapToWidth,
} from '../../output/terminal.ts'
import { describeSignatureClaims, describeBlockingChange, formatMemberNames } from '../../../members/blocked-changes.ts'

type Listed = Omit<Membership, 'invitation'>

/** The members of a network for people, with who asks to join, and what they have to decide; line by line. */
export function formatMembership(membership: Listed, { paint, width }: Layout, nowMs: number): readonly string[] {
  const { state, own, current, members, requests, pending, version } = membership
  // This node has just answered.
  const online = new Set([...membership.online, own])
  const wrap = (text: string): readonly string[] => wrapToWidth(text, { width, indent: '  ' })
  const table = <Row>(rows: readonly Row[], columns: readonly TableColumn<Row>[]): readonly string[] =>
    rows.length === 0 ? [] : ['', ...layOutTable(columns, { rows, width, paint }).lines]
  const mark = (isGood: boolean, text: string): Cell =>
    isGood ? { text: `● ${text}`, paint: paint.green } : { text: `○ ${text}`, paint: paint.red }
  const connection = ({ signer }: NamedSigner): string => (online.has(signer) ? 'connected' : 'not connected')
  const warnings =
    current === undefined || state === 'founding'
      ? []
      : [...getChangeWarnings(current), ...getRecordSizeWarnings(membership, current)]
  const [named] = state === 'founding' ? pending : []
  const firstMembers = named?.change.members ?? []
  const others = requests.filter(({ signer }) => !firstMembers.some((member) => member.signer === signer))

  const memberState = (member: Member): Cell => {
    const period = periodText(member, membership, nowMs)
    const isOnline = online.has(member.signer)
    return period === undefined ? mark(isOnline, isOnline ? 'online' : 'offline') : { text: period, paint: paint.dim }
  }
  const signatureState = (member: NamedSigner): Cell => {
    const hasSigned = named?.signedBy?.includes(member.signer) === true
    return mark(hasSigned, hasSigned ? 'signed' : `signature missing, ${connection(member)}`)
  }
  const requestColumns: readonly TableColumn<JoinRequest>[] = [
    ...columnsOf('asks to join', (request) => mark(online.has(request.signer), connection(request))),
    { header: 'asked', dropPriority: 2, cell: ({ requestedAt }) => `${formatRoughDuration(nowMs - requestedAt)} ago` },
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
function columnsOf<Row extends NamedSigner>(
  heading: string,
  stateOf: (row: Row) => Cell,
  own?: Address,
): TableColumn<Row>[] {
  return [
    { header: heading, cell: ({ signer }) => `${signer === own ? '▸' : ' '} ${toChecksumAddress(signer)}` },
    { header: 'name', dropPriority: 1, cell: ({ name }) => abbreviateName(name) },
    { header: 'state', cell: stateOf },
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
    return `${network} has no members yet${next}. This node is ${toChecksumAddress(own)}.`
  }
  const present = before?.members ?? members.filter(({ toRound }) => toRound === 0)
  const count = present.filter(({ signer }) => online.has(signer)).length
  const { minimum = 0 } = before ?? current ?? {}
  const rule = `a price needs ${formatCount(minimum, 'signature')}, a change ${formatCount(needed, 'approval')}`
  const origin = state === 'configured' ? ', configured by variables' : ''
  return `${network}${origin}: ${count} of ${formatCount(present.length, 'member')} online; ${rule}.`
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
  const timeOf = (round: number): string =>
    interval === undefined ? `round ${round}` : formatUtcTime(round * interval)
  // Whatever the newest version changes never begins.
  if (isBlocked === true && toRound !== 0) return undefined
  if (toRound !== 0) return `until ${timeOf(toRound + 1)}`
  return interval !== undefined && fromRound * interval > nowMs ? `from ${timeOf(fromRound)}` : undefined
}

/** Members that a network has from its variables are without names. */
function nameHint({ state, current, electors, own }: Listed): readonly string[] {
  const nameless = state === 'agreed' && electors.includes(own) ? (current?.members ?? []) : []
  const pairs = nameless.filter(({ name }) => name === '').map(({ signer }) => `${shortenId(signer)} NAME`)
  return pairs.length === 0 ? [] : ['', `To name members: gossip-price members rename ${pairs.join(' ')}`]
}

/** What changes when the newest version begins. */
function beginningLines(membership: Listed, nowMs: number): readonly string[] {
  const { version, interval, before, current, isBlocked = false } = membership
  if (isBlocked) return ['', BLOCKED_NETWORK_MESSAGE]
  if (version === undefined || interval === undefined || current === undefined) return []
  const beginsMs = version.firstRound * interval
  if (beginsMs <= nowMs) return []
  const time = `${formatUtcTime(beginsMs)}, in ${formatRoughDuration(beginsMs - nowMs)}`
  if (before === undefined) return ['', `Its first round begins at ${time}.`]
  const lines = [...describeChange(before, current), ...describeFaultTolerance(before, current)]
  // The first version of a network that had variables.
  if (lines.length === 0) return ['', `The signed version counts from ${time}; the variables are then needed no more.`]
  return ['', `Approved, and begins at ${time}:`, ...lines.map((line) => `  ${line}`)]
}

/** How to go on while first members have not signed. */
function foundingLines({ current }: Listed, { change }: PendingChange): readonly string[] {
  const values = [...describeSettingChanges(undefined, change), ...describeFaultTolerance(undefined, change)].map(
    (line) => `  ${line}`,
  )
  const advice =
    'If one of them never does: gossip-price members remove, or replace. The others sign again by themselves.'
  const rule = 'The network begins when the nodes of all these members have signed its first version:'
  return ['', rule, ...values, ...(current === undefined ? [] : [advice])]
}

/** A command that adds everybody who is connected, and one that dismisses the others. */
function requestHints(
  membership: Listed,
  others: readonly NamedSigner[],
  online: ReadonlySet<Address>,
): readonly string[] {
  const { electors, own, current } = membership
  if (others.length === 0) return []
  if (current === undefined || !electors.includes(own)) return ['', 'Only members can add others.']
  const added = others.filter(({ signer }) => online.has(signer))
  const gone = others.filter(({ signer }) => !online.has(signer)).map(({ signer }) => shortenId(signer))
  return [
    '',
    ...(added.length === 0 ? [] : [`To add who is connected: ${formatAddCommand(current, added)}`]),
    ...(gone.length === 0 ? [] : [`If the others will not return: gossip-price members dismiss ${gone.join(' ')}`]),
  ]
}

function pendingLines(membership: Listed, pending: PendingChange): readonly string[] {
  const { id, change, approvedBy } = pending
  const { current, electors, needed, own } = membership
  const missing = needed - approvedBy.length
  const waiting = describeBlockingChange(membership, id)
  const approved = waiting.length > 0 ? 'approved, but waiting' : 'approved, and about to be signed'
  const state = missing > 0 ? `${formatCount(missing, 'approval')} missing` : approved
  const by = approvedBy.length === 0 ? '' : `; approved by ${formatMemberNames(membership, approvedBy)}`
  return [
    '',
    `Proposed change ${shortenId(id)}: ${state}${by}`,
    ...(current === undefined ? [] : describeChange(current, change)).map((line) => `  ${line}`),
    ...[...describeFaultTolerance(current, change), ...getRecordSizeWarnings(membership, change)].map(
      (line) => `  ${line}`,
    ),
    ...[...describeSignatureClaims(membership, pending), ...waiting].map((line) => `  ${line}`),
    ...(electors.includes(own) && !approvedBy.includes(own)
      ? [`  To approve it: gossip-price members approve ${shortenId(id)}`]
      : []),
  ]
}
