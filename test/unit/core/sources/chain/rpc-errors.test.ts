import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ChainClient, ChainError } from '../../../../../src/core/sources/chain/chain-client.ts'
import { type RpcErrorKind, classifyRpcError } from '../../../../../src/core/sources/chain/rpc-errors.ts'
import { systemClock } from '../../../../../src/lib/clock.ts'
import { SecretValue } from '../../../../../src/lib/secrets/secret-value.ts'

const HASH = '0x59030c2a3d552c0af0eae6635117d919c9a3c36bc98c2180207f8535c9b67163'

interface Example {
  /** Who sends the error, and where that is documented. `owner/repository#1` is a GitHub issue or pull request. */
  readonly source: string
  readonly status?: number
  readonly error: unknown
}

/** Hashes and numbers are stand-ins. An example has no code if its source shows only the message. */
const EXAMPLES: Readonly<Record<Exclude<RpcErrorKind, 'server-error'>, readonly Example[]>> = {
  'missing-state': [
    {
      source: 'geth, ethereum/go-ethereum#20874',
      error: { code: -32_000, message: `missing trie node ${HASH.slice(2)} (path )` },
    },
    {
      source: 'geth with the path scheme, piplabs/story-geth#137',
      error: { code: -32_000, message: `missing trie node ${HASH.slice(2)} (path ) state ${HASH} is not available` },
    },
    {
      source: 'geth, blockscout/blockscout#1433',
      error: { code: -32_000, message: 'required historical state unavailable (reexec=128)' },
    },
    {
      source: 'geth, bnb-chain/op-geth#96',
      error: { code: -32_000, message: 'historical state not available in path scheme yet' },
    },
    {
      source: 'Erigon, PrunedError in its HistoryReaderV3',
      error: { code: -32_000, message: 'old data not available due to pruning' },
    },
    {
      source: 'Erigon, erigontech/erigon#13198',
      error: { code: -32_000, message: 'seek with txNum=1962853355 but data before txNum=2662500000 is not available' },
    },
    {
      source: 'Nethermind, NethermindEth/nethermind#12483',
      error: { code: -32_002, message: `No state available for block ${HASH}` },
    },
    {
      source: 'Nethermind, NethermindEth/nethermind#9408',
      error: {
        code: -32_603,
        message: 'Internal error',
        data: `Nethermind.Trie.MissingTrieNodeException: Node A: P:2 H:${HASH} is missing from the DB`,
      },
    },
    { source: 'reth, ProviderError::StateAtBlockPruned', error: { message: 'state at block #21950000 is pruned' } },
    {
      source: 'reth, EthApiError::PrunedHistoryUnavailable',
      error: { code: 4_444, message: 'pruned history unavailable' },
    },
    {
      source: "Infura, Hardhat's guide to forking",
      error: { message: 'project ID does not have access to archive state' },
    },
    {
      source: 'Chainstack, as recorded in the tests of its users',
      status: 403,
      error: { code: -32_002, message: 'Archive, Debug and Trace requests are not available on your current plan.' },
    },
  ],
  'unknown-block': [
    { source: 'geth, EthAPIBackend, for a number', error: { code: -32_000, message: 'header not found' } },
    { source: 'geth, EthAPIBackend, for a hash', error: { code: -32_000, message: 'header for hash not found' } },
    { source: 'Erigon, erigontech/erigon#2770', error: { code: -32_000, message: 'block not found 11185311' } },
    { source: 'Nethermind, BlockFinderExtensions.SearchForHeader', error: { message: `${HASH} could not be found` } },
    { source: 'Nethermind, BlockFinderExtensions.SearchForBlock', error: { message: 'Unknown block error' } },
    { source: 'reth, EthApiError::HeaderNotFound', error: { code: -32_001, message: `block not found: hash ${HASH}` } },
  ],
  'rate-limited': [
    {
      source: 'Alchemy, conduitxyz/node#36',
      status: 429,
      error: {
        code: 429,
        message:
          'Your app has exceeded its compute units per second capacity. If you have retries enabled, you can safely ignore this message. If not, check out https://docs.alchemy.com/reference/throughput',
      },
    },
    {
      source: 'Alchemy, ethers-io/ethers.js#1162',
      error: {
        message:
          'Your app has exceeded its concurrent requests capacity. If you have retries enabled, you can safely ignore this message.',
      },
    },
    {
      source: 'Infura, its documentation of rate limits',
      error: { code: -32_005, message: 'daily request count exceeded, request rate limited' },
    },
    {
      source: 'QuickNode, foundry-rs/foundry#4894',
      error: {
        code: -32_007,
        message: '100/second request limit reached - reduce calls per second or upgrade your account at quicknode.com',
      },
    },
    {
      source: 'QuickNode, its error code reference',
      error: { code: 429, message: 'The requests per second (RPS) of your requests are higher than your plan allows.' },
    },
  ],
  'access-denied': [
    {
      source: 'Ankr, wevm/viem#3476',
      status: 403,
      error: 'message: API key is not allowed to access blockchain, json-rpc code: -32052, rest code: 403',
    },
    {
      source: 'Ankr, BitteProtocol/near-ca#173',
      error: { code: -32_000, message: 'Unauthorized: You must authenticate your request with an API key.' },
    },
  ],
  reverted: [
    {
      source: 'geth, NethermindEth/nethermind#8813',
      error: { code: 3, message: 'execution reverted', data: '0xdf2d9b42' },
    },
    { source: 'Erigon, erigontech/erigon#2202', error: { code: -32_000, message: 'execution reverted' } },
    {
      source: 'Nethermind, NethermindEth/nethermind#2098',
      error: { code: -32_015, message: 'VM execution error.', data: 'revert' },
    },
  ],
  other: [{ source: 'Erigon, erigontech/erigon#3152', error: { code: -32_000, message: 'method handler crashed' } }],
}

/** Sends one call to an endpoint that always responds with this error, and counts the requests. */
async function callFailingEndpoint({ status = 200, error }: Omit<Example, 'source'>) {
  let requests = 0
  const send = async () => {
    requests++
    return new Response(JSON.stringify({ jsonrpc: '2.0', id: requests, error }), { status })
  }
  const clock = { ...systemClock, sleep: () => Promise.resolve() }
  const client = new ChainClient(new SecretValue('http://127.0.0.1/'), clock, { send })
  const thrown = await client.call('eth_call').catch((reason: unknown) => reason)
  assert.ok(thrown instanceof ChainError)
  return { thrown, requests }
}

describe('RPC errors', () => {
  for (const [kind, examples] of Object.entries(EXAMPLES)) {
    const isRetried = ['missing-state', 'unknown-block', 'rate-limited'].includes(kind)
    for (const example of examples) {
      it(`${kind}: ${example.source}`, async () => {
        const { thrown, requests } = await callFailingEndpoint(example)
        assert.equal(thrown.code, kind)
        assert.equal(requests, isRetried ? 3 : 1)
        const { error } = example
        const message = typeof error === 'string' ? error : (error as { message: string }).message
        assert.ok(thrown.message.includes(message), thrown.message)
      })
    }
  }

  it('are classified by their HTTP status if they have no message', async () => {
    const kinds = [429, 401, 503, 404].map((status) => classifyRpcError(status, undefined).kind)
    assert.deepEqual(kinds, ['rate-limited', 'access-denied', 'server-error', 'other'])
    const { thrown } = await callFailingEndpoint({ status: 404, error: undefined })
    assert.match(thrown.message, /HTTP 404: check the URL/)
  })

  it('are not classified by a single word', () => {
    const messages = ['too many retries', 'invalid statement', 'value out of range', 'exceeds block gas limit']
    for (const message of messages) assert.equal(classifyRpcError(200, { code: -32_000, message }).kind, 'other')
    const revert = { code: -32_000, message: 'execution reverted: rate limit, or block not found' }
    assert.equal(classifyRpcError(200, revert).kind, 'reverted')
  })

  it('never show "undefined" for an error of an unusual shape', async () => {
    for (const error of [{ code: 7 }, { msg: 'no' }, 7, true, ['no']]) {
      const { thrown } = await callFailingEndpoint({ error })
      assert.ok(thrown.message.includes(JSON.stringify(error)), thrown.message)
    }
  })

  it('are still rate limits if they are deeply nested', () => {
    const data = JSON.parse(`${'['.repeat(50_000)}${']'.repeat(50_000)}`)
    assert.equal(classifyRpcError(429, { code: 429, data }).kind, 'rate-limited')
  })

  it('carry the bytes of a revert, wherever the server puts them', () => {
    // The last two are Nethermind's, from cowprotocol/watch-tower#11 and NethermindEth/nethermind#8813.
    const shapes = [
      '0xdf2d9b42',
      { data: '0xdf2d9b42' },
      'Reverted 0xdf2d9b42',
      'err: 0xdf2d9b42 (supplied gas 36000000)',
    ]
    for (const data of shapes) {
      assert.equal(classifyRpcError(200, { code: -32_015, message: 'VM execution error.', data }).data, '0xdf2d9b42')
    }
  })
})
