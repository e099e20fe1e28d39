import assert from 'node:assert/strict'
import { beforeEach, describe, it } from 'node:test'
import { LocalPrices } from '../../../../src/core/fetch/local-prices.ts'
import { RoundObserver } from '../../../../src/core/fetch/round-observer.ts'
import { type Observation, formatPrice } from '../../../../src/protocol/price.ts'
import { type Round, getRoundAt } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import {
  ScriptedFeed,
  failWith,
  hangUntilAborted,
  holdUntilReleased,
  createObservation,
  returnPrices,
} from '../../../helpers/core/sources/scripted-feed.ts'

const INTERVAL_MS = 600_000
/** The node starts 100 s into a round. */
const START_MS = Date.UTC(2025, 0, 1) + 100_000
const ROUND = getRoundAt(START_MS, INTERVAL_MS)

describe('RoundObserver', () => {
  let clock: ManualClock
  let feed: ScriptedFeed
  let prices: LocalPrices
  let logger: RecordingLogger
  let counters: RecordingCounters
  let proposed: { readonly observation: Observation; readonly round: Round }[]

  let isHeld: boolean
  let failure: (() => never) | undefined

  beforeEach(() => {
    isHeld = false
    failure = undefined
    clock = new ManualClock({ wallMs: START_MS, monoMs: 0 })
    feed = new ScriptedFeed(clock)
    logger = new RecordingLogger()
    counters = new RecordingCounters()
    proposed = []
  })

  function createObserver(
    options: { pairs?: readonly string[]; intervalMs?: number; random?: number } = {},
  ): RoundObserver {
    const settings = {
      intervalMs: options.intervalMs ?? INTERVAL_MS,
      at: () => ({ pairs: options.pairs ?? ['ETH-USD'], source: 'coinbase' }),
    }
    prices = new LocalPrices({ priceSource: feed, clock, logger, random: () => options.random ?? 0 }, settings)
    return new RoundObserver(
      {
        prices,
        clock,
        logger,
        counters,
        checkHold: () => (isHeld ? 'peers' : undefined),
        onObservation: (observation, round, holdReason) => {
          if (holdReason === undefined) proposed.push({ observation, round })
          failure?.()
        },
      },
      settings,
    )
  }

  async function startObserver(options: Parameters<typeof createObserver>[0] = {}): Promise<RoundObserver> {
    const observer = createObserver(options)
    observer.start()
    await clock.settle()
    return observer
  }

  const getRequestTimes = (): number[] => feed.calls.map(({ atMs }) => atMs)
  const getProposedRounds = (): number[] => proposed.map(({ round }) => round - ROUND)

  describe('with a working price feed', () => {
    it('requests and proposes one price at startup and one at the start of each round', async () => {
      const observer = await startObserver()
      assert.deepEqual(getRequestTimes(), [0])
      await clock.advance(499_999)
      assert.deepEqual(getRequestTimes(), [0])
      await clock.advance(1)
      await clock.advance(2 * INTERVAL_MS)
      assert.deepEqual(getRequestTimes(), [0, 500_000, 1_100_000, 1_700_000])
      assert.deepEqual(getProposedRounds(), [0, 1, 2, 3])
      assert.deepEqual(
        proposed.map(({ observation }) => getRoundAt(observation.observedAtMs, INTERVAL_MS) - ROUND),
        [0, 1, 2, 3],
      )
      assert.deepEqual(logger.at('warn'), [])
      await observer.stop()
    })

    it('sends one request per base currency and creates one proposal per pair', async () => {
      const observer = await startObserver({ pairs: ['ETH-USD', 'BTC-USD', 'ETH-EUR'] })
      assert.deepEqual(
        feed.calls.map(({ pairs }) => pairs),
        [['ETH-USD', 'ETH-EUR'], ['BTC-USD']],
      )
      assert.deepEqual(
        proposed.map(({ observation }) => observation.pair),
        ['ETH-USD', 'ETH-EUR', 'BTC-USD'],
      )
      await observer.stop()
    })

    it('requests a price for the next round immediately if started at the end of a round', async () => {
      clock = new ManualClock({ wallMs: (ROUND + 1) * INTERVAL_MS - 1, monoMs: 0 })
      feed = new ScriptedFeed(clock)
      const observer = await startObserver()
      await clock.advance(1)
      assert.deepEqual(getRequestTimes(), [0, 1])
      assert.deepEqual(getProposedRounds(), [0, 1])
      await observer.stop()
    })
  })

  async function startHolding(pairs = ['ETH-USD']): Promise<RoundObserver> {
    isHeld = true
    return startObserver({ pairs })
  }

  /** The observer notices the release a second later. */
  async function releaseAfter(ms: number): Promise<void> {
    await clock.advance(ms)
    assert.deepEqual(proposed, [])
    isHeld = false
    await clock.advance(1_000)
  }

  const getProposedTimes = () => proposed.map(({ observation }) => observation.observedAtMs - START_MS)

  describe('with a hold', () => {
    it('proposes the held price if it is 45 s old', async () => {
      const observer = await startHolding()
      await releaseAfter(44_000)
      assert.deepEqual([getRequestTimes(), getProposedTimes()], [[0], [0]])
      await observer.stop()
    })

    it('replaces an older price, but only after the hold', async () => {
      const observer = await startHolding()
      await releaseAfter(45_000)
      assert.deepEqual([getRequestTimes(), getProposedTimes()], [[0, 46_000], [46_000]])
      await observer.stop()
    })

    it('replaces a price from before the clock was set back', async () => {
      const observer = await startHolding()
      clock.jumpWall(-50_000)
      await releaseAfter(0)
      assert.deepEqual(getProposedTimes(), [-49_000])
      await observer.stop()
    })

    it('retries a failed pair only after the hold', async () => {
      feed.next(returnPrices({ without: ['ETH-EUR'] }))
      const observer = await startHolding(['ETH-EUR', 'ETH-USD'])
      await releaseAfter(20_000)
      assert.deepEqual(
        [getRequestTimes(), getProposedTimes()],
        [
          [0, 21_000],
          [0, 21_000],
        ],
      )
      await observer.stop()
    })

    it("drops the held price at the round's end, and doesn't blame the source", async () => {
      const observer = await startHolding()
      await releaseAfter(500_000)
      assert.deepEqual([getRequestTimes(), getProposedRounds()], [[0, 500_000], [1]])
      assert.equal(counters.count('gp_rounds_missed_total', { pair: 'ETH-USD' }), 0)
      await observer.stop()
    })
  })

  describe('when the price feed fails', () => {
    it('retries in the same round with exponential backoff up to 30 s', async () => {
      feed.next(...Array.from({ length: 8 }, () => failWith()))
      const observer = await startObserver({ random: 0 })
      await clock.advance(120_000)
      assert.deepEqual(
        getRequestTimes().map((ms) => Math.round(ms / 1_000)),
        [0, 1, 3, 7, 15, 31, 61, 91],
      )
      await clock.advance(1_000)
      assert.deepEqual(getProposedRounds(), [0])
      await observer.stop()
    })

    it('randomizes the backoff', async () => {
      feed.next(failWith(), failWith(), failWith())
      const observer = await startObserver({ random: 1 })
      await clock.advance(10_000)
      assert.deepEqual(getRequestTimes(), [0, 500, 1_500, 3_500])
      await observer.stop()
    })

    it('retries until the end of the round and starts the next round on time', async () => {
      feed.always = failWith()
      const observer = await startObserver({ random: 0.5 })
      await clock.advance(499_999)
      const last = feed.calls.at(-1)
      assert.ok(last !== undefined && last.atMs > 470_000)
      feed.always = returnPrices()
      await clock.advance(1)
      assert.equal(feed.calls.at(-1)?.atMs, 500_000)
      assert.deepEqual(getProposedRounds(), [1])
      await observer.stop()
    })

    it('retries several times in a round of one second', async () => {
      feed.always = failWith()
      const observer = await startObserver({ intervalMs: 1_000, random: 0.5 })
      await clock.advance(999)
      assert.ok(feed.calls.length >= 5, `${feed.calls.length} attempts`)
      await observer.stop()
    })

    it('does not delay other base currencies when one fails', async () => {
      feed.next(failWith())
      const observer = await startObserver({ pairs: ['ETH-USD', 'BTC-USD'] })
      assert.deepEqual(
        proposed.map(({ observation }) => observation.pair),
        ['BTC-USD'],
      )
      await observer.stop()
    })

    it('proposes valid pairs immediately and requests only the others again', async () => {
      feed.next(returnPrices({ without: ['ETH-USD'] }))
      const observer = await startObserver({ pairs: ['ETH-USD', 'ETH-EUR'] })
      assert.deepEqual(
        proposed.map(({ observation }) => observation.pair),
        ['ETH-EUR'],
      )
      await clock.advance(1_000)
      assert.deepEqual(
        feed.calls.map(({ pairs }) => pairs),
        [['ETH-USD', 'ETH-EUR'], ['ETH-USD']],
      )
      assert.deepEqual(
        proposed.map(({ observation }) => observation.pair),
        ['ETH-EUR', 'ETH-USD'],
      )
      await observer.stop()
    })

    it("proposes a price that was fetched to check another signer's proposal", async () => {
      feed.next(failWith(), failWith(), failWith(), failWith())
      const observer = await startObserver()
      await clock.advance(10_000)
      const observedAtMs = clock.now().wallMs
      await prices.getNearest('ETH-USD', { observedAtMs, withinMs: 0, untilMs: observedAtMs + 1 })
      await clock.settle()
      assert.deepEqual(getProposedRounds(), [0])
      assert.deepEqual(getRequestTimes(), [0, 1_000, 3_000, 7_000, 10_000])
      await clock.advance(10_000)
      assert.equal(feed.calls.length, 5)
      await observer.stop()
    })

    it('neither proposes nor counts as evidence a price that was requested before the round', async () => {
      const observer = await startObserver()
      const roundStartMs = (ROUND + 1) * INTERVAL_MS
      await clock.advance(roundStartMs - 4_000 - clock.now().wallMs)
      const early = holdUntilReleased(returnPrices({ price: '3000' }))
      feed.next(early.step, returnPrices({ price: '2975' }))
      const period = { observedAtMs: roundStartMs, withinMs: 60_000 }
      void prices.getNearest('ETH-USD', { ...period, untilMs: roundStartMs + 60_000 })
      await clock.advance(4_100)
      early.release()
      await clock.advance(2_000)

      const inRound = prices.list('ETH-USD', period).filter(({ observedAtMs }) => observedAtMs >= roundStartMs)
      assert.deepEqual(
        [...inRound, ...proposed.slice(1).map(({ observation }) => observation)].map(({ price }) => formatPrice(price)),
        ['2975', '2975'],
      )
      await observer.stop()
    })

    it('does not report a failure for a pair that the in-flight request does not include', async () => {
      const observer = createObserver({ pairs: ['ETH-USD', 'ETH-EUR'] })
      const earlier = holdUntilReleased(returnPrices())
      feed.next(earlier.step, failWith())
      const retry = { firstMs: 1_000, capMs: 1_000 }
      const { signal } = new AbortController()
      void prices
        .getQueue('ETH', ROUND)
        .poll({ pairs: () => ['ETH-USD'], retry, spacingMs: 0, signal })
        .next()
      observer.start()
      earlier.release()
      await clock.settle()
      assert.deepEqual(logger.at('warn'), [])
      await clock.advance(1_000)
      assert.match(logger.at('warn').join(), /^the source is unreachable\. .*ETH-EUR/)
      await clock.advance(2_000)
      assert.deepEqual(
        feed.calls.map(({ pairs }) => pairs),
        [['ETH-USD'], ['ETH-EUR'], ['ETH-EUR']],
      )
      await observer.stop()
    })

    it('logs one warning with the reason per round, and a message on recovery', async () => {
      feed.next(failWith('timeout'), failWith('timeout'), failWith('timeout'))
      const observer = await startObserver()
      await clock.advance(10_000)
      const [warning, ...more] = logger.at('warn')
      assert.match(warning ?? '', new RegExp(`^the source is timeout\\. .*ETH-USD .* ${ROUND} .* 1\\.0 s$`))
      assert.deepEqual(more, [])
      assert.equal(logger.at('debug').length, 2)
      assert.match(logger.at('info').join('\n'), /^.* ETH-USD\b.* 3 .*$/)
      feed.next(failWith('timeout'))
      await clock.advance(500_000)
      assert.match(logger.at('info')[1] ?? '', / ETH-USD\b.* 1 /)
      await observer.stop()
    })

    it('logs the retry delay, which the source may have specified', async () => {
      feed.next(failWith('rate-limited', 45_000))
      const observer = await startObserver()
      assert.equal(logger.lines.find(({ level }) => level === 'warn')?.facts?.['retryInMs'], 45_000)
      await observer.stop()
    })

    it('logs the reason for an invalid pair', async () => {
      feed.next(returnPrices({ without: ['ETH-USD'] }))
      const observer = await startObserver({ pairs: ['ETH-USD', 'ETH-EUR'] })
      assert.match(logger.at('warn')[0] ?? '', /^the source has no ETH-USD\. .*ETH-USD/)
      await observer.stop()
    })

    it('counts a missed round and logs another warning in the next round', async () => {
      feed.always = failWith()
      const observer = await startObserver()
      await clock.advance(500_000)
      assert.equal(logger.at('warn').length, 2)
      assert.equal(counters.count('gp_rounds_missed_total', { pair: 'ETH-USD' }), 1)
      feed.always = returnPrices()
      await clock.advance(1_000)
      assert.match(logger.at('info').at(-1) ?? '', / ETH-USD\b.* \d+ /)
      await observer.stop()
    })

    it('logs an unexpected exception from the feed as an error and retries', async () => {
      feed.next(() => Promise.reject(new TypeError('a bug')))
      const observer = await startObserver()
      assert.equal(logger.at('error').length, 1)
      await clock.advance(1_000)
      assert.deepEqual(getProposedRounds(), [0])
      await observer.stop()
    })
  })

  it('logs an exception from the observation handler as an error and continues with the next round', async () => {
    failure = () => assert.fail('the disk is full')
    const observer = await startObserver()
    assert.equal(logger.at('error').length, 1)
    failure = undefined
    await clock.advance(500_000)
    assert.deepEqual(getProposedRounds(), [0, 1])
    await observer.stop()
  })

  describe('when the price feed is rate-limited', () => {
    it('does not retry before the time given by the feed', async () => {
      feed.next(failWith('rate-limited', 45_000))
      const observer = await startObserver()
      await clock.advance(44_999)
      assert.deepEqual(getRequestTimes(), [0])
      await clock.advance(1)
      assert.deepEqual(getRequestTimes(), [0, 45_000])
      assert.deepEqual(getProposedRounds(), [0])
      await observer.stop()
    })

    it('uses the backoff if it is longer than the delay requested by the feed', async () => {
      feed.next(failWith('rate-limited', 0), failWith('rate-limited', 0))
      const observer = await startObserver({ random: 0.5 })
      await clock.advance(3_000)
      assert.deepEqual(getRequestTimes(), [0, 750, 2_250])
      await observer.stop()
    })

    it('respects a wait that extends into the next round', async () => {
      feed.next(failWith('rate-limited', 520_000))
      const observer = await startObserver()
      await clock.advance(519_999)
      assert.deepEqual(getRequestTimes(), [0])
      await clock.advance(1)
      assert.deepEqual(getRequestTimes(), [0, 520_000])
      assert.deepEqual(getProposedRounds(), [1])
      await observer.stop()
    })
  })

  describe('late responses', () => {
    it('aborts a request at the end of its round and starts the next round on time', async () => {
      feed.next(hangUntilAborted())
      const observer = await startObserver()
      await clock.advance(500_000)
      assert.equal(feed.calls[0]?.signal.aborted, true)
      assert.deepEqual(getRequestTimes(), [0, 500_000])
      assert.deepEqual(getProposedRounds(), [1])
      await observer.stop()
    })

    it('does not propose a price received after the end of its round', async () => {
      const late = holdUntilReleased(returnPrices({ price: '1' }))
      feed.next(late.step)
      const observer = await startObserver()
      await clock.advance(500_000)
      late.release()
      await clock.settle()
      assert.deepEqual(
        proposed.map(({ observation }) => observation.price),
        [createObservation('ETH-USD', '3021.455', 0).price],
      )
      await observer.stop()
    })

    it('drops an observation made after the end of the round, even if the round timer has not fired yet', async () => {
      const late = holdUntilReleased(returnPrices())
      feed.next(late.step)
      const observer = await startObserver()
      clock.jumpWall(INTERVAL_MS)
      late.release()
      await clock.settle()
      assert.deepEqual(proposed, [])
      assert.equal(counters.count('gp_observations_late_total', { pair: 'ETH-USD' }), 1)
      assert.deepEqual(logger.at('warn'), [])
      await clock.advance(30_000)
      assert.deepEqual(getProposedRounds(), [1])
      await observer.stop()
    })
  })

  describe('when the wall clock jumps', () => {
    it('detects the new round within 30 s after a jump forward', async () => {
      const observer = await startObserver()
      clock.jumpWall(5 * INTERVAL_MS)
      await clock.advance(30_000)
      assert.deepEqual(getProposedRounds(), [0, 5])
      await observer.stop()
    })

    it('does not retry for an expired round after a jump forward during a backoff', async () => {
      feed.next(failWith())
      const observer = await startObserver()
      clock.jumpWall(5 * INTERVAL_MS)
      await clock.advance(29_999)
      assert.deepEqual(getRequestTimes(), [0])
      await clock.advance(1)
      assert.deepEqual(getProposedRounds(), [5])
      await observer.stop()
    })

    it('requests the price again after a jump within a round, and starts the next round on time', async () => {
      const observer = await startObserver()
      clock.jumpWall(100_000)
      await clock.advance(400_000)
      assert.deepEqual(getRequestTimes(), [0, 30_000, 400_000])
      assert.deepEqual(getProposedRounds(), [0, 0, 1])
      assert.equal(counters.count('gp_rounds_missed_total', { pair: 'ETH-USD' }), 0)
      await observer.stop()
    })

    it('does not request the price again when the clock is corrected by a few seconds', async () => {
      const observer = await startObserver()
      clock.jumpWall(9_000)
      await clock.advance(490_999)
      assert.deepEqual(getRequestTimes(), [0])
      await observer.stop()
    })

    it('observes a price in every round after a clock that was ahead is corrected', async () => {
      const observer = await startObserver()
      clock.jumpWall(12 * INTERVAL_MS)
      await clock.advance(60_000)
      clock.jumpWall(-12 * INTERVAL_MS)
      await clock.advance(3 * INTERVAL_MS)
      assert.deepEqual(getProposedRounds(), [0, 12, 0, 1, 2, 3])
      await observer.stop()
    })

    it('logs a warning after a jump back', async () => {
      const observer = await startObserver()
      await clock.advance(500_000)
      clock.jumpWall(-INTERVAL_MS)
      await clock.advance(2 * INTERVAL_MS)
      assert.deepEqual(getProposedRounds(), [0, 1, 0, 1, 2])
      assert.equal(logger.at('warn').length, 1)
      await observer.stop()
    })
  })

  describe('starting and stopping', () => {
    it('ignores a second start', async () => {
      const observer = createObserver()
      observer.start()
      observer.start()
      await clock.advance(500_000)
      assert.deepEqual(getRequestTimes(), [0, 500_000])
      await observer.stop()
    })

    it('aborts pending requests on stop, leaves no timer and counts no missed round', async () => {
      feed.always = hangUntilAborted()
      const observer = await startObserver()
      await observer.stop()
      await observer.stop()
      assert.equal(feed.calls[0]?.signal.aborted, true)
      assert.equal(clock.pending, 0)
      assert.equal(counters.count('gp_rounds_missed_total', { pair: 'ETH-USD' }), 0)
      assert.deepEqual([...logger.at('warn'), ...logger.at('info')], [])
    })

    it('waits on stop for a response that is being processed', async () => {
      const slow = holdUntilReleased(returnPrices())
      feed.next(slow.step)
      const observer = await startObserver()
      let stopped = false
      const stopping = Promise.all([observer.stop(), prices.stop()]).then(() => (stopped = true))
      await clock.settle()
      assert.equal(stopped, false)
      slow.release()
      await stopping
      assert.deepEqual(proposed, [])
    })

    it('cancels a backoff on stop', async () => {
      feed.always = failWith()
      const observer = await startObserver()
      await observer.stop()
      assert.equal(clock.pending, 0)
    })

    it('can be restarted, and requests the price again in the same round', async () => {
      const observer = await startObserver()
      await observer.stop()
      observer.start()
      await clock.advance(500_000)
      assert.deepEqual(getProposedRounds(), [0, 0, 1])
      await observer.stop()
    })
  })
})
