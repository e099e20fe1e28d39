import type { PageDifference } from '../protocol/proofs/file-prices.ts'
import { replaceBlockContents } from './data-blocks.ts'
import { type Token, type TokenizedPage, tokenizePage } from './page-tokens.ts'

const MAX_QUOTATIONS = 3
const MAX_QUOTATION_LENGTH = 200

/** These facts are compared last, because they only repeat others whose names explain a change better. */
const SUMMARY_FACTS: ReadonlySet<string> = new Set(['title', 'reference'])

/**
 * Compares a file with the page that its template renders from the file's verified data.
 *
 * @returns undefined if a browser displays both the same way
 */
export function comparePage(actualHtml: string, expectedHtml: string): PageDifference | undefined {
  if (actualHtml === expectedHtml) return undefined
  const placeholder = choosePlaceholder(actualHtml)
  const actual = tokenizePage(replaceBlockContents(actualHtml, placeholder))
  const expected = tokenizePage(replaceBlockContents(expectedHtml, placeholder))
  const firstDifference = findFirstDifference(actual.tokens, expected.tokens)
  if (firstDifference === undefined) return undefined
  const added = subtract(actual.tokens, expected.tokens)
  const removed = subtract(expected.tokens, actual.tokens)
  const changedFact = findChangedFact(actual, expected, { added: listTexts(added), removed: listTexts(removed) })
  if (changedFact !== undefined) return changedFact
  if (added.length > 0 || removed.length > 0) {
    return { kind: 'other-content', added: quote(added), removed: quote(removed) }
  }
  // The page has all the right tokens, but in a different order.
  return { kind: 'other-content', added: quote(actual.tokens.slice(firstDifference)), removed: [] }
}

/** The file must not contain the placeholder, or it could imitate a data block that a browser treats as something else. */
function choosePlaceholder(html: string): string {
  let placeholder = '{data}'
  while (html.includes(placeholder)) placeholder = `{data ${Math.random()}}`
  return placeholder
}

function findFirstDifference(actual: readonly Token[], expected: readonly Token[]): number | undefined {
  const index = actual.findIndex(({ type, value }, at) => type !== expected[at]?.type || value !== expected[at].value)
  if (index >= 0) return index
  return actual.length === expected.length ? undefined : actual.length
}

/** The text that only the file has, and the text that only the rendered page has. */
interface TextChanges {
  readonly added: readonly string[]
  readonly removed: readonly string[]
}

/** An empty string stands for a value that is not there. */
interface ChangedValue {
  readonly displayed: string
  readonly signed: string
}

function findChangedFact(
  actual: TokenizedPage,
  expected: TokenizedPage,
  changes: TextChanges,
): PageDifference | undefined {
  const names = [...new Set([...expected.facts.keys(), ...actual.facts.keys()])]
  for (const fact of names.toSorted((a, b) => Number(SUMMARY_FACTS.has(a)) - Number(SUMMARY_FACTS.has(b)))) {
    const displayed = actual.facts.get(fact) ?? []
    const signed = expected.facts.get(fact) ?? []
    const change =
      displayed.length < signed.length ? findMissingValue(signed, changes) : findChangedValue(displayed, signed)
    if (change === undefined) continue
    return { kind: 'changed-fact', fact: shorten(fact), displayed: shorten(change.displayed), signed: change.signed }
  }
  return undefined
}

function findChangedValue(displayed: readonly string[], signed: readonly string[]): ChangedValue | undefined {
  // A second copy of a correct value is merely extra content.
  const signedValues = new Set(signed)
  const index = displayed.findIndex((value, at) =>
    displayed.length > signed.length ? !signedValues.has(value) : value !== signed[at],
  )
  return index < 0 ? undefined : { displayed: displayed[index] ?? '', signed: signed[index] ?? '' }
}

/** HTML sanitizers remove the attribute that marks a fact, so a fact is only missing if its text is gone too. */
function findMissingValue(signed: readonly string[], { added, removed }: TextChanges): ChangedValue | undefined {
  const removedTexts = new Set(removed)
  const missing = signed.find((value) => removedTexts.has(value))
  if (missing === undefined) return undefined
  const wasReplaced = added.length === 1 && removed.length === 1
  return { displayed: wasReplaced ? (added[0] ?? '') : '', signed: missing }
}

/** Returns the tokens that remain after removing one occurrence for each token in `others`. */
function subtract(tokens: readonly Token[], others: readonly Token[]): readonly Token[] {
  const counts = new Map<string, number>()
  for (const { type, value } of others) counts.set(type + value, (counts.get(type + value) ?? 0) + 1)
  const remaining: Token[] = []
  for (const token of tokens) {
    const count = counts.get(token.type + token.value) ?? 0
    if (count === 0) remaining.push(token)
    else counts.set(token.type + token.value, count - 1)
  }
  return remaining
}

function listTexts(tokens: readonly Token[]): readonly string[] {
  return tokens.filter(({ type }) => type === 'text').map(({ value }) => value)
}

/** Prefers text, which a reader can find on the page, to markup. */
function quote(tokens: readonly Token[]): readonly string[] {
  const texts = listTexts(tokens)
  const quoted = texts.length > 0 ? texts : tokens.filter(({ type }) => type !== 'end-tag').map(({ value }) => value)
  return quoted.slice(0, MAX_QUOTATIONS).map(shorten)
}

function shorten(text: string): string {
  return text.length > MAX_QUOTATION_LENGTH ? `${text.slice(0, MAX_QUOTATION_LENGTH)}…` : text
}
