// `startLoneDayNode` runs alice's real `DayAgreementDriver` with a table and a signing history in memory. It has no
// peers: a test plays them with `send`.
//
// The clock is manual, and starts at noon of `TODAY`. A day has four rounds, and the table starts with one price of
// yesterday. The node computes and announces yesterday's record after 30 seconds. If alice is the only signer, it signs
// that record 10 seconds later.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { SimulatedDayTable } from '../../../../simulation/days/day-table.ts'
import { DayAgreementDriver } from '../../../../src/agreements/days/day-agreement-driver.ts'
import type { SigningChecks } from '../../../../src/agreements/days/open-days.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { DAY_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import type { DayNumber, UnsignedDay } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../core/test-driver.ts'
import { ManualClock } from '../../manual-clock.ts'
import { skipDayChecks } from '../../no-guards.ts'
import { signDay } from '../../protocol/signed-days.ts'
import { type TestSigner, alice, round, testCurve } from '../../protocol/statements.ts'
import { RecordingLogger } from '../../recorders.ts'

const ROUNDS_PER_DAY = 4
export const TODAY = 20_000 as DayNumber
export const YESTERDAY = (TODAY - 1) as DayNumber
export const YESTERDAYS_PRICE_ID = `0x${'1'.repeat(64)}` as StatementId
/** By then, the node has announced yesterday's record, but hasn't signed it. */
export const UNTIL_ANNOUNCED_MS = 35_000
/** Long enough for the node to sign and store every record that it is going to. */
export const UNTIL_IDLE_MS = 3 * MINUTE_MS

export function getFirstRound(day: number): Round {
  return round(day * ROUNDS_PER_DAY)
}

interface RecordOptions {
  readonly daysAgo: number
  readonly signers?: readonly TestSigner[]
  readonly ancestors?: readonly StoredDay[]
  /** Another pair makes it another record of the same day. */
  readonly pair?: string
}

/** Signs a record without prices, by default with alice's key. */
export function createRecord({
  daysAgo,
  signers = [alice],
  ancestors = [],
  pair = 'ETH-USD',
}: RecordOptions): StoredDay {
  const day = (TODAY - daysAgo) as DayNumber
  return signDay(day, [{ pair, round: getFirstRound(day), ids: [] }], { signers, history: ancestors })
}

export interface LoneDayNodeOptions extends Partial<SigningChecks> {
  /** The entries of GP_SIGNERS. */
  readonly signers?: readonly string[]
  readonly quorum?: number
  /** The quorum for records that other nodes have completed. */
  readonly acceptedQuorum?: number
  /** The records that are in the table at startup. */
  readonly stored?: readonly StoredDay[]
  /** The pair of the prices in the table. The only configured pair is ETH-USD. */
  readonly storedPair?: string
  readonly historyStartMs?: number
  readonly hasSeenOtherProcess?: () => boolean
}

export async function startLoneDayNode(t: TestContext, options: LoneDayNodeOptions = {}) {
  const { signers = [alice.address], quorum = 1, acceptedQuorum = quorum, ...otherOptions } = options
  const { stored = [], storedPair = 'ETH-USD', historyStartMs = 0, ...checks } = otherOptions
  const clock = new ManualClock({ wallMs: (TODAY + 0.5) * DAY_MS })
  const table = new SimulatedDayTable(storedPair)
  table.addStatement(getFirstRound(YESTERDAY), YESTERDAYS_PRICE_ID)
  for (const day of stored) await table.saveDay(day)

  const settings = {
    ...createSettings([]),
    intervalMs: DAY_MS / ROUNDS_PER_DAY,
    signers: parseReportedSigners(signers),
  }
  const key = createLocalSigner(testCurve, alice)
  /** The signing history. */
  const signed = new Map<DayNumber, UnsignedDay>()
  const driver = new DayAgreementDriver({
    ...skipDayChecks(clock),
    ...checks,
    clock,
    random: () => 0.5,
    logger: new RecordingLogger(),
    curve: testCurve,
    key,
    table,
    signingHistory: { load: () => signed, save: (day) => void signed.set(day.record.day, day) },
    getSigningHistoryStartMs: () => historyStartMs,
    settings: createFixedSettings({ ...settings, minimumSigners: quorum }),
    acceptedSettings: createFixedSettings({ ...settings, minimumSigners: acceptedQuorum }),
  })

  let handleRequest: RequestHandler
  driver.start({
    peers: () => [],
    onPeer: () => () => undefined,
    serve: (handler) => void (handleRequest = handler),
    request: () => assert.fail('there is no peer'),
  })
  t.after(() => driver.stop())

  /** Sends a peer's message with these JSON fields, and returns the JSON of the response. */
  async function send(fields: object) {
    const empty = { network: 'test-network', has: [], needs: [], complete: [], announcements: [], incomplete: [] }
    const response = await handleRequest(Buffer.from(JSON.stringify({ ...empty, ...fields })), 'peer')
    return JSON.parse(new TextDecoder().decode(response))
  }
  const listCompleteIds = () => driver.getSignedDays().map(({ id }) => id)
  return { clock, table, key, driver, signed, send, listCompleteIds }
}
