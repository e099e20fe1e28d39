// Finds the lines of a `.env` file whose value is silently lost. The warnings never quote a line, because it may contain a secret.

import { parseEnv } from 'node:util'

/** Matches an assignment, including all lines of a quoted value, or else any other line that is neither blank nor a comment. */
const ENTRY = /^[ \t]*(?:(?:export +)?(?<name>[\w.-]+)[ \t]*=[ \t]*(?:"[^"]*"|'[^']*'|`[^`]*`)?|(?!\/\/)[^\s#;]).*/gm

interface Entry {
  readonly lineNumber: number
  /** Undefined if the line is not an assignment. */
  readonly name: string | undefined
  readonly value: string
}

/** @param isRelevant - whether this program takes a variable from the file */
export function describeIgnoredLines(text: string, isRelevant: (name: string) => boolean): readonly string[] {
  const entries = parseEntries(text)
  const warnings: string[] = []
  for (const [index, { lineNumber, name, value }] of entries.entries()) {
    if (name === undefined || !isRelevant(name)) continue

    const next = entries[index + 1]
    if (next !== undefined && next.name === undefined) {
      warnings.push(
        `line ${next.lineNumber} of .env has no effect: if it belongs to ${name}, put the whole value on line ${lineNumber}`,
      )
    }

    const last = entries.findLast((entry) => entry.name === name)
    if (last !== undefined && value !== '' && last.value !== value) {
      const newValue = last.value === '' ? 'an empty value' : 'another value'
      warnings.push(
        `line ${lineNumber} of .env has no effect, because line ${last.lineNumber} sets ${name} to ${newValue}: keep only the right line`,
      )
    }
  }
  return warnings
}

function parseEntries(text: string): readonly Entry[] {
  return Array.from(text.matchAll(ENTRY), (match) => {
    const name = match.groups?.['name']
    const value = name === undefined ? '' : (parseEnv(match[0])[name] ?? '')
    return { lineNumber: text.slice(0, match.index).split('\n').length, name, value }
  })
}
