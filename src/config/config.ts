import type { RemoteSignerSource } from '../keys/remote-signer.ts'
import type { SigningKeySource } from '../keys/signing-key.ts'
import { signedSource } from '../exchanges/exchanges.ts'
import { type NetworkConstants, SIMULATED_SOURCE, isSimulatedNetwork } from '../protocol/network.ts'
import type { Files } from './parse.ts'
import { requireVariables } from './read-variables.ts'
import { type Environment, VARIABLES, type Values, type VariableKey } from './variables.ts'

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
  Values,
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
export function requireConfig(env: Environment, files?: Files): Config {
  const values = requireVariables(env, Object.keys(VARIABLES) as VariableKey[], files)
  const { network, pairs, intervalMs, quietPeriodMs, minimumSigners, maximumSigners, maxDeviation, ...others } = values
  const { signers, source: sources, dataDir, ...rest } = others
  const signing = { minimumSigners, maximumSigners, maxDeviation, signers }
  // A bootstrap node of a simulated network may leave it out.
  const source = isSimulatedNetwork(network) ? SIMULATED_SOURCE : signedSource(sources)
  const constants = { network, pairs, source, intervalMs, quietPeriodMs, ...signing }
  // Only `keySource` says where the key is.
  for (const key of KEY_VARIABLES) Reflect.deleteProperty(rest, key)
  return { ...rest, dataDir, sources, constants, keySource: keySourceOf(values) }
}

/** @param values - without contradictions */
export function keySourceOf(values: Pick<Values, (typeof KEY_VARIABLES)[number]>): KeySource {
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
