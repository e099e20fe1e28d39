import type { Fault } from '../lib/fault.ts'
import type { ApiJson } from '../api/schemas.ts'
import { counted, printable, utcText } from '../lib/text.ts'
import { type DayNumber, type DayRecordId, dayText } from '../protocol/days/day-record.ts'
import { isHash } from '../protocol/hex.ts'
import { isCount, isName } from '../protocol/statement.ts'
import type { DatedRecord } from '../protocol/stamps/verify-stamps.ts'
import type { DayFault } from '../verify/signed-records.ts'
import type { DaysOfNetwork, DaysOfNode } from '../verify/verify-days.ts'
import { CommandError } from './failure.ts'
import { findNode } from './node-api.ts'
import { jsonLine, wrapToWidth } from './terminal.ts'
import { stampNotes } from './verify-stamps.ts'

/** What {@link verifyDays} found, and with which node it compared. */
export interface VerifiedDays {
  /** Since when the records are certain, by network. */
  readonly stamps: ReadonlyMap<string, readonly DatedRecord[]>
  /** Undefined if the records cannot be read. */
  readonly networks: readonly DaysOfNetwork[] | undefined
  readonly faults: number
  readonly node: DaysOfNode | Fault | undefined
}

/** The signed days that the node at `url` has; or why there are none, if it is of an earlier version. @throws {CommandError} */
export async function readNodeDays(url: string): Promise<DaysOfNode | Fault> {
  const node = await findNode({ url })
  const path = '/v1/prices/signed-days'
  // Earlier versions take the path for that of a price with a wrong id.
  if ([400, 404].includes((await node.text(path)).status)) {
    return { fault: `${url} has no list of signed days: it is a bootstrap node, or of an earlier version` }
  }
  const { network, days } = await node.get<ApiJson<'SignedDays'>>(path)
  if (isName(network) && Array.isArray(days) && days.every(({ day, id }) => isCount(day) && isHash(id))) {
    return { network, days: days.map(({ day, id }) => ({ day: day as DayNumber, id: id as DayRecordId })) }
  }
  throw new CommandError(`the answer of ${url}${path} is no list of signed days`)
}

/** Findings are listed up to this number; a deleted year has 50,000. */
const LISTED_FAULTS = 20

/** Turns findings into text, the first ones a line each, and the others into one line at the end. */
export function createDayFaultList({ json, width }: { readonly json: boolean; readonly width: number }): {
  readonly add: (fault: DayFault) => string
  readonly end: () => string
  readonly count: () => number
} {
  let count = 0
  const others: DayFault[] = []
  const lines = (text: string): string =>
    wrapToWidth(text, { width, indent: '  ' })
      .map((line) => `${line}\n`)
      .join('')
  return {
    count: () => count,
    add(fault) {
      count++
      if (json) return faultJson(fault)
      if (count <= LISTED_FAULTS) return lines(faultText(fault))
      // The first and the last one.
      others.splice(1, 1, fault)
      return ''
    },
    end() {
      const [first, last = first] = others
      if (first === undefined || last === undefined) return ''
      const more = counted(count - LISTED_FAULTS, 'more finding')
      return lines(`${more}, from ${placeOf(first)} to ${placeOf(last)}: --json lists all`)
    },
  }
}

function placeOf({ network, day, content }: DayFault): string {
  return content === undefined ? dayText(day, network) : utcText(content.startMs)
}

function faultText({ network, day, message, content }: DayFault): string {
  if (content === undefined) return `${printable(network)}, record of ${dayText(day, network)}: ${printable(message)}`
  const { pair, round, startMs } = content
  return `${printable(network)}, ${printable(pair)}, round ${round} at ${utcText(startMs)}: ${message}`
}

function faultJson({ code, network, day, message, content }: DayFault): string {
  const { startMs, ...rows } = content ?? { startMs: undefined }
  const time = startMs === undefined ? {} : { time: utcText(startMs) }
  return jsonLine({ kind: 'signed-day', code, network, day: dayText(day, network), message, ...rows, ...time })
}

/** The signed days of each network for the summary as JSON. */
export function daysJson({ networks = [], stamps }: VerifiedDays): readonly object[] {
  return networks.map(({ network, signed, unsigned, lateRows }) => {
    const [first, newest] = [signed[0], signed.at(-1)].map((day) => (day === undefined ? null : dayText(day, network)))
    const stamped = stamps.get(network)?.filter(({ stamp, isLate }) => stamp !== undefined && !isLate).length ?? 0
    return { network, signed: signed.length, first, newest, unsigned: unsigned.length, lateRows, stamped }
  })
}

/** What signed days show, and what they do not, a sentence each. */
export function daysNotes({ networks, node, stamps }: VerifiedDays): readonly string[] {
  if (networks === undefined) {
    return [
      'missing rows are not noticed: this role cannot read the table signed_days, or gossip-price migrate has not run',
    ]
  }
  const comparison = node !== undefined && 'fault' in node ? [`signed days were not compared: ${node.fault}`] : []
  const notes = networks.flatMap((each) => {
    const dated = stamps.get(each.network) ?? []
    return notesOf(each, node).concat(dated.length === 0 ? [] : stampNotes(dated).map(printable))
  })
  return [...notes, ...comparison]
}

/** Unsigned days that are listed. */
const LISTED_DAYS = 5

function notesOf(
  { network, signed, unsigned, lateRows }: DaysOfNetwork,
  node: VerifiedDays['node'],
): readonly string[] {
  const [first, newest] = [signed[0], signed.at(-1)]
  if (first === undefined || newest === undefined)
    return [`no day of ${network} is signed: missing rows are not noticed`]
  const text = (day: DayNumber): string => dayText(day, network)
  const notes = [
    `newest signed day of ${network}: ${text(newest)}; first of ${signed.length}: ${text(first)}`,
    'rows that are missing from other days, such as today, are not noticed',
  ]
  if (unsigned.length > 0) {
    const days = unsigned.slice(0, LISTED_DAYS).map(text)
    notes.push(
      `${counted(unsigned.length, 'day')} between them not signed: ${days.join(', ')}${unsigned.length > LISTED_DAYS ? ', …' : ''}`,
    )
  }
  if (lateRows > 0) {
    notes.push(`${counted(lateRows, 'row')} of signed days count for no price: disputed, or written later`)
  }
  if (node === undefined) {
    notes.push('whoever deletes rows can also delete the newest records: compare them with those of a node by --url')
  } else if ('days' in node && node.network === network && !node.days.some(({ day }) => day === newest)) {
    notes.push(`the node does not have the newest one yet`)
  }
  return notes
}
