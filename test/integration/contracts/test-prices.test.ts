import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Block } from '@ethereumjs/block'
import { createAddressFromString } from '@ethereumjs/util'
import { createVM } from '@ethereumjs/vm'
import {
  type Hex,
  bytesToHex,
  decodeFunctionData,
  encodeFunctionData,
  encodeFunctionResult,
  hexToBytes,
  numberToHex,
  parseAbi,
} from 'viem'
import { privateKeyToAddress, sign } from 'viem/accounts'
import { compileSources } from '../../../scripts/compile-contracts.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

const CHEAT_ADDRESS = createAddressFromString('0x7109709ecfa91a80626ff3989d68f67f5b1dd12d')
const abi = parseAbi([
  'function addr(uint256) returns (address)',
  'function sign(uint256, bytes32) returns (uint8, bytes32, bytes32)',
  'function getBlockTimestamp() returns (uint256)',
  'function warp(uint256)',
])

/** What Foundry does for a call of a cheat code. */
async function cheat(data: Hex, header: { timestamp: bigint }): Promise<Hex> {
  const { functionName, args } = decodeFunctionData({ abi, data })
  if (functionName === 'getBlockTimestamp') return encodeFunctionResult({ abi, functionName, result: header.timestamp })
  if (functionName === 'warp') {
    header.timestamp = args[0]
    return '0x'
  }
  const privateKey = numberToHex(args[0], { size: 32 })
  if (functionName === 'addr')
    return encodeFunctionResult({ abi, functionName, result: privateKeyToAddress(privateKey) })
  const { v, r, s } = await sign({ hash: args[1], privateKey })
  return encodeFunctionResult({ abi, functionName, result: [Number(v), r, s] })
}

describe('TestPrices', () => {
  it('gives a feed the prices that the Foundry example expects', async () => {
    const names = ['AggregatorV3Interface', 'GossipPrice', 'GossipPriceFeed', 'SignerList', 'TestPrices']
    const sources = names.map((name) => [
      `gossip-price/contracts/${name}.sol`,
      readRepositoryFile(`contracts/${name}.sol`),
    ])
    const contracts = await compileSources({
      ...Object.fromEntries(sources),
      test: readRepositoryFile('examples/Shop.t.sol'),
    })
    const test = contracts['ShopTest'] ?? assert.fail('the example has no test')

    // Tests of Foundry begin at this time.
    const header = { timestamp: 1n }
    const cheatCodes = async ({ data }: { readonly data: Uint8Array }) => ({
      executionGasUsed: 0n,
      returnValue: hexToBytes(await cheat(bytesToHex(data), header)),
    })
    const customPrecompiles = [{ address: CHEAT_ADDRESS, function: cheatCodes }]
    const { evm, stateManager } = await createVM({ evmOpts: { customPrecompiles } })
    // Solidity calls only addresses that have code.
    await stateManager.putCode(CHEAT_ADDRESS, Uint8Array.of(0))
    const block = { header } as unknown as Block
    const { createdAddress: to = assert.fail() } = await evm.runCall({ data: hexToBytes(test.bytecode), block })
    const data = hexToBytes(encodeFunctionData({ abi: test.abi, functionName: 'testFollowsThePrice' }))
    const { execResult } = await evm.runCall({ to, data, block })
    assert.equal(execResult.exceptionError, undefined, bytesToHex(execResult.returnValue))
    assert.equal(header.timestamp, 1_200n)
  })
})
