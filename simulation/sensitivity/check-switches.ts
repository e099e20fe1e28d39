// Makes the checks in removable-checks.ts switchable. Their source is changed in memory while it is loaded, never on disk.

import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { REMOVABLE_CHECKS, type RemovableCheck } from './removable-checks.ts'

const SOURCE_URL = new URL('../../src/', import.meta.url)
const LIAR_URL = new URL('../liar/', import.meta.url)
/** The global function through which an instrumented module passes the value of each check. */
const HOOK_NAME = 'evaluateRemovableCheck'

export interface CheckSwitches {
  /** The checks that currently let everything pass. */
  removed: readonly RemovableCheck[]
  /** The checks that have stopped something, or would have if they weren't removed. The caller may clear this. */
  readonly triggered: Set<RemovableCheck>
}

/**
 * Returns the instrumented source of each file with removable checks, by its URL.
 *
 * @throws if the text of a check doesn't occur exactly once in its file
 */
export function instrumentSources(checks: readonly RemovableCheck[]): ReadonlyMap<string, string> {
  const sources = new Map<string, string>()
  for (const [index, { file, name, text }] of checks.entries()) {
    const url = new URL(file, SOURCE_URL)
    const source = sources.get(url.href) ?? readFileSync(url, 'utf8')
    const parts = source.split(text.replaceAll(/[«»]/g, ''))
    if (parts.length !== 2) {
      const problem = `expected "${text}" once in src/${file}, but found it ${parts.length - 1} times`
      throw new Error(
        `cannot remove the check "${name}": ${problem}. Update simulation/sensitivity/removable-checks.ts`,
      )
    }

    const markedText = text.includes('«') ? text : `«${text}»`
    sources.set(url.href, parts.join(markedText.replace('«', `${HOOK_NAME}(${index}, `).replace('»', ')')))
  }
  return sources
}

/** Call this before any module from src/ is imported. */
export function installCheckSwitches(checks: readonly RemovableCheck[] = REMOVABLE_CHECKS): CheckSwitches {
  const sources = instrumentSources(checks)
  registerHooks({
    // The liar uses the same parsers as the nodes. It gets unchanged copies, so that a removal can't change or crash it.
    resolve(specifier, context, nextResolve) {
      const resolved = nextResolve(specifier, context)
      const isForLiar = context.parentURL?.startsWith(LIAR_URL.href) === true && sources.has(resolved.url)
      return isForLiar ? { ...resolved, url: `${resolved.url}?unchanged` } : resolved
    },
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const source = sources.get(url)
      return source === undefined ? loaded : { ...loaded, source }
    },
  })

  const switches: CheckSwitches = { removed: [], triggered: new Set() }
  const evaluate = (index: number, value: unknown): unknown => {
    const check = checks[index] as RemovableCheck
    if (value !== check.passingValue) switches.triggered.add(check)
    return switches.removed.includes(check) ? check.passingValue : value
  }
  Object.assign(globalThis, { [HOOK_NAME]: evaluate })
  return switches
}
