import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Cell } from '../../../../../src/addons/payments/files/grid.ts'
import { isMisleadingFormat } from '../../../../../src/addons/payments/proof/number-formats.ts'

type Case = readonly [Cell, string]

const TIME = new Date('2025-04-01T10:05:12Z')
const ACCOUNTING = String.raw`_(* #,##0.00_);_(* \(#,##0.00\);_(* "-"??_);_(@_)`

const HARMLESS: readonly Case[] = [
  ...['General', '0.00', '0.000', '#,##0.00', '# ##0.00', String.raw`#\'##0.00`, '@', ACCOUNTING].flatMap(
    (format): Case[] => [3_567.56, -3_567.56, 0, 'text'].map((cell) => [cell, format]),
  ),
  [-3_567.56, '#,##0.00;[Red]-#,##0.00'],
  [3_567.56, '[Color10][$-409]0.00'],
  [3_567.56, '0.00000E+00'],
  [123_567.56, String.raw`[>=10000000]##\,##\,##\,##0.00;[>=100000]##\,##\,##0.00;##,##0.00`],
  ['paid', 'General;General;General;[Blue]@'],
  [0.1 + 0.2, '0.00'],
  [TIME, 'yyyy-mm-dd hh:mm:ss'],
  [TIME, String.raw`dd\.mm\.yyyy\ hh:mm;@`],
  [TIME, '[$-409]dddd, mmmm d, yyyy h:mm AM/PM'],
  [TIME, 'yyyy"年"m"月"d"日" hh:mm:ss.000'],
  [TIME, 'm/d/yyyy'],
]

/** An author may have used these before the table was valued. */
const MISLEADING_IF_ADDED: readonly Case[] = [
  ...[String.raw`\-0.00`, '(0.00)', '0', '0.0', '0.0E+00', ';;;', '# ?/?', '0.00 "Ξ"'].map((format): Case => [
    3_567.56,
    format,
  ]),
  [-3_567.56, '0.00;0.00'],
  [-3_567.56, '0.00;-0.00"k"'],
  ['3567.56', ';;;'],
  [TIME, 'yyyy-dd-mm hh:mm'],
  [TIME, 'yyyy-mm'],
  [TIME, 'yyyy-mm-dd ss:mm:hh'],
  [TIME, 'yyyy-mm-dd hh:mm "UTC+1"'],
]

const ALWAYS_MISLEADING: readonly Case[] = [
  ...['"1"0.00', '10.00', '*10.00', '[$1-409]0.00', '0.00"0"', '"９"0.00', '[>1000]"9";0.00'].map((format): Case => [
    3_567.56,
    format,
  ]),
  ...['#,##0.00,', '0,.00', '0.00%', '0"."00', String.raw`0\,00`, '"."0'].map((format): Case => [3_568, format]),
  [-3_567.56, '0.00;-0.00,'],
  [0, '0.00;-0.00;"999"'],
  ['3567.56', '"1"@'],
  ...[';;;"paid"', '"not "@', String.raw`;;;\o\k`].map((format): Case => ['cancelled', format]),
  [0, '0;0;"paid"'],
  [TIME, '"2024"-mm-dd hh:mm'],
]

function listMisleading(cases: readonly Case[], isAdded: boolean): readonly Case[] {
  return cases.filter(([cell, format]) => isMisleadingFormat(cell, format, isAdded))
}

describe('a number format', () => {
  it("is harmless if it shows the cell's value", () => {
    assert.deepEqual([listMisleading(HARMLESS, true), listMisleading(HARMLESS, false)], [[], []])
  })

  it("may round, hide or negate only in the author's columns", () => {
    assert.deepEqual(listMisleading(MISLEADING_IF_ADDED, true), MISLEADING_IF_ADDED)
    assert.deepEqual(listMisleading(MISLEADING_IF_ADDED, false), [])
  })

  it('may never add digits, scale a number or show other words', () => {
    assert.deepEqual(listMisleading(ALWAYS_MISLEADING, true), ALWAYS_MISLEADING)
    assert.deepEqual(listMisleading(ALWAYS_MISLEADING, false), ALWAYS_MISLEADING)
  })
})
