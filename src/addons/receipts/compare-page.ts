/**
 * Detects a proof file that displays something other than what was signed. Templates mark each important value, such as the
 * price or its time, with the attribute `data-fact`. A changed fact makes a file invalid. Any other difference only makes it
 * "not proven".
 */
import type { PageDifference } from '../../protocol/proofs/file-prices.ts'
import { replaceBlockContents } from './data-blocks.ts'
import { type Token, type TokenizedPage, tokenizePage } from './page-tokens.ts'

const MAX_QUOTATIONS = 3
const MAX_QUOTATION_LENGTH = 200

/** These facts only repeat other facts. They are compared last, so that a message refers to the more specific fact. */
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
  if (firstDifference === undefined) {
    return actual.ambiguousMarkup === undefined
      ? undefined
      : { kind: 'ambiguous-markup', markup: actual.ambiguousMarkup }
  }

  const added = subtractTokens(actual.tokens, expected.tokens)
  const removed = subtractTokens(expected.tokens, actual.tokens)
  const changedFact = findChangedFact(actual, expected, { added: listTexts(added), removed: listTexts(removed) })
  if (changedFact !== undefined) return changedFact
  if (added.length > 0 || removed.length > 0) {
    return { kind: 'other-content', added: quoteTokens(added), removed: quoteTokens(removed) }
  }

  // The page has all the right tokens, but in a different order.
  return { kind: 'other-content', added: quoteTokens(actual.tokens.slice(firstDifference)), removed: [] }
}

/**
 * Chooses the text that replaces the JSON of each data block. It must not occur in the file. Otherwise, the file could imitate a
 * data block with markup that a browser treats as something else.
 */
function choosePlaceholder(html: string): string {
  let placeholder = '{data}'
  while (html.includes(placeholder)) placeholder = `{data ${Math.random()}}`
  return placeholder
}

/** Returns the index of the first token that differs, or undefined if the lists are equal. */
function findFirstDifference(actual: readonly Token[], expected: readonly Token[]): number | undefined {
  for (const [index, token] of actual.entries()) {
    const expectedToken = expected[index]
    if (token.type !== expectedToken?.type || token.value !== expectedToken.value) return index
  }
  return actual.length === expected.length ? undefined : actual.length
}

interface TextChanges {
  /** The text that only the file has. */
  readonly added: readonly string[]
  /** The text that only the rendered page has. */
  readonly removed: readonly string[]
}

/** A value that differs between the page and the signed data. An empty string means that one side doesn't have the value. */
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
  const detailNames = names.filter((name) => !SUMMARY_FACTS.has(name))
  const summaryNames = names.filter((name) => SUMMARY_FACTS.has(name))

  for (const name of [...detailNames, ...summaryNames]) {
    const change = compareFactValues(actual.facts.get(name) ?? [], expected.facts.get(name) ?? [], changes)
    if (change === undefined) continue
    return { kind: 'changed-fact', fact: shorten(name), displayed: shorten(change.displayed), signed: change.signed }
  }
  return undefined
}

/** Compares all values of one fact. A fact has several values if it is a column of a table, for example. */
function compareFactValues(
  displayed: readonly string[],
  signed: readonly string[],
  changes: TextChanges,
): ChangedValue | undefined {
  if (displayed.length < signed.length) return findMissingValue(signed, changes)

  const index = findWrongValueIndex(displayed, signed)
  if (index === -1) return undefined
  return { displayed: displayed[index] ?? '', signed: signed[index] ?? '' }
}

function findWrongValueIndex(displayed: readonly string[], signed: readonly string[]): number {
  if (displayed.length === signed.length) return displayed.findIndex((value, index) => value !== signed[index])

  // The page has additional values. A value that only repeats a signed one is extra content, and not a changed fact.
  const signedValues = new Set(signed)
  return displayed.findIndex((value) => !signedValues.has(value))
}

/**
 * Finds a signed value that the page no longer displays. A missing `data-fact` attribute is not enough to conclude that, because
 * HTML sanitizers strip the attribute and keep the text. So a value is only reported if its text was removed too.
 */
function findMissingValue(signed: readonly string[], { added, removed }: TextChanges): ChangedValue | undefined {
  const removedTexts = new Set(removed)
  const missing = signed.find((value) => removedTexts.has(value))
  if (missing === undefined) return undefined

  const wasReplaced = added.length === 1 && removed.length === 1
  const replacement = wasReplaced ? added[0] : undefined
  return { displayed: replacement ?? '', signed: missing }
}

/** Returns the tokens that remain after removing one occurrence for each token in `others`. */
function subtractTokens(tokens: readonly Token[], others: readonly Token[]): readonly Token[] {
  const counts = new Map<string, number>()
  for (const { type, value } of others) {
    const key = type + value
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }

  const remaining: Token[] = []
  for (const token of tokens) {
    const key = token.type + token.value
    const count = counts.get(key) ?? 0
    if (count === 0) remaining.push(token)
    else counts.set(key, count - 1)
  }
  return remaining
}

function listTexts(tokens: readonly Token[]): readonly string[] {
  return tokens.filter(({ type }) => type === 'text').map(({ value }) => value)
}

/** Picks a few tokens to quote in a message. It prefers text to markup, because the user can find text on the page. */
function quoteTokens(tokens: readonly Token[]): readonly string[] {
  let quotations = listTexts(tokens)
  if (quotations.length === 0) quotations = tokens.filter(({ type }) => type !== 'end-tag').map(({ value }) => value)
  return quotations.slice(0, MAX_QUOTATIONS).map(shorten)
}

function shorten(text: string): string {
  return text.length > MAX_QUOTATION_LENGTH ? `${text.slice(0, MAX_QUOTATION_LENGTH)}…` : text
}
