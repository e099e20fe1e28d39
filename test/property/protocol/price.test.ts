import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  PRICE_DECIMALS,
  PRICE_LIMIT,
  formatPrice,
  isPriceParseError,
  parseJsonNumberPrice,
  parsePrice,
} from '../../../src/protocol/price.ts'
import * as fc from '../../helpers/fast-check.ts'

const DIGITS = '0123456789'
const arbitraryCharacter = (alphabet: string) => fc.constantFrom(...Array.from(alphabet))
const arbitraryDigits = (minLength: number, maxLength: number) =>
  fc.array(arbitraryCharacter(DIGITS), { minLength, maxLength }).map((parts) => parts.join(''))

/** Integer digits, and at most 18 decimals. */
const decimal = fc.record({ whole: arbitraryDigits(1, 22), fraction: arbitraryDigits(0, PRICE_DECIMALS) })
const formatDecimal = ({ whole, fraction }: { whole: string; fraction: string }) =>
  fraction === '' ? whole : `${whole}.${fraction}`
/** The expected integer: the digits padded to 18 decimals, without arithmetic. */
const toExpectedInteger = ({ whole, fraction }: { whole: string; fraction: string }) =>
  BigInt(whole + fraction + '0'.repeat(PRICE_DECIMALS - fraction.length))

const price = fc.bigInt({ min: 1n, max: PRICE_LIMIT - 1n })

const isDigits = (part: string) => part !== '' && Array.from(part).every((character) => DIGITS.includes(character))

/** Decimal text, as specified by the format and independent of the parser. */
function isDecimalText(text: string): boolean {
  const [whole = '', fraction, ...more] = text.split('.')
  return more.length === 0 && isDigits(whole) && (fraction === undefined || isDigits(fraction))
}

describe('parsing and formatting prices', () => {
  it('decimal text with up to 18 decimals is parsed exactly, or rejected because of its size', async () => {
    await fc.assert(
      fc.property(decimal, (parts) => {
        const expected = toExpectedInteger(parts)
        const parsed = parsePrice(formatDecimal(parts))
        if (expected === 0n) assert.equal(parsed, 'zero')
        else if (expected >= PRICE_LIMIT) assert.equal(parsed, 'too-large')
        else assert.equal(parsed, expected)
      }),
      { numRuns: 500 },
    )
  })

  it('every price is formatted as text that is parsed as the same price', async () => {
    await fc.assert(
      fc.property(price, (value) => {
        const parsed = parsePrice(formatPrice(value as Parameters<typeof formatPrice>[0]))
        assert.equal(parsed, value)
      }),
      { numRuns: 500 },
    )
  })

  it('canonical text is unchanged by parsing and formatting', async () => {
    const canonical = decimal.map(({ whole, fraction }) =>
      formatDecimal({ whole: whole.replace(/^0+(?=.)/, ''), fraction: fraction.replace(/0+$/, '') }),
    )
    await fc.assert(
      fc.property(canonical, (text) => {
        const parsed = parsePrice(text)
        fc.pre(!isPriceParseError(parsed))
        assert.equal(formatPrice(parsed), text)
      }),
      { numRuns: 500 },
    )
  })

  it('decimal text with more than 18 decimals is rejected, even if the additional ones are zeros', async () => {
    await fc.assert(
      fc.property(arbitraryDigits(1, 18), arbitraryDigits(PRICE_DECIMALS + 1, 40), (whole, fraction) => {
        assert.equal(parsePrice(`${whole}.${fraction}`), 'too-precise')
      }),
    )
  })

  it('text from a price source is truncated to 18 decimals, and otherwise parsed like any other', async () => {
    const rest = arbitraryDigits(0, 120)
    await fc.assert(
      fc.property(decimal, rest, (parts, beyond) => {
        const fraction = beyond === '' ? parts.fraction : parts.fraction.padEnd(PRICE_DECIMALS, '0')
        const text = formatDecimal({ whole: parts.whole, fraction: fraction + beyond })
        assert.equal(parseJsonNumberPrice(text), parsePrice(formatDecimal(parts)))
      }),
      { numRuns: 500 },
    )
  })

  it('text that is not plain decimal is rejected', async () => {
    const nearlyDecimal = fc
      .array(arbitraryCharacter('0123456789.,-+eE xX_∞٣\n'), { maxLength: 24 })
      .map((parts) => parts.join(''))
    const named = fc.constantFrom(
      '',
      'NaN',
      'Infinity',
      '-1',
      '+1',
      '1e999',
      '1e3',
      '0x10',
      '.5',
      '5.',
      '1,000',
      ' 1',
      '1\n',
    )
    await fc.assert(
      fc.property(fc.oneof(fc.string(), fc.string({ unit: 'binary' }), nearlyDecimal, named), (text) => {
        fc.pre(!isDecimalText(text))
        assert.equal(parsePrice(text), 'not-decimal')
      }),
      { numRuns: 1_000 },
    )
  })

  it('text of any length is parsed or rejected without an exception', () => {
    assert.equal(parsePrice('9'.repeat(1_000_000)), 'not-decimal')
    assert.equal(parseJsonNumberPrice(`1.${'9'.repeat(1_000_000)}`), 'not-decimal')
    assert.equal(parsePrice('9'.repeat(40)), 'too-large')
  })
})

it('parses the text of a JSON number exactly', () => {
  const expected = {
    '1.2e-5': 12n * 10n ** 12n,
    '1.5E+3': 1_500n * 10n ** 18n,
    '0.1234567890123456789': 123_456_789_012_345_678n,
    '9007199254740993': 9_007_199_254_740_993n * 10n ** 18n,
    '9e-19': 'zero',
    '1e18': 'too-large',
    '1e999999999': 'not-decimal',
    '-1': 'not-decimal',
  }
  for (const [text, result] of Object.entries(expected)) assert.equal(parseJsonNumberPrice(text), result, text)
})
