import { parseEnv } from 'node:util'
import { getErrorCode } from '../lib/errors.ts'
import { readTextFileLeniently } from '../lib/files.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { stripInvisible } from '../lib/text.ts'
import { type Warn, expandHome, warnOnce } from './home-path.ts'
import { parseCertificates } from './parse-keys.ts'
import { parseFilePath, parseDirectoryPath, describeReadError } from './parse.ts'
import { ConfigError, type ConfigProblem } from './problem.ts'
import { type Environment, VARIABLES, VARIABLE_NAMES, type Variable } from './variables.ts'

/**
 * The environment of this process, and below it the variables of the file `.env` in the working directory.
 *
 * @param warn - @default writes to standard error, each message once
 * @throws {ConfigError} when `.env` cannot be read, or has lines without effect
 */
export function readEnvironment(warn: Warn = warnOnce): Environment {
  const file = readEnvFile(warn)
  // Connections to Postgres take it from the process. Other PG* variables of the file may be for another database.
  if (file['PGPASSWORD'] !== undefined) process.env['PGPASSWORD'] ??= file['PGPASSWORD']
  return normalizeValues({ ...file, ...process.env }, warn)
}

function readEnvFile(warn: Warn): Environment {
  let text
  try {
    // What is not UTF-8 matters only in values of ours.
    text = readTextFileLeniently('.env')
  } catch (error) {
    if (getErrorCode(error) === 'ENOENT') return {}
    const expected = `a file that can be read (${describeReadError(error)})`
    throw new ConfigError([{ variable: '.env', place: '.env', expected }])
  }
  const { env, problems, warnings } = parseEnvFile(text, (name) => process.env[name] !== undefined)
  if (problems.length > 0) throw new ConfigError(problems)
  for (const warning of warnings) warn(warning)
  return env
}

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
const MALFORMED_ASSIGNMENT =
  /^[^\w#;/]*(?:(?:export|setx?|env|declare|typeset|e)\b[^\w#;/]*(?:x\s+)?)?(GP[\w-]*|PGPASSWORD)(?:[^\w=:＝]*[=:＝]|\s+\S)/i

/** Values that Node and docker compose read in the same way, quoted or not. */
const PORTABLE_VALUES = [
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
    const written = assigned ?? MALFORMED_ASSIGNMENT.exec(line)?.[1]
    const name = assigned ?? findIntendedVariable(written)
    if (name === undefined || isSet(name)) continue
    const value = env[name]
    const addProblem = (expected: string): void => void problems.push({ variable: name, place, expected })
    if (assigned === undefined) addProblem(`${name}=VALUE; ${written} is written there in a way that sets nothing`)
    else if (value === undefined)
      addProblem(`the quotes above it to be closed: they make ${name} a part of the value before`)
    else if (value.includes('\uFFFD')) addProblem(`${name} in UTF-8: save the file as UTF-8`)
    else if (!value.includes('\n') && !PORTABLE_VALUES.some((form) => form.test(raw.trim()))) {
      warnings.push(
        `${place}: docker compose reads ${name} differently, since $, #, \\ and quotes have other meanings there: ` +
          `put the value in single quotes`,
      )
    }
  }
  return { env, problems, warnings }
}

/** The variable that a line means which sets none. */
function findIntendedVariable(written: string | undefined): string | undefined {
  // In lower case it belongs to another program.
  if (written === undefined || written === 'PGPASSWORD') return written
  return findClosestName(written, VARIABLE_NAMES) ?? (written.startsWith('GP_') ? written : undefined)
}

const PATH_VARIABLES = new Set<string>(
  Object.values<Variable<unknown>>(VARIABLES)
    .filter(({ parse }) => parse === parseDirectoryPath || parse === parseFilePath || parse === parseCertificates)
    .map(({ name }) => name),
)

/**
 * `env` with GP_* variables as they are meant: without the quotes that `docker run --env-file` leaves around values, and
 * with the home directory in paths, also behind `@`.
 */
export function normalizeValues(env: Environment, warn: Warn): Environment {
  return Object.fromEntries(
    Object.entries(env).map(([name, text]) => {
      if (text === undefined || !name.startsWith('GP_')) return [name, text]
      const written = stripInvisible(text).trim()
      const plain = unquote(written)
      const at = plain.startsWith('@') ? '@' : ''
      if (at === '' && !PATH_VARIABLES.has(name)) return [name, plain]
      const path = expandHome(plain.slice(at.length), { written: written.slice(at.length), warn })
      return [name, `${at}${path}`]
    }),
  )
}

function unquote(text: string): string {
  const [, quote = '', inside = ''] = /^(["'])(.*)\1(?:\s+#.*)?$/s.exec(text) ?? []
  return quote === '' || inside.includes(quote) ? text : inside
}
