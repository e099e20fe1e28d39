import { codeOf } from '../lib/error-code.ts'
import { readPartialText } from '../lib/files.ts'
import { withoutInvisible } from '../lib/text.ts'
import { parseEnvFile } from './env-file.ts'
import { expandHome } from './home-path.ts'
import { parseCertificates } from './parse-keys.ts'
import { parseFile, parsePath, readErrorReason } from './parse.ts'
import { ConfigError } from './problem.ts'
import { type Environment, VARIABLES, type Variable } from './variables.ts'

/** Takes a warning about a value that can be used. */
type Warn = (message: string) => void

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
  return cleanValues({ ...file, ...process.env }, warn)
}

function readEnvFile(warn: Warn): Environment {
  let text
  try {
    // What is not UTF-8 matters only in values of ours.
    text = readPartialText('.env')
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return {}
    const expected = `a file that can be read (${readErrorReason(error)})`
    throw new ConfigError([{ variable: '.env', place: '.env', expected }])
  }
  const { env, problems, warnings } = parseEnvFile(text, (name) => process.env[name] !== undefined)
  if (problems.length > 0) throw new ConfigError(problems)
  for (const warning of warnings) warn(warning)
  return env
}

const PATHS = new Set<string>(
  Object.values<Variable<unknown>>(VARIABLES)
    .filter(({ parse }) => parse === parsePath || parse === parseFile || parse === parseCertificates)
    .map(({ name }) => name),
)

/**
 * `env` with GP_* variables as they are meant: without the quotes that `docker run --env-file` leaves around values, and
 * with the home directory in paths, also behind `@`.
 */
export function cleanValues(env: Environment, warn: Warn): Environment {
  return Object.fromEntries(
    Object.entries(env).map(([name, text]) => {
      if (text === undefined || !name.startsWith('GP_')) return [name, text]
      const written = withoutInvisible(text).trim()
      const plain = unquote(written)
      const at = plain.startsWith('@') ? '@' : ''
      if (at === '' && !PATHS.has(name)) return [name, plain]
      const path = expandHome(plain.slice(at.length), { written: written.slice(at.length), warn })
      return [name, `${at}${path}`]
    }),
  )
}

function unquote(text: string): string {
  const [, quote = '', inside = ''] = /^(["'])(.*)\1(?:\s+#.*)?$/s.exec(text) ?? []
  return quote === '' || inside.includes(quote) ? text : inside
}

const written = new Set<string>()

/** Commands read the environment more than once. */
function warnOnce(message: string): void {
  if (written.has(message)) return
  written.add(message)
  process.stderr.write(`gossip-price: ${message}\n`)
}
