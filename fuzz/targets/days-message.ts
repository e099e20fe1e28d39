import type { Announcement } from '../../src/agreements/days/day-agreement.ts'
import { type DaysMessageContext, decodeDaysMessage } from '../../src/agreements/days/days-message-decoder.ts'
import { type DaysMessage, encodeDaysMessage } from '../../src/agreements/days/days-message.ts'
import { createCachingCurve } from '../../src/protocol/caching-curve.ts'
import { type StoredDay, toStoredDayJson } from '../../src/protocol/days/day-json.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  computePricesRoot,
  computeRecordId,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  getEndorsementDataToSign,
} from '../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../src/protocol/network.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import { createSettings } from '../../test/helpers/core/test-driver.ts'
import { signDay } from '../../test/helpers/protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, dave, round, testCurve } from '../../test/helpers/protocol/statements.ts'
import { type Target, assertRule } from '../target.ts'
import { assertRoundTrip, assertSigned, catchRejection, describeLists, sign } from './json-messages.ts'

const NETWORK = 'test-network'
const SIGNERS = [alice, bob, carol, dave]
const SETTINGS = createFixedSettings({ ...createSettings(SIGNERS), network: NETWORK, intervalMs: 600_000 })
const ROUNDS_PER_DAY = 144
const DAY = 20_100 as DayNumber
const EARLIER_DAY = (DAY - ANCESTOR_DELAY_DAYS) as DayNumber
const FIELD_NAMES = ['record', 'day', 'rounds', 'ids', 'closes', 'historyDays', 'signatures', 'signer', '__proto__']

/** The lists whose items are signed claims about a record, and what their signatures cover. */
const DATA_TO_SIGN = {
  announcements: getAnnouncementDataToSign,
  endorsements: getEndorsementDataToSign,
  confirmations: getConfirmationDataToSign,
} as const
type ClaimList = keyof typeof DATA_TO_SIGN

const EMPTY: DaysMessage = {
  network: NETWORK,
  has: [],
  needs: [],
  complete: [],
  earlier: new Map(),
  announcements: [],
  endorsements: [],
  confirmations: [],
  incomplete: [],
}

/** The messages with which nodes agree on the record of a day, and pass signed days on. */
export const daysMessage: Target = {
  name: 'days-message',
  description: 'messages about signed days: decoding and verification',
  format: 'json',
  words: [...FIELD_NAMES, NETWORK, 'ETH-USD', String(DAY), alice.address, dave.address],
  seeds() {
    const earlier = createDay(EARLIER_DAY, [])
    const day = createDay(DAY, [earlier])
    const claim = (list: ClaimList, signer: TestSigner): Announcement => {
      const { digest } = DATA_TO_SIGN[list](NETWORK, DAY, day.id)
      return { day: DAY, id: day.id, signer: signer.address, signature: sign(signer, digest) }
    }
    return [
      { ...EMPTY, has: [EARLIER_DAY], needs: [DAY] },
      { ...EMPTY, complete: [day], earlier: new Map([[EARLIER_DAY, earlier.record]]) },
      { ...EMPTY, complete: [earlier, day], confirmations: [claim('confirmations', dave)] },
      { ...EMPTY, announcements: [claim('announcements', alice)], endorsements: [claim('endorsements', bob)] },
      { ...EMPTY, incomplete: [{ ...day, signatures: new Map([[alice.address, sign(alice, day.id)]]) }] },
    ].map(encode)
  },
  createDecoder() {
    const context: DaysMessageContext = {
      curve: createCachingCurve(testCurve),
      yieldIfDue: () => Promise.resolve(),
      settings: SETTINGS,
      acceptedDays: new Set([DAY]),
      isMissing: () => true,
      isCurrentSigner: (signer) => SIGNERS.some(({ address }) => address === signer),
    }
    return async (input) => {
      const message = await catchRejection(decodeDaysMessage(input, context))
      if (message === undefined) return 'rejected'

      checkRecords(message)
      checkClaims(message)
      const decodedAgain = await decodeDaysMessage(encode(message), context)
      assertRoundTrip(decodedAgain, message)
      const { complete, incomplete, announcements, endorsements, confirmations } = message
      return describeLists({ complete, incomplete, announcements, endorsements, confirmations })
    }
  },
}

function checkRecords({ complete, incomplete }: DaysMessage): void {
  for (const { id, record, signatures } of [...complete, ...incomplete]) {
    assertRule(id === computeRecordId(record), "a record's id is its hash")
    assertSigned(id, signatures)
  }
  for (const { record, rounds, signatures } of complete) {
    assertRule(signatures.size >= SETTINGS.at(round(0)).minimumSigners, 'a complete record has enough signatures')
    assertRule(computePricesRoot(rounds) === record.prices, 'the rounds match their record')
  }
}

function checkClaims(message: DaysMessage): void {
  for (const list of Object.keys(DATA_TO_SIGN) as ClaimList[]) {
    for (const { day, id, signer, signature } of message[list]) {
      assertSigned(DATA_TO_SIGN[list](NETWORK, day, id).digest, [[signer, signature]])
    }
  }
}

function createDay(day: DayNumber, history: readonly StoredDay[]): StoredDay {
  const ids = ['ab', 'cd'].map((byte) => `0x${byte.repeat(32)}` as StatementId)
  const rounds = [0, 1].map((index) => ({ pair: 'ETH-USD', round: round(day * ROUNDS_PER_DAY + index), ids }))
  return signDay(day, rounds, { history })
}

function encode(message: DaysMessage): Uint8Array {
  const complete = message.complete.map(toStoredDayJson)
  return encodeDaysMessage({ ...message, complete, earlier: [...message.earlier.values()] })
}
