import { parsePaymentTimeZone } from './time-zones.ts'

/** West of Greenwich, Binance writes `UTC--6`. Browsers replace the colon, which Windows doesn't allow in a name. */
const OFFSET = /(?<sign>\+|--?)(?<hours>\d\d?)(?:[:_.-]?(?<minutes>00|30|45)|(?<half>\.5))?/
/** Matches `UTC` or `GMT` as a word, with an optional offset and the characters around it. */
const ZONE = new RegExp(`(?<before>^|[ _(-])(?:UTC|GMT)(?: ?${OFFSET.source})?(?=(?<after>[ _.)]|$))`, 'gi')
const DATE = /20\d\d(?:[_.-]\d\d){1,2}|20\d{6}/g
/** Applies to a name whose dates have been replaced with the word `date`. */
const ENDS_IN_TIME = /(?:date[ T_-]?\d{4,6}|\d[:._h-]\d\d|\d ?[AP]M) ?$/

export interface FileNameZone {
  /** An offset such as `+07:00`, or `UTC`. */
  readonly zone: string
  /** False if the name may mean something else, such as the zone in which the file was created. */
  readonly isCertain: boolean
}

/** Finds the time zone in a file name such as `history(UTC+7).csv`. */
export function findZoneInFileName(name: string): FileNameZone | undefined {
  const zones = Array.from(name.matchAll(ZONE), (match) => parseMatch(match, name)).filter((zone) => zone !== undefined)
  return zones.find(({ isCertain }) => isCertain) ?? zones[0]
}

function parseMatch(match: RegExpExecArray, name: string): FileNameZone | undefined {
  const { before, after, sign, hours = '0', minutes = '00', half } = match.groups ?? {}
  const zone = parsePaymentTimeZone(`UTC${sign?.[0] ?? '+'}${hours}:${half === undefined ? minutes : '30'}`)
  if (zone === undefined) return undefined

  const prefix = name.slice(0, match.index)
  const followsTime = ENDS_IN_TIME.test(prefix.replaceAll(DATE, 'date'))
  const isInParentheses = before === '(' && after === ')'
  // Binance puts the zone of its rows in parentheses, directly after the time of the export.
  if (isInParentheses) return { zone, isCertain: !(followsTime && prefix.endsWith(' ')) }

  // In `sales-UTC-11`, 11 may be the month.
  const hasClearOffset = sign !== undefined && !(before === '-' && sign === '-')
  return { zone, isCertain: hasClearOffset && !followsTime }
}
