import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import type { Abi } from 'viem'
import { CONTRACT_FILES } from './build/public-sources.ts'
import compiler from '../contracts/compiler.json' with { type: 'json' }

const CONTRACTS_DIRECTORY = join(import.meta.dirname, '../contracts')
const CACHE_DIRECTORY = join(import.meta.dirname, '../node_modules/.cache/gossip-price-contracts')

/** What is needed to deploy and call a contract. */
export interface CompiledContract {
  readonly abi: Abi
  readonly bytecode: `0x${string}`
}

/** Compiled contracts by name. */
export type CompiledContracts = Readonly<Record<string, CompiledContract>>

/** Solidity source code by file name. */
type Sources = Readonly<Record<string, string>>

export interface ContractDescription {
  readonly abi: Abi
  /** Describes the sources and the compiler settings. The bytecode ends with a hash of it. */
  readonly metadata: string
}

/**
 * Compiles the contracts in `contracts/`.
 *
 * @param evmVersion - the hard fork to compile for, because some chains don't support the newest instructions
 * @throws with the compiler's messages if there are errors or warnings
 */
export async function compileContracts(evmVersion?: string): Promise<CompiledContracts> {
  return compileCached(toStandardJsonInput(await readContractSources(), { evmVersion }))
}

/** Compiles a user's contracts. Like Foundry and Hardhat by default, it doesn't use `viaIR`, which is several times slower. */
export function compileSources(sources: Sources): Promise<CompiledContracts> {
  return compileCached(toStandardJsonInput(sources, { viaIR: false }))
}

/** Creates solc's "standard JSON input" for the contracts. Block explorers need it to verify a deployed contract. */
export async function createCompilerInput(): Promise<object> {
  return toStandardJsonInput(await readContractSources())
}

/** Returns the ABI and the metadata of each contract. This takes less than a second, because it generates no bytecode. */
export async function describeContracts(): Promise<Readonly<Record<string, ContractDescription>>> {
  const input = toStandardJsonInput(await readContractSources(), { outputs: ['abi', 'metadata'] })
  return runCompiler<ContractDescription>(input)
}

/** Compiling takes several seconds, so the results are cached. */
async function compileCached(input: object): Promise<CompiledContracts> {
  const solcManifest = await readFile(join(import.meta.dirname, '../node_modules/solc/package.json'), 'utf8')
  const cacheKey = createHash('sha256').update(solcManifest).update(JSON.stringify(input)).digest('hex')
  const cacheFile = join(CACHE_DIRECTORY, `${cacheKey}.json`)
  if (existsSync(cacheFile)) return JSON.parse(await readFile(cacheFile, 'utf8')) as CompiledContracts

  const compiled = await compileToBytecode(input)
  // Test processes share the cache, so the file must appear atomically.
  const temporaryFile = `${cacheFile}.${process.pid}`
  await mkdir(CACHE_DIRECTORY, { recursive: true })
  await writeFile(temporaryFile, JSON.stringify(compiled))
  await rename(temporaryFile, cacheFile)
  return compiled
}

/** Leaves out TestPrices.sol, which is a helper for users' tests and is never deployed. */
async function readContractSources(): Promise<Sources> {
  const files = CONTRACT_FILES.filter((name) => name.endsWith('.sol') && name !== 'TestPrices.sol').toSorted()

  const sources: Record<string, string> = {}
  for (const file of files) sources[file] = await readFile(join(CONTRACTS_DIRECTORY, file), 'utf8')
  return sources
}

interface InputOptions {
  readonly evmVersion?: string | undefined
  readonly viaIR?: boolean
  /** What the compiler should produce for each contract. */
  readonly outputs?: readonly string[]
}

function toStandardJsonInput(sources: Sources, options: InputOptions = {}): object {
  const { settings } = compiler
  const { evmVersion = settings.evmVersion, viaIR = settings.viaIR, outputs = ['abi', 'evm.bytecode.object'] } = options
  const sourceEntries = Object.entries(sources).map(([file, content]) => [file, { content }])
  return {
    language: 'Solidity',
    sources: Object.fromEntries(sourceEntries),
    settings: { ...settings, evmVersion, viaIR, outputSelection: { '*': { '*': outputs } } },
  }
}

interface CompilerOutput<Contract> {
  /** Includes warnings. */
  readonly errors?: readonly { readonly formattedMessage: string }[]
  /** Contracts by file name, and then by contract name. */
  readonly contracts: Readonly<Record<string, Readonly<Record<string, Contract>>>>
}

interface BytecodeOutput {
  readonly abi: Abi
  readonly evm: { readonly bytecode: { readonly object: string } }
}

async function compileToBytecode(input: object): Promise<CompiledContracts> {
  const outputs = await runCompiler<BytecodeOutput>(input)
  const contracts: Record<string, CompiledContract> = {}
  for (const [name, { abi, evm }] of Object.entries(outputs)) {
    contracts[name] = { abi, bytecode: `0x${evm.bytecode.object}` }
  }
  return contracts
}

/** @returns the compiler's output for each contract, by name */
async function runCompiler<Contract>(input: object): Promise<Readonly<Record<string, Contract>>> {
  // solc is a development dependency, and the build imports this module without it.
  const { default: solc } = await import('solc')
  const output = JSON.parse(solc.compile(JSON.stringify(input)) as string) as CompilerOutput<Contract>
  if (output.errors !== undefined) throw new Error(output.errors.map((error) => error.formattedMessage).join('\n'))
  return Object.fromEntries(Object.values(output.contracts).flatMap((file) => Object.entries(file)))
}

// `npm run contracts -- NAME` prints the contents of contracts/NAME.json.
if (import.meta.main) {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { 'evm-version': { type: 'string' } } })
  const [name = 'GossipPriceFeed'] = positionals
  const contracts = await compileContracts(values['evm-version'])
  const contract = contracts[name]
  if (contract === undefined) {
    throw new Error(`unknown contract ${name}: expected one of ${Object.keys(contracts).join(', ')}`)
  }
  process.stdout.write(`${JSON.stringify(contract)}\n`)
}
