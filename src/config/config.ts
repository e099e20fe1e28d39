import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { EXCHANGE_NAMES, isExchange, toSignedSource } from '../sources/exchanges.ts'
import type { RemoteSignerSource } from '../keys/remote-signer.ts'
import type { SigningKeySource } from '../keys/signing-key.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { type NetworkConstants, SIMULATED_SOURCE, SIMULATED_SUFFIX, isSimulatedNetwork } from '../protocol/network.ts'
import { getMaxSignerCount } from '../protocol/signer-set.ts'
import { UNISWAP, findUniswapProblems } from '../protocol/uniswap-v3.ts'
import type { FileReader, ParseProblem, ParseResult } from './parse.ts'
import { ConfigError, type ConfigProblem } from './problem.ts'
import {
  type Environment,
  VARIABLES,
  VARIABLE_NAMES,
  type VariableValues,
  type Variable,
  type VariableKey,
} from './variables.ts'

/** The variables that say where the signing key is. */
export const KEY_VARIABLES = [
  'privateKey',
  'keyFile',
  'keyPasswordFile',
  'remoteSigner',
  'remoteSignerAddress',
  'remoteSignerCertFile',
  'dataDir',
] as const satisfies VariableKey[]

/** Where the key is that a node signs with. */
export type KeySource = SigningKeySource | RemoteSignerSource

/** The checked configuration of a node: the values of {@link VARIABLES}. Times are in milliseconds. */
export interface Config extends Omit<
  VariableValues,
  keyof NetworkConstants | Exclude<(typeof KEY_VARIABLES)[number], 'dataDir'>
> {
  readonly constants: NetworkConstants
  readonly keySource: KeySource
  /** The names in GP_SOURCE; the constants have them as they are signed. */
  readonly sources: readonly string[]
}

/**
 * Reads the whole configuration.
 *
 * @param files - those that variables name; @default the files of this machine
 * @throws {ConfigError} with all of its problems
 */
export function requireConfig(env: Environment, files?: FileReader): Config {
  const values = requireVariables(env, Object.keys(VARIABLES) as VariableKey[], files)
  const { network, pairs, intervalMs, quietPeriodMs, minimumSigners, maximumSigners, maxDeviation, ...others } = values
  const { signers, source: sources, dataDir, ...rest } = others
  const signing = { minimumSigners, maximumSigners, maxDeviation, signers }
  // A bootstrap node of a simulated network may leave it out.
  const source = isSimulatedNetwork(network) ? SIMULATED_SOURCE : toSignedSource(sources)
  const constants = { network, pairs, source, intervalMs, quietPeriodMs, ...signing }
  // Only `keySource` says where the key is.
  for (const key of KEY_VARIABLES) Reflect.deleteProperty(rest, key)
  return { ...rest, dataDir, sources, constants, keySource: getKeySource(values) }
}

/** @param values - without contradictions */
export function getKeySource(values: Pick<VariableValues, (typeof KEY_VARIABLES)[number]>): KeySource {
  const { privateKey, keyFile, keyPasswordFile, remoteSigner, dataDir } = values
  if (remoteSigner !== undefined) {
    const { remoteSignerAddress: address, remoteSignerCertFile: certificateFile } = values
    return { kind: 'remote-signer', url: remoteSigner, address, certificateFile }
  }
  if (privateKey !== undefined) return { kind: 'private-key', privateKey }
  if (keyFile !== undefined && keyPasswordFile !== undefined) {
    return { kind: 'key-file', file: keyFile, passwordFile: keyPasswordFile }
  }
  return { kind: 'data-dir', directory: dataDir }
}

/**
 * Reads only the variables `keys`: invalid values of others are ignored.
 *
 * @throws {ConfigError} with all problems: invalid values, values that contradict each other, and unknown variables
 */
export function requireVariables<Key extends VariableKey>(
  env: Environment,
  keys: readonly Key[],
  files?: FileReader,
): Pick<VariableValues, Key> {
  const values: Partial<Record<VariableKey, unknown>> = {}
  const problems: ConfigProblem[] = []
  const textOf = (key: VariableKey): string | undefined => env[VARIABLES[key].name]?.trim()
  for (const key of keys) {
    const parsed = readVariable<unknown>(VARIABLES[key], textOf(key), files)
    if ('value' in parsed) values[key] = parsed.value
    else problems.push(...parsed.faults.map((fault) => toConfigProblem(VARIABLES[key], textOf(key), fault, files)))
  }
  for (const { key, ...fault } of findContradictions(values as Partial<VariableValues>, (each) =>
    Boolean(textOf(each)),
  )) {
    const { default: byDefault } = VARIABLES[key]
    const text = textOf(key) || (typeof byDefault === 'string' ? byDefault : undefined)
    if (keys.includes(key as Key)) problems.push(toConfigProblem(VARIABLES[key], text, fault, files))
  }
  problems.push(...findUnknownVariables(env))
  if (problems.length > 0) throw new ConfigError(problems)
  return values as Pick<VariableValues, Key>
}

/**
 * Parses an option of the command line like a variable.
 *
 * @throws {ConfigError}
 */
export function parseOption<T>(name: `--${string}`, text: string, variable: Variable<T>): T {
  const parsed = variable.parse(text.trim())
  if ('value' in parsed) return parsed.value
  throw new ConfigError(parsed.faults.map((fault) => toConfigProblem({ ...variable, name }, text, fault)))
}

function readVariable<T>(
  variable: Variable<T>,
  text: string | undefined,
  files: FileReader | undefined,
): ParseResult<T> {
  if (text !== undefined && text !== '') return variable.parse(text, files)
  if (text === '' && variable.empty !== undefined) return { value: variable.empty }
  return typeof variable.default === 'string' ? variable.parse(variable.default, files) : variable.default
}

/** Suggests only what is valid. */
function toConfigProblem(
  { name, secrecy, parse }: Pick<Variable<unknown>, 'secrecy' | 'parse'> & { readonly name: string },
  text: string | undefined,
  { item, expected, suggestion }: ParseProblem,
  files?: FileReader,
): ConfigProblem {
  const isValid = suggestion !== undefined && 'value' in parse(suggestion, files)
  return { variable: name, value: item ?? text, expected, suggestion: isValid ? suggestion : undefined, secrecy }
}

/** What a node has saved of a network that it was invited to, or founded. */
export function getNetworkFilePath(dataDir: string): string {
  return join(dataDir, 'network.json')
}

type Contradiction = ParseProblem & { readonly key: VariableKey }

/** Finds valid values that contradict each other. Variables that were not read contradict nothing. */
function findContradictions(
  values: Partial<VariableValues>,
  isSet: (key: VariableKey) => boolean,
): readonly Contradiction[] {
  const found: Contradiction[] = []
  const add = (key: VariableKey, expected: string, suggestion?: string) => found.push({ key, expected, suggestion })
  const { bootstrap, network, source: sources, priceUrl, dataDir } = values
  const { signers, minimumSigners = 0, maximumSigners = Infinity } = values
  if (minimumSigners > maximumSigners) {
    add('minimumSigners', `at most GP_MAXIMUMSIGNERCOUNT, which is ${maximumSigners}`)
  }
  if (signers !== undefined && minimumSigners > getMaxSignerCount(signers)) {
    const size = getMaxSignerCount(signers)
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
  const source = toSignedSource(sources)
  const isSimulated = network !== undefined && isSimulatedNetwork(network)
  // Then neither variable counts.
  const isMember = isSet('join') || (dataDir !== undefined && existsSync(getNetworkFilePath(dataDir)))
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
    for (const { key, expected } of findUniswapProblems(values)) add(key, expected)
  } else if (!sources.every(isExchange) && !isSet('priceUrl') && bootstrap !== true) {
    // The source of a network, as signed, has points between the names.
    const suggestion = source.includes('.')
      ? source.replaceAll('.', ',')
      : findClosestName(source, [...EXCHANGE_NAMES, UNISWAP.source])
    add(
      'source',
      `one or more of ${exchanges}, or ${UNISWAP.source}, or GP_PRICEURL to say where prices come from`,
      suggestion,
    )
  }
  return found
}

/** A problem for each variable that begins like ours and is none of them, or is one of them in lower case. */
function findUnknownVariables(env: Environment): readonly ConfigProblem[] {
  return Object.entries(env)
    .filter(([name, value = '']) => {
      if (VARIABLE_NAMES.includes(name)) return false
      return name.startsWith('GP_') ? !isServiceVariable(name, value) : VARIABLE_NAMES.includes(name.toUpperCase())
    })
    .map(([name]) => {
      const expected = 'the name of a known variable (.env.example has them all)'
      // Without the value, which may be secret.
      return { variable: name, place: name, expected, suggestion: findClosestName(name, VARIABLE_NAMES) }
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
