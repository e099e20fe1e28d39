import { type ConfigProblem, formatProblem } from '../../src/config/problem.ts'
import { formatConfig } from '../../src/cli/commands/maintain/config.ts'
import { type Environment, VARIABLE_NAMES } from '../../src/config/variables.ts'
import { REDACTED } from '../../src/lib/secrets/secret-value.ts'
import { createFileReader, loadConfig } from '../../test/helpers/cli/config-files.ts'
import { ADDRESS, PEER_ID } from './addresses.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

/** Separates the NAME=VALUE entries in an input, because no real variable can contain this character. */
const NUL = '\u0000'
const PASSWORD = 'Tr0ub4dor-and-3'
const KEY = '2cdfb3c20a8491bc756c54956d5071e21f2ee1a8b4a3fe7660f7f9949b367188'
const SIGNER = '0x1d443Bd1e3cd585b0908270c5e6397eE811Ef489'

/** Sample environments. A name that starts with @ defines the contents of a file instead of a variable. */
const SEEDS: readonly Readonly<Record<string, string>>[] = [
  {},
  { GP_BOOTSTRAP: 'true', GP_CONNECTIONADDR: '/ip4/0.0.0.0/tcp/8000,/ip6/::/tcp/0', GP_ALLOWPEERS: PEER_ID },
  { GP_DATABASEURL: `postgres://node:${PASSWORD}@db.example:5432/prices?sslmode=require`, GP_QUIETPERIOD: '0.5' },
  { GP_BOOTSTRAPADDR: ADDRESS, GP_NETWORK: 'test', GP_FETCHPRICEINTERVAL: '600', GP_PAIRS: 'ETH-USD, BTC-EUR' },
  { GP_PRIVATEKEY: `0x${KEY}`, GP_SIGNERS: SIGNER, GP_MINIMUMSIGNERCOUNT: '1', GP_MAXIMUMSIGNERCOUNT: '3' },
  { GP_SIGNERS: '@signers', '@signers': `# ours\n${SIGNER}@1-9, ${SIGNER}@10-\n`, GP_MINIMUMSIGNERCOUNT: '1' },
  { GP_KEYFILE: 'key.json', GP_KEYPASSWORDFILE: 'password', '@key.json': '{}', '@password': PASSWORD },
  { GP_NETWORKKEY: '@swarm.key', '@swarm.key': `/key/swarm/psk/1.0.0/\n/base16/\n${KEY}\n`, GP_HTTPADDR: '' },
  { GP_NETWORKKEY: KEY, GP_HTTPADDR: '[::1]:8080', GP_HISTORY: 'all', GP_SYNCINTERVAL: '20', GP_LOGLEVEL: 'debug' },
  {
    GP_SOURCE: 'simulated',
    GP_NETWORK: 'a-simulated',
    GP_PRICEURL: `http://u:${PASSWORD}@h/?key=v`,
    GP_LOGFORMAT: 'json',
  },
  { GP_PRIVKEY: KEY, GP_MINIMUMSIGNERS: '3', GP_MAXDEVIATION: '101', GP_PAIRS: 'eth/usd,', GP_DATADIR: '/data' },
]

/** Complete configurations. The main rule is that no secret ever appears in the output or in an error message. */
export const config: Target = {
  name: 'config',
  description: 'sets of GP_* variables, and the files that they refer to',
  format: 'text',
  maxBytes: 2_000,
  words: [
    ...VARIABLE_NAMES.map((name) => `${NUL}${name}=`),
    NUL,
    '=',
    ',',
    '@',
    '/p2p/',
    PEER_ID,
    ADDRESS,
    SIGNER,
    KEY,
    PASSWORD,
    'ETH-USD',
    '@signers',
    '@1-',
    '65536',
    '/ip4/127.0.0.1/tcp/1',
    'postgres://',
    'http://',
    'simulated',
    '-simulated',
    'true',
    '101',
    '604801',
    '0.001',
  ],
  seeds: () => SEEDS.map(encodeEnvironment),
  createDecoder: () => (input) => {
    const { env, files } = decodeEnvironment(input)
    const loaded = loadConfig(env, createFileReader(files))
    const printed = formatConfig(env).join('\n')
    const secretKeys = findSecretKeys([...Object.values(env), ...Object.values(files)], Object.keys(env))
    for (const key of secretKeys) assertRule(!printed.includes(key), 'no key is printed')
    if ('config' in loaded) return 'valid'

    assertRule(loaded.problems.length > 0, 'an invalid configuration has at least one problem')
    for (const problem of loaded.problems) checkProblem(problem, env, secretKeys)
    return loaded.problems.length === 1 ? 'one problem' : 'several problems'
  },
}

function checkProblem(problem: ConfigProblem, env: Environment, secretKeys: readonly string[]): void {
  const { variable, value } = problem
  const isMisspelledVariable = /^GP_/i.test(variable) && Object.hasOwn(env, variable)
  assertRule(VARIABLE_NAMES.includes(variable) || isMisspelledVariable, 'every problem identifies its variable')

  if (variable === 'GP_PRIVATEKEY' || variable === 'GP_NETWORKKEY') {
    // The name of a file that can't be read is shown.
    const isSafe = value === undefined || value === '' || value === REDACTED || value.startsWith('@')
    assertRule(isSafe, 'secret values are redacted')
  }
  const isUrl = variable === 'GP_DATABASEURL' || variable === 'GP_PRICEURL'
  if (isUrl && hasPassword(env[variable])) {
    const showsPassword = value !== undefined && value.includes(PASSWORD)
    assertRule(!showsPassword, 'the password in a URL is redacted')
  }

  const message = formatProblem(problem)
  const hasLineBreakOrControlCharacter = /[\p{Cc}\p{Zl}\p{Zp}]/u.test(message)
  assertRule(!hasLineBreakOrControlCharacter, 'every problem is one line')
  for (const key of secretKeys) assertRule(!message.includes(key), 'no problem contains a key')
}

/** Finds strings that look like secret keys. A string that also occurs in a variable's name is skipped, because names are printed. */
function findSecretKeys(values: readonly (string | undefined)[], names: readonly string[]): readonly string[] {
  const candidates = values.flatMap((value) => value?.match(/[0-9a-fA-F]{64,}/g) ?? [])
  return candidates.filter((key) => !names.some((name) => name.includes(key)))
}

const URL_WITH_PASSWORD = /^\s*(?<schemeAndUser>[a-z][a-z0-9+.-]*:\/\/[^@/?#:]*):(?<password>[^]*)@(?<rest>[^@]*)$/i

/** Whether a URL contains the sample password in its usual position, between the user name and the last @, and nowhere else. */
function hasPassword(url: string = ''): boolean {
  const { schemeAndUser = '', password = '', rest = '' } = URL_WITH_PASSWORD.exec(url)?.groups ?? {}
  return password.includes(PASSWORD) && !schemeAndUser.includes(PASSWORD) && !rest.includes(PASSWORD)
}

function encodeEnvironment(environment: Readonly<Record<string, string>>): Uint8Array {
  const entries = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
  return encodeUtf8(entries.join(NUL))
}

function decodeEnvironment(input: Uint8Array): { readonly env: Environment; readonly files: Environment } {
  const variables = new Map<string, string>()
  const files = new Map<string, string>()
  for (const entry of decodeUtf8(input).split(NUL)) {
    const [name = '', ...valueParts] = entry.split('=')
    const value = valueParts.join('=')
    if (name.startsWith('@')) files.set(name.slice(1), value)
    else variables.set(name, value)
  }
  return { env: Object.fromEntries(variables), files: Object.fromEntries(files) }
}
