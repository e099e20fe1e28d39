import { createHash } from 'node:crypto'
import { mkdir, readFile, readdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import type { Abi } from 'viem'
import compiler from '../contracts/compiler.json' with { type: 'json' }

const CONTRACTS = join(import.meta.dirname, '../contracts')
const CACHE = join(import.meta.dirname, '../node_modules/.cache/gossip-price-contracts')

/** What is needed to deploy and call a contract. */
export interface CompiledContract {
  readonly abi: Abi
  readonly bytecode: `0x${string}`
}

export type CompiledContracts = Readonly<Record<string, CompiledContract>>

/**
 * Compiles the contracts in `contracts/`.
 *
 * @param evmVersion - older chains lack instructions of newer versions
 * @returns all contracts, by name
 * @throws with the messages of the compiler, also for warnings
 */
export async function compileContracts(evmVersion?: string): Promise<CompiledContracts> {
  return compileSources(await readContracts(), evmVersion)
}

/** The "standard JSON input" from which the compiled contracts are made, as explorers take it. */
export async function compilerInput(): Promise<object> {
  return inputOf(await readContracts())
}

/** Those that are deployed. */
async function readContracts(): Promise<Readonly<Record<string, string>>> {
  const names = await readdir(CONTRACTS)
  const files = names.filter((name) => name.endsWith('.sol') && name !== 'TestPrices.sol').toSorted()
  const entries = files.map(async (file) => [file, await readFile(join(CONTRACTS, file), 'utf8')] as const)
  return Object.fromEntries(await Promise.all(entries))
}

/** What bytecode of the contracts in `contracts/` is made from, by name: a hash of the metadata is in it. Takes no second. */
export async function describeContracts(): Promise<Readonly<Record<string, ContractDescription>>> {
  return runCompiler<ContractDescription>(inputOf(await readContracts(), { outputs: ['abi', 'metadata'] }))
}

export interface ContractDescription {
  readonly abi: Abi
  readonly metadata: string
}

/**
 * Like {@link compileContracts}, for the texts of any files. The compiler takes several seconds, so the result for the same
 * sources comes from a cache.
 */
export async function compileSources(
  texts: Readonly<Record<string, string>>,
  evmVersion?: string,
): Promise<CompiledContracts> {
  const input = inputOf(texts, { evmVersion })
  const solc = await readFile(join(import.meta.dirname, '../node_modules/solc/package.json'), 'utf8')
  const key = createHash('sha256').update(solc).update(JSON.stringify(input)).digest('hex')
  const cached = join(CACHE, `${key}.json`)
  try {
    return JSON.parse(await readFile(cached, 'utf8')) as CompiledContracts
  } catch {
    const compiled = await compile(input)
    await mkdir(CACHE, { recursive: true })
    await writeFile(`${cached}.${process.pid}`, JSON.stringify(compiled))
    await rename(`${cached}.${process.pid}`, cached)
    return compiled
  }
}

function inputOf(
  texts: Readonly<Record<string, string>>,
  {
    evmVersion = compiler.settings.evmVersion,
    outputs = ['abi', 'evm.bytecode.object'],
  }: { readonly evmVersion?: string | undefined; readonly outputs?: readonly string[] } = {},
): object {
  const sources = Object.fromEntries(Object.entries(texts).map(([file, content]) => [file, { content }]))
  const settings = { ...compiler.settings, evmVersion, outputSelection: { '*': { '*': outputs } } }
  return { language: 'Solidity', sources, settings }
}

interface CompilerOutput<Contract> {
  readonly errors?: readonly { readonly formattedMessage: string }[]
  readonly contracts: Readonly<Record<string, Readonly<Record<string, Contract>>>>
}

interface CompilerContract {
  readonly abi: Abi
  readonly evm: { readonly bytecode: { readonly object: string } }
}

async function compile(input: object): Promise<CompiledContracts> {
  const contracts = Object.entries(await runCompiler<CompilerContract>(input))
  return Object.fromEntries(
    contracts.map(([name, { abi, evm }]) => [name, { abi, bytecode: `0x${evm.bytecode.object}` }] as const),
  )
}

async function runCompiler<Contract>(input: object): Promise<Readonly<Record<string, Contract>>> {
  const { default: solc } = await import('solc')
  const output = JSON.parse(solc.compile(JSON.stringify(input)) as string) as CompilerOutput<Contract>
  if (output.errors !== undefined) throw new Error(output.errors.map((error) => error.formattedMessage).join('\n'))
  return Object.fromEntries(Object.values(output.contracts).flatMap((file) => Object.entries(file)))
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { 'evm-version': { type: 'string' } } })
  const [name = 'GossipPriceFeed'] = positionals
  const contracts = await compileContracts(values['evm-version'])
  const contract = contracts[name]
  if (contract === undefined) throw new Error(`there is no contract ${name}: ${Object.keys(contracts).join(', ')}`)
  process.stdout.write(`${JSON.stringify(contract)}\n`)
}
