import { type CodeWithSeverity, type ProblemCode, listCodes } from '../../../lib/problem-definitions.ts'

/** One occurrence of a problem. */
export interface Finding {
  /** What is wrong, with the values involved, and what to do. */
  readonly reason: string
  /** Changes whenever the problem does. Set it if `reason` can be reworded while the problem stays the same. */
  readonly about?: string | number
  readonly pairs?: readonly string[]
  readonly signers?: readonly string[]
  /** How many more signers may fail before prices stop. */
  readonly spareSigners?: number
}

export interface Problem extends Finding {
  readonly code: ProblemCode
}

/** Returns what is wrong right now, if anything. A string is a finding's `reason`. It is called often, so it must not query anything. */
type ProblemCheck = () => string | Finding | readonly (string | Finding)[] | undefined

/** One check for each code, except for those of readiness, which depend on each other and are found together. */
export type ProblemChecks = Readonly<Record<CodeWithSeverity<'unhealthy' | 'warning'>, ProblemCheck>>

const CHECKED_CODES = listCodes('unhealthy', 'warning')

/** Returns the current problems, in the order of their definitions. */
export function runChecks(checks: ProblemChecks): readonly Problem[] {
  const problems: Problem[] = []
  for (const code of CHECKED_CODES) {
    for (const finding of [checks[code]() ?? []].flat()) {
      problems.push(typeof finding === 'string' ? { code, reason: finding } : { code, ...finding })
    }
  }
  return problems
}

/** Returns a key that changes when a problem does, but not when only a time or a measurement in its message changes. */
export function getProblemKey({ code, about, reason }: Problem): string {
  return `${code} ${about ?? reason.replaceAll(/\d+/g, '')}`
}
