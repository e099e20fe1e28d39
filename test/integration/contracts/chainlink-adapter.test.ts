import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { compileSources } from '../../../scripts/compile-contracts.ts'
import { encodeSubmitCalldata } from '../../../src/protocol/proofs/price-calldata.ts'
import { readCompiledContract } from '../../helpers/chain/compiled-contract.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../helpers/protocol/statements.ts'
import { TestChain, type TestContract } from '../../helpers/chain/test-chain.ts'

const MAX_AGE_S = 1_800
const LENDING = new URL('../../helpers/chain/Lending.sol', import.meta.url)
const GossipPriceFeed = readCompiledContract('GossipPriceFeed')
const ChainlinkAdapter = readCompiledContract('ChainlinkAdapter')

interface Deployed {
  readonly chain: TestChain
  readonly feed: TestContract
  readonly adapter: (decimals: number) => Promise<TestContract>
}

async function deploy(text = '3021.455'): Promise<Deployed> {
  const chain = await TestChain.start(OBSERVED_AT / 1_000 + 30)
  const signers = [alice, bob, carol].map(({ address }) => address).toSorted()
  const args = ['test-network', 'ETH-USD', 'coinbase', INTERVAL_MS / 1_000, 3_600, signers, 3]
  const feed = await chain.deploy(GossipPriceFeed, alice, args)
  await feed.sendData(dave, encodeSubmitCalldata(attest(statement({ price: price(text) }), alice, bob, carol)))
  return {
    chain,
    feed,
    adapter: (decimals) => chain.deploy(ChainlinkAdapter, alice, [feed.address, decimals, MAX_AGE_S]),
  }
}

describe('ChainlinkAdapter', () => {
  it('works with a contract that was written for a Chainlink feed', async () => {
    const { chain, feed, adapter } = await deploy()
    const { Lending } = await compileSources({ 'Lending.sol': await readFile(LENDING, 'utf8') })
    assert.ok(Lending)
    const readLargestLoan = async ({ address }: TestContract): Promise<unknown> =>
      (await chain.deploy(Lending, bob, [address])).read('largestLoan', 2n * 10n ** 18n)
    // 75 % of two times 3,021.455 dollars.
    assert.equal(await readLargestLoan(await adapter(8)), 4_532_182_500n)
    // Why it needs the adapter: 45 trillion dollars.
    assert.equal(await readLargestLoan(feed), 4_532_182_500n * 10n ** 10n)
  })

  it('scales the price to any number of decimals, and passes everything else through from the feed', async () => {
    const { feed, adapter } = await deploy('3021.999999999999999999')
    const [round, , startedAt, updatedAt, answeredIn] = (await feed.read('latestRoundData')) as readonly bigint[]
    const answers = {
      0: 3_021n,
      8: 302_199_999_999n,
      18: 3_021_999_999_999_999_999_999n,
      20: 302_199_999_999_999_999_999_900n,
    }
    for (const [decimals, answer] of Object.entries(answers)) {
      const adapted = await adapter(Number(decimals))
      const expected = [round, answer, startedAt, updatedAt, answeredIn]
      assert.deepEqual(await adapted.read('latestRoundData'), expected)
      assert.deepEqual(await adapted.read('getRoundData', round), expected)
      assert.equal(await adapted.read('latestAnswer'), answer)
      assert.equal(await adapted.read('decimals'), Number(decimals))
    }
    const adapted = await adapter(8)
    assert.deepEqual(
      [await adapted.read('description'), await adapted.read('version'), await adapted.read('latestRound')],
      ['ETH-USD', 1n, round],
    )
    await assert.rejects(adapter(37), /InvalidDecimals/)
  })

  it('reverts on a stale price in functions that return no timestamp, and never returns 0', async () => {
    const { chain, adapter } = await deploy('0.00000123')
    const adapted = await adapter(8)
    chain.time = OBSERVED_AT / 1_000 + MAX_AGE_S
    assert.equal(await adapted.read('latestAnswer'), 123n)
    chain.time++
    for (const name of ['latestAnswer', 'latestRound']) await assert.rejects(adapted.read(name), /TooOld/, name)
    assert.equal(await adapted.read('latestTimestamp'), BigInt(OBSERVED_AT / 1_000))
    const [, answer] = (await adapted.read('latestRoundData')) as readonly bigint[]
    assert.equal(answer, 123n)
    await assert.rejects((await adapter(5)).read('latestRoundData'), /TooSmall/)
  })
})

describe('examples/FreshPrices.sol', () => {
  it("passes on the adapter's price, reverts once it is too old, and resumes with the next price", async () => {
    const { FreshPrices = assert.fail('the file has the contract') } = await compileSources({
      'FreshPrices.sol': readRepositoryFile('examples/FreshPrices.sol'),
      'gossip-price/contracts/ChainlinkAdapter.sol': readRepositoryFile('contracts/ChainlinkAdapter.sol'),
      'gossip-price/contracts/AggregatorV3Interface.sol': readRepositoryFile('contracts/AggregatorV3Interface.sol'),
    })
    const { chain, feed, adapter } = await deploy()
    const adapted = await adapter(8)
    const fresh = await chain.deploy(FreshPrices, bob, [adapted.address])
    assert.equal(await fresh.read('decimals'), 8)

    chain.time = OBSERVED_AT / 1_000 + MAX_AGE_S
    const lastRoundData = await adapted.read('latestRoundData')
    assert.deepEqual(await fresh.read('latestRoundData'), lastRoundData)

    chain.time++
    await assert.rejects(fresh.read('latestRoundData'), /TooOld/)
    assert.deepEqual(await adapted.read('latestRoundData'), lastRoundData)

    const next = statement({ price: price('2500'), observedAt: OBSERVED_AT + MAX_AGE_S * 1_000 })
    await feed.sendData(dave, encodeSubmitCalldata(attest(next, alice, bob, carol)))
    const [, answer] = (await fresh.read('latestRoundData')) as readonly bigint[]
    assert.equal(answer, 2_500n * 10n ** 8n)
  })
})
