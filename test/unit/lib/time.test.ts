import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isTimeZone, parseLocalTime, parseTime } from '../../../src/lib/time.ts'

const NOON = Date.UTC(2025, 0, 31, 12)

describe('parsing a date or time argument', () => {
  it('accepts a date as the start of that day in UTC', () => {
    assert.equal(parseTime('2025-01-31'), Date.UTC(2025, 0, 31))
    assert.equal(parseTime('2024-02-29'), Date.UTC(2024, 1, 29))
    assert.equal(parseTime('1970-01-01'), 0)
  })

  it('accepts a time with an offset and any precision', () => {
    for (const text of [
      '2025-01-31T12:00:00Z',
      '2025-01-31T12:00Z',
      '2025-01-31t12:00:00z',
      '2025-01-31 12:00:00.000Z',
      '2025-01-31T14:30:00+02:30',
      '2025-01-30T23:00:00-13:00',
      '2025-01-31 12:00:00 UTC',
      '2025-01-31 12:00:00.000+00',
      '2025-01-31 17:30:00+05:30',
      '2025-01-31 07:00:00 -0500',
      '2025-01-31 12:00 gmt',
    ])
      assert.equal(parseTime(text), NOON, text)
    assert.equal(parseTime('2025-01-31T12:00:00.25Z'), NOON + 250)
  })

  it('rounds up to the next millisecond', () => {
    assert.equal(parseTime('2025-01-31T12:00:00.0001Z'), NOON + 1)
    assert.equal(parseTime('2025-01-31T12:00:00.0010Z'), NOON + 1)
  })

  it('rejects other formats and invalid dates and times', () => {
    for (const text of [
      '',
      'yesterday',
      '1735689600000',
      '2025-01',
      '2025-1-1',
      '2025-02-29',
      '2025-02-30T00:00:00Z',
      '2025-13-01',
      '0000-00-00',
      '2025-01-31T12:00:00',
      '2025-01-31T24:00:00Z',
      '2025-01-31T12:60:00Z',
      '2016-12-31T23:59:60Z',
      '2025-01-31T12:00:00+24:00',
      '2025-01-31Z',
      '2025-01-31 UTC',
      '2025-01-31 12:00:00 CET',
      '2025-01-31 12:00:00 00',
      '+002025-01-31T12:00:00Z',
      ' 2025-01-31',
      '2025-01-31\n',
      '٢٠٢٥-01-31',
    ])
      assert.equal(parseTime(text), undefined, JSON.stringify(text))
  })
})

function parseToIsoTimes(text: string, timeZone: string): string[] {
  return parseLocalTime(text, timeZone).map((ms) => new Date(ms).toISOString())
}

describe('a time without an offset', () => {
  it('is resolved in the given time zone', () => {
    assert.deepEqual(parseToIsoTimes('2025-01-31 12:00', 'Europe/Berlin'), ['2025-01-31T11:00:00.000Z'])
    assert.deepEqual(parseToIsoTimes('2025-07-31T12:00:01', 'Europe/Berlin'), ['2025-07-31T10:00:01.000Z'])
    assert.deepEqual(parseToIsoTimes('2025-01-31', 'Asia/Tokyo'), ['2025-01-30T15:00:00.000Z'])
  })

  it('matches no timestamp or two timestamps when the clocks change', () => {
    assert.deepEqual(parseToIsoTimes('2025-03-30 02:30', 'Europe/Berlin'), [])
    assert.deepEqual(parseToIsoTimes('2025-10-26 02:30', 'Europe/Berlin'), [
      '2025-10-26T00:30:00.000Z',
      '2025-10-26T01:30:00.000Z',
    ])
    assert.deepEqual(parseToIsoTimes('2025-02-30 12:00', 'UTC'), [])
    assert.deepEqual(parseToIsoTimes('12:00', 'UTC'), [])
  })
})

describe('a time zone', () => {
  it('must be UTC or an IANA place name', () => {
    for (const name of ['UTC', 'Asia/Tokyo', 'America/Argentina/Buenos_Aires', 'Etc/GMT+5']) assert.ok(isTimeZone(name))
    for (const name of ['', 'CET', 'IST', '+09:00', 'Asia/Tokio', 'Asia/Tokyo; x']) assert.ok(!isTimeZone(name), name)
  })
})
