import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { systemClock } from '../../src/lib/clock.ts'
import { SecretValue } from '../../src/lib/secret-value.ts'
import { ChainClient, ChainError } from '../../src/chain/chain-client.ts'
import { FeedContract, revertOf } from '../../src/push/feed-contract.ts'
import { defer } from '../helpers/defer.ts'
import { alice } from '../helpers/statements.ts'

/** The first bytes of the hash of `NoData()`. */
const NO_DATA = '0xbad1e8f8'

describe('FeedContract', () => {
  it('says that the address may be of another contract when that reverts', async () => {
    class RevertingChain extends ChainClient {
      override call(): Promise<unknown> {
        return Promise.reject(new ChainError('execution reverted'))
      }
    }
    const feed = new FeedContract(new RevertingChain(new SecretValue('http://127.0.0.1:1'), systemClock), alice.address)
    await assert.rejects(feed.constants(), {
      message: new RegExp(`^${alice.address} .*: execution reverted$`),
    })
  })
})

describe('revertOf', () => {
  it('finds the error of a contract in the answers of different servers, and nothing in damaged ones', async (t) => {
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
    )
    const found: unknown[] = []
    for (data of [NO_DATA, { message: 'reverted', data: NO_DATA }, '0x', '0x1', '0xbad1', `${NO_DATA}00`, null, 7]) {
      found.push(revertOf(await client.call('eth_call').catch((error: unknown) => error)))
    }
    assert.deepEqual(found, ['NoData()', 'NoData()', ...Array.from({ length: 6 }, () => undefined)])
  })
})
