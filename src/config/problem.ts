import { REDACTED, redactUrls, redactUserInfo } from '../lib/secret-value.ts'
import { escapeInvisibleInJson } from '../lib/text.ts'

/** How much of a value is secret. */
export type Secrecy = 'whole' | 'url-password'

const KEY = /[0-9a-fA-F]{64,}/g

/** `text` without its secrets. */
export function redact(text: string, secrecy?: Secrecy): string {
  if (secrecy === 'whole') return text === '' ? '' : REDACTED
  // Keys and URLs end up in the wrong variable, where they are no less secret.
  return (secrecy === undefined ? redactUrls(text) : redactWholeUrl(text)).replace(KEY, REDACTED)
}

/**
 * A text that should be one URL, without its passwords. Up to the last `@` everything may belong to a password that was
 * not percent-encoded, and a text that is not a URL may be a password.
 */
function redactWholeUrl(text: string): string {
  const [scheme = ''] = /^[a-z][a-z0-9+.-]*:\/\//i.exec(text) ?? []
  const at = text.lastIndexOf('@')
  if (scheme === '' || (at === -1 && !URL.canParse(text))) return text === '' ? '' : `${scheme}${REDACTED}`
  const [user = '', colon = ''] = /^[^@/?#:]*(:?)/.exec(text.slice(scheme.length, at)) ?? []
  const withoutUser = at === -1 ? text : `${redactUserInfo(scheme, user.replace(':', ''), colon)}${text.slice(at + 1)}`
  return withoutUser.replace(/([?&](?:ssl)?(?:password|key|token|secret)=)[^&]*/gi, `$1${REDACTED}`)
}

/** One mistake in the configuration. */
export interface ConfigProblem {
  readonly variable: string
  /** The place of the mistake, when that is not the value of the variable. */
  readonly place?: string | undefined
  /** Undefined when the variable is unset. */
  readonly value?: string | undefined
  /** What it should be instead, to follow the word "expected". */
  readonly expected: string
  /** What was probably meant. */
  readonly suggestion?: string | undefined
  /** Of the value. Other texts, which may quote it, are redacted wherever they look secret. */
  readonly secrecy?: Secrecy | undefined
}

/** In one line. */
export function formatProblem({ variable, place, value, expected, suggestion }: ConfigProblem): string {
  const subject = place ?? (value === undefined ? `${variable} is unset` : `${variable}=${quote(value)}`)
  const hint = suggestion === undefined ? '' : `; did you mean ${suggestion}?`
  return toSingleLine(`${subject}: expected ${expected}${hint}`)
}

/** A list in a file can have thousands of problems. */
const MAX_PROBLEMS_PER_VARIABLE = 10

/** One line for each problem; of a variable with many, only the first ten and their number. */
export function formatProblems(problems: readonly ConfigProblem[]): readonly string[] {
  return [...Map.groupBy(problems, ({ variable }) => variable)].flatMap(([variable, own]) => {
    const total =
      own.length > MAX_PROBLEMS_PER_VARIABLE ? [`${toSingleLine(variable)} has ${own.length} problems in all`] : []
    return own.slice(0, MAX_PROBLEMS_PER_VARIABLE).map(formatProblem).concat(total)
  })
}

const MAX_VALUE_LENGTH = 120

function quote(value: string): string {
  return escapeInvisibleInJson(
    JSON.stringify(value.length > MAX_VALUE_LENGTH ? `${value.slice(0, MAX_VALUE_LENGTH)}…` : value),
  )
}

function toSingleLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ')
}

/** The configuration cannot be used. The message has a line for each problem. Neither has secrets. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly code = 'bad-configuration'
  readonly problems: readonly ConfigProblem[]

  constructor(problems: readonly ConfigProblem[]) {
    const redacted = problems.map(({ value, expected, suggestion, secrecy, ...problem }) => ({
      ...problem,
      value: value && redact(value, secrecy),
      expected: redact(expected),
      suggestion: suggestion && redact(suggestion),
    }))
    super(formatProblems(redacted).join('\n'))
    this.problems = redacted
  }
}
