import { parseEnv } from 'node:util'
import { nearest } from '../lib/nearest.ts'
import type { ConfigProblem } from './problem.ts'
import { type Environment, VARIABLE_NAMES } from './variables.ts'

/** The variables of a `.env` file, and what is wrong with its lines. Problems and warnings hold no secrets. */
export interface EnvFile {
  readonly env: Environment
  readonly problems: readonly ConfigProblem[]
  /** About lines that docker compose reads differently. */
  readonly warnings: readonly string[]
}

/** A line that sets a variable of this program, or the password for GP_DATABASEURL. */
const ASSIGNMENT = /^[ \t]*(?:export +)?(GP_\w*|PGPASSWORD)[ \t]*=(.*)$/
/** A line that would do so in another shell or program, or with another spelling. */
const ALMOST =
  /^[^\w#;/]*(?:(?:export|setx?|env|declare|typeset|e)\b[^\w#;/]*(?:x\s+)?)?(GP[\w-]*|PGPASSWORD)(?:[^\w=:＝]*[=:＝]|\s+\S)/i

/** Values that Node and docker compose read in the same way, quoted or not. */
const PORTABLE = [
  /^(?:[^\s'"`#$][^#$]*(?: #.*)?)?$/,
  /^'(?:[^'\\]|\\[^'])*'\s*(?:#.*)?$/,
  /^"(?:[^"\\$]|\\n)*"\s*(?:#.*)?$/,
  // The home directory in a path: where compose has not replaced it, we do.
  /^"?\$(?:HOME|\{HOME\})(?:\/[^$#\\]*)?$/,
]

/**
 * Parses a `.env` file as Node does, and checks its lines: none may be ignored silently, since a network without its list
 * of signers is open to all.
 *
 * @param isSet - whether the environment sets a variable, which overrides the file
 */
export function parseEnvFile(text: string, isSet: (name: string) => boolean): EnvFile {
  // Where only spaces follow the equals sign, Node takes the next line for the value.
  const fixed = text.replace(/=[ \t]+$/gm, '=')
  const env: Environment = parseEnv(fixed)
  const problems: ConfigProblem[] = []
  const warnings: string[] = []
  for (const [index, line] of fixed.split('\n').entries()) {
    const place = `line ${index + 1} of .env`
    const [, assigned, raw = ''] = ASSIGNMENT.exec(line) ?? []
    const written = assigned ?? ALMOST.exec(line)?.[1]
    const name = assigned ?? nameOf(written)
    if (name === undefined || isSet(name)) continue
    const value = env[name]
    const addProblem = (expected: string): void => void problems.push({ variable: name, place, expected })
    if (assigned === undefined) addProblem(`${name}=VALUE; ${written} is written there in a way that sets nothing`)
    else if (value === undefined)
      addProblem(`the quotes above it to be closed: they make ${name} a part of the value before`)
    else if (value.includes('\uFFFD')) addProblem(`${name} in UTF-8: save the file as UTF-8`)
    else if (!value.includes('\n') && !PORTABLE.some((form) => form.test(raw.trim()))) {
      warnings.push(
        `${place}: docker compose reads ${name} differently, since $, #, \\ and quotes have other meanings there: ` +
          `put the value in single quotes`,
      )
    }
  }
  return { env, problems, warnings }
}

/** The variable that a line means which sets none. */
function nameOf(written: string | undefined): string | undefined {
  // In lower case it belongs to another program.
  if (written === undefined || written === 'PGPASSWORD') return written
  return nearest(written, VARIABLE_NAMES) ?? (written.startsWith('GP_') ? written : undefined)
}
