/** Parsers for the values of options and arguments, in the form that commander expects. */

import { InvalidArgumentError } from 'commander'
import {
  DAILY_HOURS_HINT,
  TIME_FORMAT_HINT,
  TIME_ZONE_HINT,
  isTimeZone,
  parseDailyHours,
  parseTime,
} from '../../lib/time.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import { isPair } from '../../protocol/statement.ts'

const SECONDS_PER_WEEK = 604_800

/**
 * Creates a parser that rejects invalid values with the message "It should be `expected`."
 *
 * @param parse - returns undefined if the text is invalid
 */
export function createParser<Value>(
  expected: string,
  parse: (text: string) => Value | undefined,
): (text: string) => Value {
  return (text) => {
    const value = parse(text)
    if (value === undefined) throw new InvalidArgumentError(`It should be ${expected}.`)
    return value
  }
}

/** Creates a parser for whole numbers from `min` to `max`, inclusive. */
export function createIntegerParser(min: number, max: number): (text: string) => number {
  return createParser(`a whole number from ${min} to ${max}`, (text) => {
    const value = Number(text)
    const isValid = /^\d+$/.test(text) && value >= min && value <= max
    return isValid ? value : undefined
  })
}

/** The parser for an option that can be repeated. It collects the values in an array. */
export function collectValues(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value]
}

/** Parses the length of a round, in seconds. */
export const parseIntervalSeconds = createIntegerParser(1, SECONDS_PER_WEEK)

/** Parses a date or a time into milliseconds since the Unix epoch. */
export const parseTimeArgument = createParser(TIME_FORMAT_HINT, parseTime)

/** Parses a range of hours within a day, such as `15:00-16:00`. */
export const parseHoursArgument = createParser(DAILY_HOURS_HINT, parseDailyHours)

export const parseTimeZone = createParser(TIME_ZONE_HINT, (text) => (isTimeZone(text) ? text : undefined))

export const parsePair = createParser('a pair, for example ETH-USD', (text) => {
  const pair = text.toUpperCase()
  return isPair(pair) ? pair : undefined
})

export const parseNodeUrl = createParser('a URL, for example http://127.0.0.1:8080', (text) => {
  const protocol = URL.parse(text)?.protocol
  return protocol === 'http:' || protocol === 'https:' ? text : undefined
})

/** Parses a fingerprint: the hash that identifies a signed version of a network's members and settings. */
export const parseVersionId = createParser('0x followed by 64 hexadecimal digits', (text) => {
  if (!/^0x[0-9a-fA-F]{64}$/.test(text)) return undefined
  return text.toLowerCase() as VersionId
})
