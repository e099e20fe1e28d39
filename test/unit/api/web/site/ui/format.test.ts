import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { formatLinkTime, parsePageLink, validatePageLink } from '../../../../../../src/api/web/site/page-link.ts'
import { localizeMessage, shortenHex } from '../../../../../../src/api/web/site/ui/format.ts'
import {
  chooseDecimals,
  formatDisplayPrice,
  formatPriceWithSymbol,
} from '../../../../../../src/api/web/site/ui/price-format.ts'
import {
  formatAge,
  formatCountdown,
  formatDuration,
  formatTableTime,
  formatTime,
  formatTimeOfDay,
  formatTimeZone,
  formatWindow,
} from '../../../../../../src/api/web/site/ui/time-format.ts'
import { formatClockOffset } from '../../../../../../src/lib/text.ts'

function formatPrices(...prices: readonly string[]): readonly string[] {
  return prices.map((price) => formatDisplayPrice(price, chooseDecimals(prices)))
}

describe('prices on the page', () => {
  it('have as many decimals as their pair needs, without extra trailing zeros', () => {
    assert.deepEqual(formatPrices('0.00001234', '0.0000125'), ['0.00001234', '0.00001250'])
    assert.deepEqual(formatPrices('0.000012345678901234'), ['0.000012346'])
    assert.deepEqual(formatPrices('123456789.12', '123456790'), ['123,456,789.12', '123,456,790.00'])
    assert.deepEqual(formatPrices('100.5123', '99.98765'), ['100.512', '99.988'])
    assert.deepEqual(formatPrices('15000', '999'), ['15,000', '999'])
    assert.deepEqual(formatPrices('0.99991', '1.0002'), ['0.99991', '1.00020'])
    assert.equal(formatPriceWithSymbol({ pair: 'SHIB-USD', price: '0.00001234' }), '$0.00001234')
    assert.equal(formatPriceWithSymbol({ pair: 'ETH-BTC', price: '0.0345' }), '0.0345')
  })

  it('are rounded and displayed with thousands separators', () => {
    assert.equal(formatDisplayPrice('3021.455'), '3,021.46')
    assert.equal(formatDisplayPrice('3021.454'), '3,021.45')
    assert.equal(formatDisplayPrice('1234567.8'), '1,234,567.80')
    assert.equal(formatDisplayPrice('999.999'), '1,000.00')
    for (const text of ['', '-1', '1e5', '1.', '.5', '1,000', '<b>', `0.${'1'.repeat(19)}`])
      assert.equal(formatDisplayPrice(text), text, 'no decimal number')
    assert.equal(formatDisplayPrice('1.5'), '1.50')
    assert.equal(formatDisplayPrice('0.25'), '0.25')
    assert.equal(formatDisplayPrice('0.000000000000000001'), '0.000000000000000001')
  })
})

describe('times on the page', () => {
  it('are displayed as durations in suitable units', () => {
    assert.deepEqual([0, 59_999, 60_000, 3_600_000, 7_500_000, 86_400_000, 97_200_000].map(formatDuration), [
      '0 s',
      '59 s',
      '1 min',
      '1 h',
      '2 h 5 min',
      '1 d',
      '1 d 3 h',
    ])
  })

  it('are never displayed as being in the future when clocks differ', () => {
    assert.equal(formatAge(-3_000), 'just now')
    assert.equal(formatAge(61_000), '1 min ago')
    assert.equal(formatDuration(-5), '0 s')
  })

  it('count down in minutes and seconds, and in hours if needed', () => {
    assert.deepEqual([0, 1, 65_000, 599_001, 3_725_000].map(formatCountdown), [
      '0:00',
      '0:01',
      '1:05',
      '10:00',
      '1:02:05',
    ])
  })

  it('include the date unless it is today, and the time zone unless the column header shows it', () => {
    const now = new Date(2026, 10, 21, 14, 0, 0).getTime()
    const today = new Date(2026, 10, 21, 9, 5, 7).getTime()
    assert.match(formatTime(today, now), /^09:05:07 UTC(?:[+-]\d+(?::\d\d)?)?$/)
    assert.match(formatTimeOfDay(today), /^09:05:07 UTC/)
    assert.equal(formatTableTime(today, now), '09:05:07')
    assert.equal(formatTableTime(new Date(2026, 10, 20, 9, 5, 7).getTime(), now), '20 Nov, 09:05:07')
    assert.equal(formatTableTime(new Date(2025, 10, 21, 9, 5, 7).getTime(), now), '21 Nov 2025, 09:05:07')
    assert.equal(formatTableTime(Number.NaN, now), 'invalid time')
    const [fromMs, toMs] = [new Date(2026, 10, 20).getTime(), new Date(2026, 10, 21).getTime()]
    assert.equal(formatWindow({ fromMs, toMs }), '20 Nov 2026')
    assert.match(formatWindow({ fromMs, toMs: toMs - 36_000_000 }), /^20 Nov 2026, 00:00\W+14:00$/)
  })
})

describe('a link to the page', () => {
  const pairs = ['ETH-USD', 'BTC-USD']

  it('can specify a pair and a network', () => {
    for (const search of ['', '?pair=BTC-USD', '?pair=btc-usd', `?pin=0x${'ab'.repeat(32)}&pair=ETH-USD`]) {
      assert.equal(validatePageLink(search, pairs), undefined, search)
    }
  })

  it('is reported as invalid if it has an unknown pair', () => {
    assert.match(validatePageLink('?pair=DOGE-USD', pairs)?.error ?? '', /DOGE-USD.* ETH-USD, BTC-USD\.$/)
  })
})

describe('times in a link to the page', () => {
  const pairs = ['ETH-USD']

  it('are parsed with their time zone, even if its plus sign is not URL-encoded', () => {
    const ms = Date.parse('2026-12-03T14:05:00Z')
    for (const text of [
      '2026-12-03T14:05Z',
      '2026-12-03T15:05+01:00',
      '2026-12-03 15:05%2B01',
      '2026-12-03T14:05:00.000Z',
    ]) {
      assert.equal(parsePageLink(`?at=${text}`).atMs, ms, text)
      assert.equal(validatePageLink(`?at=${text}`, pairs), undefined, text)
    }
    assert.deepEqual([ms, ms + 7_000, ms + 7_060].map(formatLinkTime), [
      '2026-12-03T14:05Z',
      '2026-12-03T14:05:07Z',
      '2026-12-03T14:05:07.060Z',
    ])
  })

  it('are reported as invalid if they are malformed or have no time zone', () => {
    for (const text of ['', '2026-12-03T14:05', '03.12.2026', '2026-02-30'])
      assert.match(validatePageLink(`?at=${text}`, pairs)?.error ?? '', / time ".*"\. .* UTC/, text)
  })

  it('can form a range, which needs both a start and an end', () => {
    const range = '?from=2026-12-03T14:05Z&to=2026-12-04'
    const [fromMs, toMs] = [Date.parse('2026-12-03T14:05Z'), Date.parse('2026-12-04')]
    assert.deepEqual(parsePageLink(range).window, { fromMs, toMs })
    assert.equal(validatePageLink(range, pairs), undefined)
    for (const wrong of [
      '?from=2026-12-03',
      '?to=2026-12-03',
      '?from=2026-12-04&to=2026-12-03',
      '?from=x&to=2026-12-03',
    ])
      assert.match(validatePageLink(wrong, pairs)?.error ?? '', /invalid range/, wrong)
  })
})

describe('messages on the page', () => {
  it('contain shortened hexadecimal values', () => {
    assert.equal(shortenHex('0x1d443bd1e3cd585b0908270c5e6397ee811ef489'), '0x1d44…f489')
    assert.equal(shortenHex('short'), 'short')
    assert.equal(shortenHex('x'.repeat(10_000)).length, 11)
  })

  it('contain shortened addresses and local times', () => {
    const now = new Date(2026, 10, 21, 14, 0, 0).getTime()
    const message = `0x${'ab'.repeat(20)} was received at ${new Date(now - 61_000).toISOString()}, of 0xab.`
    assert.equal(
      localizeMessage(message, now).replaceAll('\u2060', ''),
      `0xabab…abab was received at 13:58:59 ${formatTimeZone(now)}, of 0xab.`,
    )
  })

  it('contain the complete value of a variable', () => {
    const message = `Restart with GP_SIGNERS=0x${'ab'.repeat(20)}@-7,0x${'cd'.repeat(20)}@8- on all nodes.`
    assert.equal(localizeMessage(message), message)
  })

  it('contain names instead of addresses', () => {
    const message = `0x${'ab'.repeat(20)} "a \\"b\\"" refused, and 0xabab1234 "lima" did not respond.`
    assert.equal(localizeMessage(message).replaceAll(/[\u2068\u2069]/g, ''), 'a "b" refused, and lima did not respond.')
  })

  it('describe a clock as slow or fast', () => {
    assert.deepEqual([999, -12, 1_000, -1_400].map(formatClockOffset), ['ok', 'ok', '1.0 s slow', '1.4 s fast'])
  })
})
