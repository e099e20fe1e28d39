/** The option `--rpc`, with which commands compute prices from Uniswap's pool on Ethereum instead of using signed ones. */

import { Option } from 'commander'
import { parseOption } from '../../config/config.ts'
import { VARIABLES } from '../../config/variables.ts'
import type { SecretValue } from '../../lib/secrets/secret-value.ts'
import { CommandError } from '../errors.ts'
import { printNote } from '../output/terminal.ts'
import { readVariables } from '../runtime.ts'

export interface RpcFlags {
  /** RPC URLs often contain an API key. */
  readonly rpc?: SecretValue<string>
}

/** @param purpose - what the command uses the endpoint for, as the start of the option's help text */
export function createRpcOption(purpose: string): Option {
  const help = `${purpose}, using this Ethereum RPC endpoint (a URL, or @FILE with the URL)`
  return new Option('--rpc <url>', help).argParser((text) => parseOption('--rpc', text, VARIABLES.rpc))
}

/**
 * Returns the round length for computed prices. If neither `--interval` nor a network determines it, this prints the length
 * that it assumes.
 *
 * @param intervalSeconds - the value of `--interval`
 * @param networkIntervalMs - the network's round length, or undefined if no network has prices of the pair
 * @throws {CommandError} if `--interval` differs from the network's round length
 */
export function chooseIntervalMs(intervalSeconds: number | undefined, networkIntervalMs: number | undefined): number {
  const requestedMs = intervalSeconds === undefined ? undefined : 1_000 * intervalSeconds
  if (networkIntervalMs !== undefined) {
    if (requestedMs === undefined || requestedMs === networkIntervalMs) return networkIntervalMs
    throw new CommandError(
      `--interval is ${intervalSeconds}, but the network's rounds last ${networkIntervalMs / 1_000} seconds. Leave out --interval.`,
    )
  }
  if (requestedMs !== undefined) return requestedMs

  const { intervalMs } = readVariables('intervalMs')
  printNote(`Assuming rounds of ${intervalMs / 1_000} seconds. To use another length, pass --interval SECONDS.`)
  return intervalMs
}
