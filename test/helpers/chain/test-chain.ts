import { createBlock } from '@ethereumjs/block'
import { Common, Hardfork, Mainnet } from '@ethereumjs/common'
import { createFeeMarket1559Tx } from '@ethereumjs/tx'
import { bytesToHex, createAddressFromString, hexToBytes } from '@ethereumjs/util'
import { type VM, createVM, runTx } from '@ethereumjs/vm'
import { type Hex, decodeErrorResult, decodeFunctionResult, encodeDeployData, encodeFunctionData } from 'viem'
import type { CompiledContract } from '../../../scripts/compile-contracts.ts'
import type { TestSigner } from '../protocol/statements.ts'

/** The hard forks for which the manual lists gas costs, in the order of its columns. */
export const HARDFORKS = [Hardfork.Osaka, Hardfork.Amsterdam] as const

/** An in-process Ethereum chain with mainnet rules and free gas. */
export class TestChain {
  /** Seconds since the Unix epoch. */
  time: number
  /** The events of the last transaction. */
  logs: readonly { readonly topics: [Hex, ...Hex[]]; readonly data: Hex }[] = []
  readonly #vm: VM

  private constructor(vm: VM, time: number) {
    this.#vm = vm
    this.time = time
  }

  /** @param time - seconds since the Unix epoch */
  static async start(time: number, hardfork: Hardfork = Hardfork.Osaka): Promise<TestChain> {
    const common = new Common({ chain: Mainnet, hardfork })
    return new TestChain(await createVM({ common }), time)
  }

  async deploy(contract: CompiledContract, from: TestSigner, args: readonly unknown[]): Promise<TestContract> {
    const data = encodeDeployData({ ...contract, args })
    const { createdAddress } = await this.#run(contract, { from, data })
    if (createdAddress === undefined) throw new Error('no contract was created')
    return new TestContract(this, contract, createdAddress.toString())
  }

  /**
   * Runs a transaction.
   *
   * @returns the gas used by the whole transaction
   * @throws with the error's name and arguments if the contract reverts
   */
  async send(contract: CompiledContract, call: Call): Promise<bigint> {
    return (await this.#run(contract, call)).totalGasSpent
  }

  /** Calls a function without a transaction. */
  async read(contract: CompiledContract, { to, data }: { readonly to: Hex; readonly data: Hex }): Promise<Hex> {
    const { execResult } = await this.#vm.evm.runCall({
      to: createAddressFromString(to),
      data: hexToBytes(data),
      block: this.#block(),
    })
    const result = bytesToHex(execResult.returnValue)
    if (execResult.exceptionError !== undefined) throw revertError(contract, result, execResult.exceptionError.error)
    return result
  }

  async #run(contract: CompiledContract, { from, to, data, gasLimit = 16_000_000n }: Call) {
    const { common } = this.#vm
    const transaction = createFeeMarket1559Tx({ ...(to && { to }), data, gasLimit }, { common })
    const signed = transaction.sign(from.privateKey.reveal())
    const result = await runTx(this.#vm, { tx: signed, block: this.#block(), skipNonce: true, skipBalance: true })
    const { exceptionError, returnValue } = result.execResult
    if (exceptionError !== undefined) throw revertError(contract, bytesToHex(returnValue), exceptionError.error)
    this.logs = result.receipt.logs.map(([, topics, content]) => ({
      topics: topics.map(bytesToHex) as [Hex, ...Hex[]],
      data: bytesToHex(content),
    }))
    return result
  }

  #block() {
    const { common } = this.#vm
    return createBlock({ header: { timestamp: this.time, gasLimit: 30_000_000, baseFeePerGas: 0 } }, { common })
  }
}

interface Call {
  readonly from: TestSigner
  /** Undefined to create a contract. */
  readonly to?: Hex
  readonly data: Hex
  readonly gasLimit?: bigint
}

/** A contract on a {@link TestChain}. */
export class TestContract {
  readonly address: Hex
  readonly #chain: TestChain
  readonly #contract: CompiledContract

  constructor(chain: TestChain, contract: CompiledContract, address: Hex) {
    this.#chain = chain
    this.#contract = contract
    this.address = address
  }

  async read(functionName: string, ...args: readonly unknown[]): Promise<unknown> {
    const { abi } = this.#contract
    const data = encodeFunctionData({ abi, functionName, args })
    const result = await this.#chain.read(this.#contract, { to: this.address, data })
    return decodeFunctionResult({ abi, functionName, data: result })
  }

  /** Sends a transaction that calls a function. */
  send(from: TestSigner, functionName: string, ...args: readonly unknown[]): Promise<bigint> {
    return this.sendData(from, encodeFunctionData({ abi: this.#contract.abi, functionName, args }))
  }

  sendData(from: TestSigner, data: Hex): Promise<bigint> {
    return this.#chain.send(this.#contract, { from, to: this.address, data })
  }
}

function revertError({ abi }: CompiledContract, data: Hex, otherwise: string): Error {
  if (data === '0x') return new Error(otherwise)
  const { errorName, args = [] } = decodeErrorResult({ abi, data })
  return new Error(`${errorName}(${args.join(', ')})`)
}
