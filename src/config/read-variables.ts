import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { UNISWAP, uniswapFaults } from '../protocol/uniswap-v3.ts'
import { nearest } from '../lib/nearest.ts'
import { EXCHANGE_NAMES, isExchange, signedSource } from '../exchanges/exchanges.ts'
import { SIMULATED_SOURCE, SIMULATED_SUFFIX, isSimulatedNetwork } from '../protocol/network.ts'
import { largestSize } from '../protocol/signer-set.ts'
import type { Files, Parsed } from './parse.ts'
import { ConfigError, type ConfigProblem, createProblem } from './problem.ts'
import {
  type Environment,
  VARIABLES,
  VARIABLE_NAMES,
  type Values,
  type Variable,
  type VariableKey,
} from './variables.ts'

/**
 * Reads the variables `keys`, and finds all problems: invalid values, values that contradict each other, and unknown
 * variables.
 *
 * @returns `values` without the variables that are invalid
 */
export function readVariables<Key extends VariableKey>(
  env: Environment,
  keys: readonly Key[],
  files?: Files,
): { readonly values: Partial<Pick<Values, Key>>; readonly problems: readonly ConfigProblem[] } {
  const values: Partial<Record<VariableKey, unknown>> = {}
  const problems: ConfigProblem[] = []
  for (const key of keys) {
    const variable: Variable<unknown> = VARIABLES[key]
    const text = env[variable.name]?.trim()
    const parsed = readVariable(variable, text, files)
    if ('value' in parsed) values[key] = parsed.value
    else problems.push(...problemsOf(parsed, { ...variable, text, files }))
  }
  const isSet = (key: VariableKey): boolean => (env[VARIABLES[key].name]?.trim() ?? '') !== ''
  for (const { key, ...fault } of findContradictions(values as Partial<Values>, isSet)) {
    if (!keys.some((each) => each === key)) continue
    const variable: Variable<unknown> = VARIABLES[key]
    const byDefault = typeof variable.default === 'string' ? variable.default : undefined
    const text = isSet(key) ? env[variable.name]?.trim() : byDefault
    problems.push(...problemsOf({ faults: [fault] }, { ...variable, text, files }))
  }
  return { values: values as Partial<Pick<Values, Key>>, problems: [...problems, ...unknownVariables(env)] }
}

/**
 * Parses an option of the command line like a variable.
 *
 * @throws {ConfigError}
 */
export function parseOption<T>(name: `--${string}`, text: string, variable: Variable<T>): T {
  const parsed = variable.parse(text.trim())
  if ('value' in parsed) return parsed.value
  throw new ConfigError(problemsOf(parsed, { ...variable, name, text }))
}

function readVariable<T>(variable: Variable<T>, text: string | undefined, files: Files | undefined): Parsed<T> {
  if (text !== undefined && text !== '') return variable.parse(text, files)
  if (text === '' && variable.empty !== undefined) return { value: variable.empty }
  return typeof variable.default === 'string' ? variable.parse(variable.default, files) : variable.default
}

function problemsOf(
  { faults }: Extract<Parsed<unknown>, { readonly faults: unknown }>,
  {
    name,
    secrecy,
    parse,
    text,
    files,
  }: Pick<Variable<unknown>, 'secrecy' | 'parse'> & {
    readonly name: string
    readonly text: string | undefined
    readonly files?: Files | undefined
  },
): readonly ConfigProblem[] {
  return faults.map(({ item, expected, suggestion }) => {
    const isValid = suggestion !== undefined && 'value' in parse(suggestion, files)
    const problem = { variable: name, value: item ?? text, expected, suggestion: isValid ? suggestion : undefined }
    return createProblem(problem, secrecy)
  })
}

/** What a node has saved of a network that it was invited to, or founded. */
export function networkFileIn(dataDir: string): string {
  return join(dataDir, 'network.json')
}

interface Contradiction {
  readonly key: VariableKey
  readonly expected: string
  readonly suggestion?: string | undefined
}

/** Finds valid values that contradict each other. Variables that were not read contradict nothing. */
function findContradictions(values: Partial<Values>, isSet: (key: VariableKey) => boolean): readonly Contradiction[] {
  const found: Contradiction[] = []
  const add = (key: VariableKey, expected: string, suggestion?: string): void => {
    found.push({ key, expected, suggestion })
  }
  const {
    bootstrap,
    network,
    source: sources,
    priceUrl,
    signers,
    minimumSigners = 0,
    maximumSigners = Infinity,
    dataDir,
  } = values
  if (minimumSigners > maximumSigners) {
    add('minimumSigners', `at most GP_MAXIMUMSIGNERCOUNT, which is ${maximumSigners}`)
  }
  if (signers !== undefined && minimumSigners > largestSize(signers)) {
    const size = largestSize(signers)
    add('minimumSigners', `at most the number of addresses that GP_SIGNERS allows at a time, which is ${size}`)
  }
  if (isSet('privateKey') && isSet('keyFile')) add('privateKey', 'either this or GP_KEYFILE, not both')
  for (const key of ['privateKey', 'keyFile'] as const) {
    if (isSet(key) && isSet('remoteSigner')) add(key, 'either this or GP_REMOTESIGNER, not both')
  }
  for (const key of ['remoteSignerAddress', 'remoteSignerCertFile'] as const) {
    if (isSet(key) && !isSet('remoteSigner')) add('remoteSigner', `the URL that ${VARIABLES[key].name} is about`)
  }
  if (isSet('keyFile') && !isSet('keyPasswordFile')) {
    add('keyPasswordFile', 'the file with the password of GP_KEYFILE')
  }
  if (isSet('keyPasswordFile') && !isSet('keyFile')) {
    add('keyFile', 'the keystore whose password is in GP_KEYPASSWORDFILE')
  }
  if (sources === undefined) return found
  const source = signedSource(sources)
  const isSimulated = network !== undefined && isSimulatedNetwork(network)
  // Then neither variable counts.
  const isMember = isSet('join') || (dataDir !== undefined && existsSync(networkFileIn(dataDir)))
  if (source === SIMULATED_SOURCE && network !== undefined && !isSimulated && !isMember) {
    const expected = `a name that ends in ${SIMULATED_SUFFIX}, since GP_SOURCE is ${SIMULATED_SOURCE}`
    add('network', expected, `${network}${SIMULATED_SUFFIX}`)
  }
  // A bootstrap node does not need to know the source.
  if (source !== SIMULATED_SOURCE && isSimulated && !isMember && (bootstrap !== true || isSet('source'))) {
    add('source', `${SIMULATED_SOURCE}, since GP_NETWORK ends in ${SIMULATED_SUFFIX}`)
  }
  const exchanges = EXCHANGE_NAMES.join(', ')
  if (sources.length > 1 && (priceUrl?.search ?? '') !== '') {
    add('priceUrl', 'a base URL without ?, to which the name and path of each exchange are added')
  }
  if (source === UNISWAP.source) {
    if (isMember || bootstrap === true || (isSet('priceUrl') && !isSet('rpc'))) return found
    if (!isSet('rpc')) add('rpc', `the URL of an Ethereum server, since GP_SOURCE is ${source}`)
    for (const { key, expected } of uniswapFaults(values)) add(key, expected)
  } else if (!sources.every(isExchange) && !isSet('priceUrl') && bootstrap !== true) {
    // The source of a network, as signed, has points between the names.
    const suggestion = source.includes('.')
      ? source.replaceAll('.', ',')
      : nearest(source, [...EXCHANGE_NAMES, UNISWAP.source])
    add(
      'source',
      `one or more of ${exchanges}, or ${UNISWAP.source}, or GP_PRICEURL to say where prices come from`,
      suggestion,
    )
  }
  return found
}

/** A problem for each variable that begins like ours and is none of them, or is one of them in lower case. */
function unknownVariables(env: Environment): readonly ConfigProblem[] {
  return Object.entries(env)
    .filter(([name, value = '']) => {
      if (VARIABLE_NAMES.includes(name)) return false
      return name.startsWith('GP_') ? !isServiceVariable(name, value) : VARIABLE_NAMES.includes(name.toUpperCase())
    })
    .map(([name]) => {
      const expected = 'the name of a known variable (.env.example has them all)'
      // Without the value, which may be secret.
      return createProblem({ variable: name, place: name, expected, suggestion: nearest(name, VARIABLE_NAMES) })
    })
    .toSorted((a, b) => (a.variable < b.variable ? -1 : 1))
}

const IP = /^(?:[\d.]+|[\da-f:]+)$/i
const NUMBER = /^\d+$/
/** Names that Kubernetes derives from those of services, and their values. */
const SERVICE_VARIABLES: readonly (readonly [name: RegExp, value: RegExp])[] = [
  [/^GP(?:_[A-Z\d_]+)?_SERVICE_HOST$/, IP],
  [/^GP(?:_[A-Z\d_]+)?_SERVICE_PORT(?:_[A-Z\d_]+)?$/, NUMBER],
  [/^GP(?:_[A-Z\d_]+)?_PORT(?:_\d+_(?:TCP|UDP|SCTP))?$/, /^(?:tcp|udp|sctp):\/\/[^/\s]+:\d+$/],
  [/^GP(?:_[A-Z\d_]+)?_PORT_\d+_(?:TCP|UDP|SCTP)_PROTO$/, /^(?:tcp|udp|sctp)$/],
  [/^GP(?:_[A-Z\d_]+)?_PORT_\d+_(?:TCP|UDP|SCTP)_PORT$/, NUMBER],
  [/^GP(?:_[A-Z\d_]+)?_PORT_\d+_(?:TCP|UDP|SCTP)_ADDR$/, IP],
]

/**
 * Whether Kubernetes sets a variable in every pod because of a service whose name begins with `gp`.
 *
 * @see https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
 */
function isServiceVariable(name: string, value: string): boolean {
  return SERVICE_VARIABLES.some(([names, values]) => names.test(name) && values.test(value))
}
