import { existsSync } from 'node:fs'
import { EXCHANGE_NAMES, isBuiltInSource, isExchange, toSignedSource } from '../core/sources/exchanges.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { SIMULATED_SOURCE, SIMULATED_SUFFIX, isSimulatedNetwork } from '../protocol/network.ts'
import { getMaxSignerCount } from '../protocol/signer-set.ts'
import { UNISWAP, findUniswapProblems } from '../protocol/uniswap-v3.ts'
import { getNetworkFilePath } from './network-file.ts'
import type { ParseProblem } from './parse.ts'
import { VARIABLES, type VariableKey, type VariableValues } from './variables.ts'

/** A problem that is reported for the variable `key`, although it is caused by a combination of variables. */
interface Conflict extends ParseProblem {
  readonly key: VariableKey
}

/** The values that were parsed successfully. Variables that are invalid or weren't read are missing, and cause no conflicts. */
type ParsedValues = Partial<VariableValues>

/** Whether the user set a variable, as opposed to leaving it at its default. */
type IsSet = (key: VariableKey) => boolean

/** Finds values that are valid on their own, but contradict each other. */
export function findConflicts(values: ParsedValues, isSet: IsSet): readonly Conflict[] {
  return [...findQuorumConflicts(values), ...findKeyConflicts(isSet), ...findSourceConflicts(values, isSet)]
}

function findQuorumConflicts({ signers, minimumSigners = 0, maximumSigners = Infinity }: ParsedValues): Conflict[] {
  const conflicts: Conflict[] = []
  if (minimumSigners > maximumSigners) {
    conflicts.push({ key: 'minimumSigners', expected: `at most GP_MAXIMUMSIGNERCOUNT, which is ${maximumSigners}` })
  }

  const signerCount = signers === undefined ? Infinity : getMaxSignerCount(signers)
  if (minimumSigners > signerCount) {
    const expected = `at most the number of addresses that GP_SIGNERS allows at a time, which is ${signerCount}`
    conflicts.push({ key: 'minimumSigners', expected })
  }
  return conflicts
}

function findKeyConflicts(isSet: IsSet): Conflict[] {
  const conflicts: Conflict[] = []
  if (isSet('privateKey') && isSet('keyFile')) {
    conflicts.push({ key: 'privateKey', expected: 'either this or GP_KEYFILE, not both' })
  }

  if (isSet('remoteSigner')) {
    for (const key of ['privateKey', 'keyFile'] as const) {
      if (isSet(key)) conflicts.push({ key, expected: 'either this or GP_REMOTESIGNER, not both' })
    }
  } else {
    for (const key of ['remoteSignerAddress', 'remoteSignerCertFile'] as const) {
      const expected = `the URL of the remote signer, because ${VARIABLES[key].name} is set`
      if (isSet(key)) conflicts.push({ key: 'remoteSigner', expected })
    }
  }

  if (isSet('keyFile') && !isSet('keyPasswordFile')) {
    conflicts.push({ key: 'keyPasswordFile', expected: 'the file that contains the password for GP_KEYFILE' })
  }
  if (isSet('keyPasswordFile') && !isSet('keyFile')) {
    conflicts.push({ key: 'keyFile', expected: 'the keystore whose password is in GP_KEYPASSWORDFILE' })
  }
  return conflicts
}

/** A network with members stores its name, pairs and source in its signed settings, so those variables don't apply to it. */
export function hasMembers({ dataDir }: ParsedValues, hasInvitation: boolean): boolean {
  return hasInvitation || (dataDir !== undefined && existsSync(getNetworkFilePath(dataDir)))
}

function findSourceConflicts(values: ParsedValues, isSet: IsSet): Conflict[] {
  const { source: sources, priceUrl } = values
  if (sources === undefined) return []
  const source = toSignedSource(sources)
  const hasSignedSettings = hasMembers(values, isSet('join'))

  const conflicts = hasSignedSettings ? [] : findSimulationConflicts(source, values, isSet)
  const hasQueryString = priceUrl !== undefined && priceUrl.search !== ''
  if (sources.length > 1 && hasQueryString) {
    const expected = "a base URL without a query string, because each exchange's name and path are appended to it"
    conflicts.push({ key: 'priceUrl', expected })
  }

  // A bootstrap node doesn't fetch prices.
  if (values.bootstrap === true) return conflicts
  if (isSet('sourceFile')) {
    if (isSet('priceUrl')) conflicts.push({ key: 'sourceFile', expected: 'either this or GP_PRICEURL, not both' })
    if (!hasSignedSettings && isBuiltInSource(source)) {
      const expected = `a name of your own, such as acme, because prices from GP_SOURCEFILE must not be signed as ${source}`
      conflicts.push({ key: 'source', expected })
    }
  } else if (source === UNISWAP.source) {
    if (!hasSignedSettings) conflicts.push(...findUniswapConflicts(values, isSet))
  } else if (!sources.every(isExchange) && !isSet('priceUrl')) {
    conflicts.push(createUnknownSourceConflict(source))
  }
  return conflicts
}

/** Checks that the simulated source is used if, and only if, the network's name ends in {@link SIMULATED_SUFFIX}. */
function findSimulationConflicts(source: string, { network, bootstrap }: ParsedValues, isSet: IsSet): Conflict[] {
  if (network === undefined) return []
  const isNetworkSimulated = isSimulatedNetwork(network)
  const isSourceSimulated = source === SIMULATED_SOURCE

  if (isSourceSimulated && !isNetworkSimulated) {
    const expected = `a name that ends in ${SIMULATED_SUFFIX}, since GP_SOURCE is ${SIMULATED_SOURCE}`
    return [{ key: 'network', expected, suggestion: `${network}${SIMULATED_SUFFIX}` }]
  }
  // A bootstrap node doesn't fetch prices, so it may leave GP_SOURCE at its default.
  const isSourceIrrelevant = bootstrap === true && !isSet('source')
  if (isNetworkSimulated && !isSourceSimulated && !isSourceIrrelevant) {
    return [{ key: 'source', expected: `${SIMULATED_SOURCE}, since GP_NETWORK ends in ${SIMULATED_SUFFIX}` }]
  }
  return []
}

function findUniswapConflicts(values: ParsedValues, isSet: IsSet): Conflict[] {
  // With GP_PRICEURL and without GP_RPC, the node doesn't read the chain, and treats `uniswap-v3` like any custom source name.
  if (isSet('priceUrl') && !isSet('rpc')) return []

  const conflicts: Conflict[] = []
  if (!isSet('rpc')) {
    conflicts.push({
      key: 'rpc',
      expected: `the URL of an Ethereum RPC endpoint, since GP_SOURCE is ${UNISWAP.source}`,
    })
  }
  for (const { key, expected } of findUniswapProblems(values)) conflicts.push({ key, expected })
  return conflicts
}

function createUnknownSourceConflict(source: string): Conflict {
  const expected = `one or more of ${EXCHANGE_NAMES.join(', ')}, or ${UNISWAP.source}, unless GP_PRICEURL is set, or GP_SOURCEFILE (see docs/source-file.md)`
  // The user may have copied the source from a signed price, where the names are separated by dots instead of commas.
  if (source.includes('.')) return { key: 'source', expected, suggestion: source.replaceAll('.', ',') }
  return { key: 'source', expected, suggestion: findClosestName(source, [...EXCHANGE_NAMES, UNISWAP.source]) }
}
