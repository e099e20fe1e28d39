import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type TestContext, describe, it } from 'node:test'
import { DayTimestamper, type VerifiedTimestamp } from '../../../../src/agreements/days/day-timestamper.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/lib/time.ts'
import type { SignedDay } from '../../../../src/protocol/days/day-record.ts'
import { toBase64, toHex } from '../../../../src/protocol/hex.ts'
import { encodeTimestampRequest } from '../../../../src/protocol/timestamps/timestamp.ts'
import { defer } from '../../../helpers/defer.ts'
import { startLoginProxy } from '../../../helpers/lib/http/login-proxy.ts'
import { AUTHORIZATION, CREDENTIALS, serve } from '../../../helpers/lib/http/password-server.ts'
import { createLookupError, mockSlowDns, withHostName } from '../../../helpers/lib/slow-dns.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { createSampleDays } from '../../../helpers/db/verify/sample-archive.ts'
import {
  type TimeStampAuthority,
  WITHOUT_OPENSSL,
  createAuthority,
  serveStamps,
} from '../../../helpers/protocol/timestamp-authority.ts'
import { until } from '../../../helpers/until.ts'

const FIRST = 20_000
const { days: DAYS } = createSampleDays({ first: FIRST, count: 14, hasPair: (_, round) => round % 144 === 0 })
const CURVE = { curve: 'P-256' }

/** Pauses are over at once. */
class ImpatientClock extends ManualClock {
  readonly pauses: number[] = []

  override async sleep(delayMs: number): Promise<void> {
    this.pauses.push(delayMs)
    this.compute(delayMs)
  }
}

/** Changes a byte of a request, counted from its end. */
const changeByte = (offsetFromEnd: number) => (request: Uint8Array) =>
  request.with(-offsetFromEnd, (request.at(-offsetFromEnd) ?? 0) ^ 1)

interface Setting {
  readonly servers: readonly string[]
  readonly trusted: TimeStampAuthority
  /** By how much the clock of the node is behind that of this machine at first. */
  readonly behindMs?: number
  readonly stamps?: VerifiedTimestamp[]
}

function createStamper(t: TestContext, { servers, trusted, behindMs = 0, stamps = [] }: Setting) {
  const [clock, logger] = [new ImpatientClock({ wallMs: Date.now() - behindMs }), new RecordingLogger()]
  const node = { days: DAYS.slice(0, 1) as readonly SignedDay[], queries: 0 }
  const stamper = new DayTimestamper({
    clock,
    logger,
    random: () => 0.5,
    servers: servers.map((url) => new URL(url)),
    roots: [toBase64(trusted.root)],
    getSignedDays: () => node.days,
    table: {
      readTimestampedDays: async () => (node.queries++, stamps),
      saveTimestamp: async (stamp) => void stamps.push(stamp),
    },
  })
  defer(t, () => stamper.stop())
  return { stamper, clock, logger, node, stamps, stamped: () => stamps.map(({ day }) => day - FIRST) }
}

describe('a node with a timestamp server', { skip: WITHOUT_OPENSSL }, () => {
  it('timestamps a record and its signatures automatically, and sends only a hash', async (t) => {
    const trusted = await createAuthority(t, CURVE)
    const requests: Uint8Array[] = []
    const url = await serveStamps(t, (request) => (requests.push(request), trusted.stamp(request)))
    const { clock, stamps, stamper } = createStamper(t, { servers: [url], trusted })
    await clock.advance(60_000)
    const text = (await until(() => stamps[0]?.text, 'a stamp is stored')) ?? ''
    const { record, signatures } = JSON.parse(text)
    assert.deepEqual([record, signatures.length], [DAYS[0]?.record, 3])
    const [request = new Uint8Array()] = requests
    const hash = toHex(createHash('sha256').update(text).digest())
    assert.deepEqual(new Uint8Array(request), encodeTimestampRequest(hash, toHex(request.subarray(-11, -3))))
    assert.equal(stamper.getProblem(), undefined)
    stamper.stop()
    assert.equal(clock.pending, 0)
  })

  it("uses the server's last address while the name servers fail, and mentions them if there is none", async (t) => {
    const dns = mockSlowDns(t)
    const trusted = await createAuthority(t, CURVE)
    const { host } = await serve(t, (_, response) => response.writeHead(503, { connection: 'close' }).end())
    async function getProblem(dnsResult: string | Error): Promise<string> {
      const { stamper } = createStamper(t, { servers: [withHostName(`http://${host}`, 'timestamps.test')], trusted })
      const check = stamper.check()
      await dns.waitForLookup()
      dns.answer(dnsResult)
      await check
      return stamper.getProblem() ?? ''
    }

    assert.match(await getProblem(createLookupError('EAI_AGAIN')), /resolv\.conf/)
    assert.match(await getProblem('127.0.0.1'), /HTTP 503/)
    assert.match(await getProblem(createLookupError('EAI_AGAIN')), /HTTP 503/)
  })

  it('follows no redirect, which could pass on its password', async (t) => {
    const other = await serve(t)
    const first = await serve(t, (_, response) => response.writeHead(307, { location: `http://${other.host}/` }).end())
    const trusted = await createAuthority(t, CURVE)
    await createStamper(t, { servers: [`http://${CREDENTIALS}@${first.host}`], trusted }).stamper.check()
    assert.deepEqual([first.authorizations, other.authorizations], [[AUTHORIZATION], []])
  })

  it("decodes a proxy's login, and names the variable if it is refused", async (t) => {
    const trusted = await createAuthority(t, CURVE)
    const proxy = await startLoginProxy(t, 'nobody')
    t.mock.property(process, 'env', { HTTPS_PROXY: `http://jo:P%40ss@${proxy.host}` })
    const { stamper, logger } = createStamper(t, { servers: ['https://timestamps.invalid'], trusted })
    await stamper.check()
    assert.deepEqual(proxy.logins, ['jo:P%40ss', 'jo:P@ss'])
    assert.match(JSON.stringify(logger.lines), /HTTPS_PROXY/)
  })

  it('timestamps only the last eight days when it starts late, once each and 15 seconds apart', async (t) => {
    const trusted = await createAuthority(t, CURVE)
    const times: number[] = []
    const url = await serveStamps(t, (request) => (times.push(clock.now().monoMs), trusted.stamp(request)))
    const { stamper, clock, node, stamps, stamped } = createStamper(t, { servers: [url], trusted })
    node.days = DAYS.toReversed()
    await stamper.check()
    assert.deepEqual(stamped(), [6, 7, 8, 9, 10, 11, 12, 13])
    assert.ok(times.slice(1).every((ms, index) => ms - (times[index] ?? ms) >= 15_000))
    // Another node with the same database.
    const other = createStamper(t, { servers: [url], trusted, stamps })
    other.node.days = DAYS
    await other.stamper.check()
    assert.equal(times.length, 8)
    assert.equal(other.node.queries, 1)
  })

  it('retries an unavailable server every hour, reports it after three days, and catches up', async (t) => {
    const trusted = await createAuthority(t, CURVE)
    let [isDown, requests] = [true, 0]
    const url = await serveStamps(t, (request, response) => {
      requests++
      return isDown ? void response.writeHead(503).end() : trusted.stamp(request)
    })
    const last = { day: DAYS[0]?.record.day, text: '', token: '', timeMs: Date.now() - 4 * DAY_MS } as VerifiedTimestamp
    const setting = { servers: [url], trusted, behindMs: 4 * DAY_MS, stamps: [last] }
    const { stamper, clock, node, stamped, logger } = createStamper(t, setting)
    node.days = DAYS.slice(0, 5)
    for (let halves = 0; halves < 4 * 48; halves++) {
      await stamper.check()
      if (halves === 3 * 48 - 1) assert.equal(stamper.getProblem(), undefined)
      clock.compute(HOUR_MS / 2)
    }
    assert.deepEqual([requests, logger.at('warn').length], [4 * 24, 4 * 24])
    assert.match(stamper.getProblem() ?? '', /^the last timestamp is from .*HTTP 503.*GP_TIMESTAMPURL/)
    isDown = false
    await stamper.check()
    assert.deepEqual([stamped(), stamper.getProblem()], [[0, 1, 2, 3, 4], undefined])
  })

  it('names a server with credentials only in the log, because its host could be part of the password', async (t) => {
    const trusted = await createAuthority(t, CURVE)
    const { host } = new URL(await serveStamps(t, (_, response) => void response.writeHead(401).end()))
    const { stamper, clock, logger } = createStamper(t, { servers: [`http://ada:P@${host}`], trusted })
    await stamper.check()
    clock.compute(4 * DAY_MS)

    const problem = stamper.getProblem() ?? ''
    assert.match(problem, /HTTP 401/)
    assert.ok(!problem.includes(host), problem)
    assert.ok(JSON.stringify(logger.at('warn')).includes(host))
  })

  it('tries the next server after a pause when one is slow, and warns about the slow one', async (t) => {
    const trusted = await createAuthority(t, CURVE)
    const slow = await serveStamps(t, (_, response) => {
      response.write('0', () => void clock.advance(30_000))
      return undefined
    })
    const good = await serveStamps(t, (request) => trusted.stamp(request))
    const { stamper, clock, logger, stamped } = createStamper(t, { servers: [slow, good], trusted })
    await stamper.check()
    assert.deepEqual([stamped(), clock.pauses], [[0], [15_000]])
    assert.deepEqual(
      logger.at('warn').map((warning) => warning.includes(new URL(slow).host)),
      [true],
    )
    assert.equal(stamper.getProblem(), undefined)
  })

  const INVALID_RESPONSES = {
    'the wrong nonce': { change: changeByte(4), reason: /another request/ },
    'the wrong hash': { change: changeByte(20), reason: /different data/ },
    'an unknown root': { isUnknown: true, reason: /Local Trust GmbH is not a trusted authority.*GP_TIMESTAMPROOTS/ },
    'an expired certificate': { days: -1, reason: /expired/ },
    'a clock that is an hour ahead': { behindMs: HOUR_MS, reason: /clocks is wrong/ },
    'a clock that is an hour behind': { behindMs: -HOUR_MS, reason: /clocks is wrong/ },
    'a web page': { response: Buffer.from('<h1>Log in</h1>'), reason: /returned an invalid timestamp/ },
  }
  for (const [name, testCase] of Object.entries(INVALID_RESPONSES)) {
    it(`rejects a response with ${name}, and explains why`, async (t) => {
      const { reason, ...options } = { change: (bytes: Uint8Array) => bytes, response: undefined, ...testCase }
      const authority = await createAuthority(t, { ...CURVE, ...options })
      const trusted = 'isUnknown' in options ? await createAuthority(t, CURVE) : authority
      const url = await serveStamps(t, (request) => options.response ?? authority.stamp(options.change(request)))
      const servers = [url.replace('//', '//user:secret@')]
      const { stamper, stamps, logger } = createStamper(t, { ...options, servers, trusted })
      await stamper.check()
      assert.deepEqual(stamps, [])
      assert.match(stamper.getProblem() ?? '', reason)
      assert.match(logger.at('warn').join(), reason)
      assert.doesNotMatch(logger.at('warn').join(), /secret/)
    })
  }
})
