import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { getContractAddress } from 'viem'
import { systemClock } from '../../../../src/lib/clock.ts'
import { fetchWithRedirects } from '../../../../src/lib/http/fetch-with-redirects.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { ChainClient, ChainError } from '../../../../src/core/sources/chain/chain-client.ts'
import { FeedContract, computeContractAddress, decodeRevertReason } from '../../../../src/addons/push/feed-contract.ts'
import { defer } from '../../../helpers/defer.ts'
import { alice } from '../../../helpers/protocol/statements.ts'

/** The first bytes of the hash of `NoData()`. */
const NO_DATA = '0xbad1e8f8'

describe('FeedContract', () => {
  it('keeps the constants that it has read when an RPC endpoint serves only one request at a time', async () => {
    let isLimited = false
    let responseCount = 0
    const call = async (): Promise<string> => {
      if (isLimited) throw new ChainError('limit exceeded')
      isLimited = true
      // An empty text, or the number 32.
      return `0x${'20'.padStart(64, '0')}${'0'.repeat(64 * Number(++responseCount <= 3))}`
    }
    const feed = new FeedContract({ call, callForNumber: async () => 0n }, alice.address)
    for (let attempt = 0; attempt < 4; attempt++) {
      await assert.rejects(feed.readConstants(), /limit exceeded/)
      await setImmediate()
      isLimited = false
    }
    assert.equal((await feed.readConstants()).maxAgeMs, 32)
  })

  it('reports that the address may belong to another contract if a call reverts', async () => {
    class RevertingChain extends ChainClient {
      override call(): Promise<unknown> {
        return Promise.reject(new ChainError('execution reverted', { code: 'reverted' }))
      }
    }
    const feed = new FeedContract(
      new RevertingChain(new SecretValue('http://127.0.0.1:1'), systemClock, { send: fetchWithRedirects }),
      alice.address,
    )
    await assert.rejects(feed.readConstants(), {
      message: new RegExp(`^${alice.address} .*: execution reverted$`),
    })
  })
})

describe('computeContractAddress', () => {
  it('agrees with viem', () => {
    for (const nonce of [0n, 1n, 127n, 128n, 70_000n]) {
      const expected = getContractAddress({ from: alice.address, nonce }).toLowerCase()
      assert.equal(computeContractAddress(alice.address, nonce), expected)
    }
  })
})

describe('decodeRevertReason', () => {
  it("finds a contract's error in the responses of different RPC endpoints, and returns nothing for corrupt ones", async (t) => {
    let data: unknown
    const server = createServer((_request, response) => {
      response.end(JSON.stringify({ jsonrpc: '2.0', id: 1, error: { code: 3, message: 'execution reverted', data } }))
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    defer(t, async () => {
      server.closeAllConnections()
      server.close()
      await once(server, 'close')
    })
    const client = new ChainClient(
      new SecretValue(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
      systemClock,
      { send: fetchWithRedirects },
    )
    const found: unknown[] = []
    for (data of [NO_DATA, { message: 'reverted', data: NO_DATA }, '0x', '0x1', '0xbad1', `${NO_DATA}00`, null, 7]) {
      found.push(decodeRevertReason(await client.call('eth_call').catch((error: unknown) => error)))
    }
    assert.deepEqual(found, ['NoData()', 'NoData()', ...Array.from({ length: 6 }, () => undefined)])
  })
})
