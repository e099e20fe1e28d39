import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync } from 'node:fs'
import { type Socket, connect } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { encodeDeployData } from 'viem'
import type { CompiledContract } from '../../../scripts/compile-contracts.ts'
import type { Address } from '../../../src/protocol/address.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { ChainError } from '../../../src/core/sources/chain/chain-client.ts'
import { classifyRpcError } from '../../../src/core/sources/chain/rpc-errors.ts'
import { defer } from '../defer.ts'
import { ROOT } from '../documents.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Only this platform's binary is installed. Running it through the `anvil` command would start an extra process. */
const [ANVIL = 'anvil'] = globSync(join(ROOT, 'node_modules/@foundry-rs/anvil-*/bin/anvil*'))

/** An error response from a JSON-RPC server. */
export class RpcError extends ChainError {
  readonly details: { readonly code: number; readonly message: string; readonly data?: Hex }

  constructor(details: RpcError['details']) {
    super(details.message, { code: classifyRpcError(200, details).kind, data: details.data })
    this.details = details
  }
}

interface RpcResponse {
  readonly id: number
  readonly error?: RpcError['details']
  readonly result?: unknown
}

/** An Ethereum node in development mode. */
export class DevChain {
  readonly url: string
  readonly #socket: Socket
  readonly #waiting = new Map<number, (response: RpcResponse) => void>()
  #calls = 0

  /** @param socket - a connection to the IPC endpoint, which needs a tenth of the CPU time of HTTP */
  constructor(url: string, socket: Socket) {
    this.url = url
    this.#socket = socket
    createInterface(socket).on('line', (line) => {
      const response = JSON.parse(line) as RpcResponse
      this.#waiting.get(response.id)?.(response)
      this.#waiting.delete(response.id)
    })
  }

  /** @throws {RpcError} */
  async call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    const id = ++this.#calls
    const { error, result } = await new Promise<RpcResponse>((resolve) => {
      this.#waiting.set(id, resolve)
      this.#socket.write(JSON.stringify({ jsonrpc: '2.0', id, method, params }))
    })
    if (error !== undefined) throw new RpcError(error)
    return result
  }

  /** Calls a method whose result is a number. */
  async callForNumber(method: string, ...params: readonly unknown[]): Promise<bigint> {
    return BigInt((await this.call(method, ...params)) as Hex)
  }

  /**
   * @param owner - defaults to the chain's first account
   * @returns the address of the contract
   */
  async deploy(contract: CompiledContract, args: readonly unknown[], owner?: Address): Promise<Address> {
    const [first] = (await this.call('eth_accounts')) as readonly Address[]
    const from = owner ?? first
    await this.call('anvil_setBalance', from, '0xde0b6b3a7640000')
    await this.call('anvil_impersonateAccount', from)
    const data = encodeDeployData({ ...contract, args })
    const hash = (await this.call('eth_sendTransaction', { from, data })) as Hex
    await this.call('evm_mine')
    const receipt = (await this.call('eth_getTransactionReceipt', hash)) as { readonly contractAddress: Address }
    return receipt.contractAddress
  }
}

/** @param time - the first block's Unix time in seconds, or undefined for a chain that mines a block every second */
export async function startDevChain(
  t: TestContext,
  { time, chainId = 31_337 }: { readonly time?: number; readonly chainId?: number } = {},
): Promise<DevChain> {
  const blocks = time === undefined ? ['--block-time', '1'] : ['--no-mining', '--timestamp', `${time}`]
  const ipc = join(await temporaryDirectory(t), 'ipc')
  // Deriving the default ten accounts would take most of anvil's startup time.
  const args = ['--port', '0', '--ipc', ipc, '--chain-id', `${chainId}`, '--accounts', '1', ...blocks]
  const child = spawn(ANVIL, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  defer(t, async () => {
    if (child.exitCode === null && child.kill()) await once(child, 'exit')
  })
  const url = await new Promise<string>((resolve, reject) => {
    createInterface(child.stdout).on('line', (line) => {
      const [, address] = /^Listening on (\S+)/.exec(line) ?? []
      if (address !== undefined) resolve(`http://${address}`)
    })
    child.on('error', reject)
    child.on('exit', (code) => reject(new Error(`anvil ended with ${code}`)))
  })
  const socket = connect(ipc)
  defer(t, () => socket.destroy())
  await once(socket, 'connect')
  return new DevChain(url, socket)
}
