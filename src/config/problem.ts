import { REDACTED, redactUrls, redactUser } from '../lib/secret-value.ts'
import { visibleJson } from '../lib/text.ts'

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
  const withoutUser = at === -1 ? text : `${redactUser(scheme, user.replace(':', ''), colon)}${text.slice(at + 1)}`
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
  return oneLine(`${subject}: expected ${expected}${hint}`)
}

/** A list in a file can have thousands of problems. */
const SHOWN_OF_ONE = 10

/** One line for each problem; of a variable with many, only the first ten and their number. */
export function formatProblems(problems: readonly ConfigProblem[]): readonly string[] {
  return [...Map.groupBy(problems, ({ variable }) => variable)].flatMap(([variable, own]) => {
    const total = own.length > SHOWN_OF_ONE ? [`${oneLine(variable)} has ${own.length} problems in all`] : []
    return own.slice(0, SHOWN_OF_ONE).map(formatProblem).concat(total)
  })
}

const SHOWN_CHARACTERS = 120

function quote(value: string): string {
  return visibleJson(JSON.stringify(value.length > SHOWN_CHARACTERS ? `${value.slice(0, SHOWN_CHARACTERS)}…` : value))
}

function oneLine(text: string): string {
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
