import assert from 'node:assert/strict'
import { describe, it, mock } from 'node:test'
import type { SendResult, TransactionRequest } from '../../../../src/addons/push/account.ts'
import { ChainError } from '../../../../src/core/sources/chain/chain-client.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/lib/time.ts'
import {
  GWEI,
  REPLACE_AFTER_MS,
  createRequest,
  createState,
  startAccount,
} from '../../../helpers/addons/push/priced-chain.ts'
import { carol } from '../../../helpers/protocol/statements.ts'

/** The gas of each request, with its margin. */
const GAS = 100_000n
/** The most that a request can cost at a base fee of 1 gwei. */
const MAX_COST = 2n * GAS * GWEI

/** Tries to send an update every hour, and returns the hours in which that succeeded. */
async function sendHourly(
  { hours, maxFeePerDay }: { readonly hours: number; readonly maxFeePerDay: bigint },
  getRollupFee: (hour: number) => bigint,
): Promise<readonly number[]> {
  const { clock, chain, account } = startAccount()
  const paidHours: number[] = []
  for (let hour = 0; hour < hours; hour++) {
    const nonce = BigInt(paidHours.length)
    const result = await account.send({ ...createRequest(hour), maxFeePerDay }, createState(GWEI, nonce))
    if (result === 'sent') {
      paidHours.push(hour)
      chain.getReceipt = () => ({ status: '0x1', l1Fee: `0x${getRollupFee(hour).toString(16)}` })
      await account.settle(createState(GWEI, nonce + 1n))
    }
    clock.compute(HOUR_MS)
  }
  return paidHours
}

describe('the fees of an account', () => {
  it('allow for twice the base fee, and for a quarter more gas than estimated', async () => {
    const { chain, account } = startAccount()
    chain.tip = 3n * GWEI
    await account.send(createRequest(1), createState(10n * GWEI))
    const { gasLimit, maxFeePerGas, maxPriorityFeePerGas } = chain.sent[0]?.raw ?? assert.fail()
    assert.deepEqual([gasLimit, maxFeePerGas, maxPriorityFeePerGas], [GAS, 23n * GWEI, 3n * GWEI])
  })

  it('derive the tip from the gas price if the endpoint suggests none', async () => {
    for (const [gasPrice, expected] of [
      [51n * GWEI, GWEI],
      [49n * GWEI, 0n],
    ] as const) {
      const { chain, account } = startAccount()
      chain.tip = undefined
      chain.gasPrice = gasPrice
      await account.send(createRequest(1), createState(50n * GWEI))
      assert.equal(chain.sent[0]?.raw.maxPriorityFeePerGas, expected)
    }
  })

  it("include the chain's minimum tip", async () => {
    const { chain, account } = startAccount(137n)
    await account.send(createRequest(1), createState(GWEI))
    assert.equal(chain.sent[0]?.raw.maxPriorityFeePerGas, 25n * GWEI)
  })

  for (const [name, limits, balance, expected] of [
    ['--max-fee', { maxFee: 2n * MAX_COST }, 10n ** 20n, 'fee-limit'],
    ['--max-fee-per-day', { maxFeePerDay: 2n * MAX_COST }, 10n ** 20n, 'day-limit'],
    ['the balance', {}, 2n * MAX_COST, 'no-balance'],
  ] as const) {
    it(`stay within ${name} in a first attempt, in a replacement, and for a newer price`, async () => {
      const { clock, chain, account } = startAccount()
      const send = (request: TransactionRequest, gwei: bigint): Promise<SendResult> =>
        account.send(request, { ...createState(gwei * GWEI), balance })
      const first = { ...createRequest(1), ...limits }
      assert.deepEqual([await send(first, 5n), chain.sent], [expected, []])
      assert.equal(await send(first, 1n), 'sent')
      clock.compute(REPLACE_AFTER_MS)
      assert.equal(await send(first, 100n), expected)
      await send(first, 3n)
      await send({ ...createRequest(2), ...limits }, 100n)
      for (const { raw } of chain.sent) assert.ok(raw.gasLimit * raw.maxFeePerGas <= 2n * MAX_COST)
    })
  }

  it("rise to at most ten times the market's while a transaction is stuck", async () => {
    const { clock, chain, account } = startAccount()
    const request = createRequest(1)
    for (let step = 0; step < 14; step++) {
      await account.send(request, createState(GWEI))
      clock.compute(REPLACE_AFTER_MS)
    }
    const { maxFeePerGas } = chain.sent.at(-1)?.raw ?? assert.fail()
    assert.ok(maxFeePerGas > 10n * GWEI && maxFeePerGas <= 20n * GWEI, `${maxFeePerGas}`)
  })

  it('rise by only an eighth for a newer price, and the tip doubles for a stuck one', async () => {
    const { clock, chain, account } = startAccount()
    chain.tip = 8n * GWEI
    const newer = createRequest(2)
    for (const request of [createRequest(1), newer]) await account.send(request, createState(0n))
    clock.compute(REPLACE_AFTER_MS)
    await account.send(newer, createState(0n))
    assert.deepEqual(
      chain.sent.map(({ raw }) => raw.maxPriorityFeePerGas / GWEI),
      [8n, 9n, 18n],
    )
  })

  it('never include a tip above their limit', async () => {
    const { chain, account } = startAccount()
    chain.getRejection = () => 'HTTP 503'
    await account.send(createRequest(1), createState(GWEI))
    chain.tip = 100n * GWEI
    await account.send({ ...createRequest(2), maxFee: MAX_COST }, createState(GWEI))
    assert.equal(chain.sent.at(-1)?.raw.maxPriorityFeePerGas, 2n * GWEI)
  })

  it('are not signed again if no endpoint would accept them as a replacement, or if they are nearly the same', async () => {
    for (const rejection of [undefined, 'HTTP 503']) {
      const { clock, chain, account } = startAccount()
      chain.getRejection = () => rejection
      const request = { ...createRequest(1), maxFee: (MAX_COST * 111n) / 100n }
      await account.send(request, createState(GWEI))
      clock.compute(REPLACE_AFTER_MS)
      await account.send(request, createState(GWEI + 1n))
      assert.equal(new Set(chain.sent.map(({ hash }) => hash)).size, 1)
    }
  })

  it('do not rise within 30 seconds, or while there is no new block', async () => {
    const { clock, chain, account } = startAccount()
    const request = createRequest(1)
    const state = createState(GWEI)
    await account.send(request, state)
    clock.compute(REPLACE_AFTER_MS - 1)
    await account.send(request, createState(GWEI))
    clock.compute(HOUR_MS)
    await account.send(request, state)
    assert.equal(new Set(chain.sent.map(({ hash }) => hash)).size, 1)
  })

  it('reserve exactly half of the daily limit if the heartbeats need more', async () => {
    for (const [maxFeePerDay, expected] of [
      [2n * MAX_COST, 'sent'],
      [2n * MAX_COST - 2n, 'day-limit'],
    ] as const) {
      const request = { ...createRequest(1), maxFeePerDay, reservedTransactions: 24n }
      assert.equal(await startAccount().account.send(request, createState(GWEI)), expected)
    }
  })

  it('count towards the daily limit once per nonce, and separately for each feed', async () => {
    const { account } = startAccount()
    const maxFeePerDay = (3n * MAX_COST) / 2n
    const results = [
      await account.send({ ...createRequest(1), maxFeePerDay }, createState(GWEI)),
      await account.send({ ...createRequest(2), maxFeePerDay }, createState(GWEI)),
      await account.send({ ...createRequest(3), maxFeePerDay }, createState(GWEI, 1n)),
      await account.send({ ...createRequest(3), maxFeePerDay, to: carol.address }, createState(GWEI, 1n)),
    ]
    assert.deepEqual(results, ['sent', 'replaced', 'day-limit', 'sent'])
  })
})

describe("a rollup's L1 fee", () => {
  const maxFeePerDay = 100n * MAX_COST

  it('stops the feed for only a day if it exceeds the daily limit once', async () => {
    const paidHours = await sendHourly({ hours: 27, maxFeePerDay }, (hour) => (hour === 0 ? 2n * maxFeePerDay : 1n))
    assert.deepEqual(paidHours, [0, 24, 25, 26])
  })

  it('stays within the daily limit while it is high', async () => {
    assert.deepEqual(await sendHourly({ hours: 50, maxFeePerDay }, () => 60n * MAX_COST), [0, 24, 48])
    assert.deepEqual(await sendHourly({ hours: 50, maxFeePerDay }, () => 40n * MAX_COST), [0, 1, 24, 25, 48, 49])
  })

  it('has to be covered by the balance', async () => {
    const { chain, account } = startAccount()
    await account.send(createRequest(1), createState(GWEI))
    chain.getReceipt = () => ({ status: '0x1', l1Fee: `0x${(10n * MAX_COST).toString(16)}` })
    const state = { ...createState(GWEI, 1n), balance: 10n * MAX_COST }
    await account.settle(state)
    assert.equal(await account.send({ ...createRequest(2), maxFee: MAX_COST }, state), 'no-balance')
  })
})

/** The account can pay for 1,000,000 gas at 1 gwei, and has one heartbeat per day. */
async function startWithBalance(chainId?: bigint): Promise<ReturnType<typeof startAccount>> {
  const started = startAccount(chainId)
  await started.account.readState(createState(GWEI).block)
  started.account.pushesPerDay = 1
  started.account.balance = 1_000_000n * GWEI
  return started
}

describe("the forecast of an account's balance", () => {
  it('includes the suggested tip before the first update, and follows it', async () => {
    const { clock, chain, account } = startAccount()
    account.pushesPerDay = 1
    async function readDays(): Promise<number | undefined> {
      await account.readState(createState(1n).block)
      account.balance = 1_000_000n * GWEI
      return account.balanceDays
    }

    const outage = mock.method(chain, 'callForNumber', async (method: string) => {
      if (/Fee|Price/.test(method)) throw new ChainError('HTTP 503')
      return 0n
    })
    await readDays()
    outage.mock.restore()
    chain.tip = GWEI - 1n
    assert.equal(await readDays(), 20)

    chain.tip = 2n * GWEI - 1n
    clock.compute(HOUR_MS)
    assert.equal(await readDays(), 10)
  })

  it('exists before the first update, and is 0 for an empty account even if gas is free', async () => {
    const { account } = await startWithBalance()
    assert.equal(account.balanceDays, 20)
    await account.readState(createState(0n).block)
    assert.deepEqual([account.balance, account.balanceDays], [0n, 0])
  })

  it("includes Polygon's minimum tip of 25 gwei before the first update", async () => {
    const { account } = await startWithBalance(137n)
    account.balance = 26n * 50_000n * GWEI
    assert.equal(account.balanceDays, 1)
  })

  it("counts the last day's updates, but at least the heartbeats", async () => {
    const { clock, account } = await startWithBalance()
    for (const round of [1, 2, 3, 4, 5]) await account.send(createRequest(round), createState(GWEI, BigInt(round)))
    assert.equal(account.balanceDays, 2)
    clock.compute(DAY_MS)
    assert.equal(account.balanceDays, 10)
  })

  it('ignores a signer change', async () => {
    const { chain, account } = await startWithBalance()
    await account.send({ ...createRequest(1), isOneOff: true, estimateGas: async () => 529_000n }, createState(GWEI))
    assert.equal(account.balanceDays, 20)
    chain.getReceipt = () => ({ status: '0x1', gasUsed: `0x${(529_000).toString(16)}` })
    await account.settle(createState(GWEI, 1n))
    assert.equal(account.balanceDays, 20)
  })

  it("uses the receipt's gas and L1 fee, but not the base fee of a past spike", async () => {
    const { chain, account } = await startWithBalance()
    await account.send(createRequest(1), createState(100n * GWEI))
    const [effectiveGasPrice, l1Fee] = [100n * GWEI, 160_000n * GWEI].map((wei) => `0x${wei.toString(16)}`)
    chain.getReceipt = () => ({ status: '0x1', gasUsed: `0x${(40_000).toString(16)}`, effectiveGasPrice, l1Fee })
    await account.settle(createState(GWEI, 1n))
    assert.equal(account.balanceDays, 5)
  })

  it('ignores the high tips of several updates within one fee spike', async () => {
    const { clock, chain, account } = await startWithBalance()
    await account.send(createRequest(0), createState(GWEI))
    clock.compute(HOUR_MS)
    chain.tip = 100n * GWEI
    for (const round of [1, 2, 3]) {
      await account.send(createRequest(round), createState(GWEI, BigInt(round)))
      clock.compute(60_000)
    }
    assert.equal(account.balanceDays, 10 / 4)
  })

  it('ignores one high tip, and follows a lasting rise', async () => {
    const { clock, chain, account } = await startWithBalance()
    const days: (number | undefined)[] = []
    for (const [round, tip] of [0n, 4n * GWEI, 4n * GWEI].entries()) {
      chain.tip = tip
      await account.send(createRequest(round), createState(GWEI, BigInt(round)))
      days.push(account.balanceDays)
      clock.compute(DAY_MS)
    }
    assert.deepEqual(days, [10, 10, 2])
  })
})
