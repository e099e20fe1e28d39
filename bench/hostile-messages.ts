import { setTimeout as sleep } from 'node:timers/promises'
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { DAYS_PROTOCOL } from '../src/agreements/days/days-message.ts'
import { MEMBERS_PROTOCOL } from '../src/agreements/members/members-message.ts'
import { MAX_BUFFERED_BYTES_PER_PEER } from '../src/p2p/sync/buffered-bytes.ts'
import { type StoredDay, toSignedDayJson, toStoredDayJson } from '../src/protocol/days/day-json.ts'
import type { DayNumber, RoundContent } from '../src/protocol/days/day-record.ts'
import type { Round, StatementId } from '../src/protocol/statement.ts'
import { signDay } from '../test/helpers/protocol/signed-days.ts'
import { alice } from '../test/helpers/protocol/statements.ts'
import { sendPings } from './hostile-inputs.ts'
import { EMPTY_REQUESTS, type HostilePeer, encodeJson } from './hostile-peer.ts'
import { type Input, waitUntilClosed } from './input-cost.ts'
import { query } from './workbench.ts'

const KIB = 1024
const MIB = 1024 * KIB
const DAYS = DAYS_PROTOCOL.name
const NETWORK = 'bench'
const ID = `0x${'ab'.repeat(32)}` as StatementId
const ROUNDS_PER_DAY = 8_640
const TODAY = Math.floor(Date.now() / 86_400_000)
const HISTORY_DAYS = 3 * 365
/** The time for the node to read a long response. */
const RESPONSE_MS = 3_000

/** Costly messages in the JSON protocols, which are about signed days and about members. */
export const HOSTILE_MESSAGES: Readonly<Record<string, Input>> = {
  'a request of 31 MiB of {}': { send: (peer) => peer.request(DAYS, fillMessage(31 * MIB, '{}')) },
  'the longest requests': { send: (peer) => sendRequests(peer, encodeLongStrings()) },
  'unfinished requests': {
    async send(first, connectAgain) {
      const request = new BinaryWriter().bytes(encodeLongStrings()).finish()
      for (let peer = first; ; peer = await connectAgain()) {
        const stream = await peer.connection.newStream(DAYS)
        stream.send(request.subarray(0, -1))
        await sleep(RESPONSE_MS / 2)
      }
    },
  },
  'responses with empty objects': respondRepeatedly(encodeEmptyObjects),
  'responses with distinct keys': respondRepeatedly(encodeDistinctKeys),
  'responses with long keys': respondRepeatedly(encodeLongKeys),
  'responses with wide objects': respondRepeatedly(encodeWideObjects),
  'responses with fractions': respondRepeatedly(() => fillMessage(31 * MIB, `[${'0.5,'.repeat(70_000)}null]`)),
  'a missing day, many rounds': respondRepeatedly(() => encodeMissingDay({ rounds: createRounds(TODAY, 79_000, 4) })),
  'a missing day, many ids': respondRepeatedly(() => encodeMissingDay({ rounds: createRounds(TODAY, 20, 23_000) })),
  'a missing day, many ancestors': respondRepeatedly(encodeInventedAncestors),
  'requests for eight full days': {
    plan: { fillDatabase: (url) => insertDays(url, signRecentDays()) },
    async send(peer) {
      while (peer.connection.status === 'open') await sendRequests(peer, encodeJson(EMPTY_REQUESTS.days))
    },
  },
  'records with a long history': {
    plan: { fillDatabase: (url) => insertDays(url, signLongHistory()) },
    send: (peer) => sendRequests(peer, encodeInventedRecords()),
  },
  'responses with 15 MiB of versions': respondRepeatedly(encodeLongVersions, MEMBERS_PROTOCOL.name),
  'two responses, requests and pings': {
    responses: () => ({ [DAYS]: encodeLongStrings(), [MEMBERS_PROTOCOL.name]: encodeLongVersions() }),
    async send(peer) {
      await sleep(RESPONSE_MS)
      await sendRequests(peer, encodeEmptyObjects())
      await sendPings(peer)
      await waitUntilClosed(peer)
    },
  },
}

/** A node sends a request to every peer that connects. */
function respondRepeatedly(encodeResponse: () => Uint8Array, protocol: string = DAYS): Input {
  return {
    responses: () => ({ [protocol]: encodeResponse() }),
    async send(_peer, connectAgain) {
      for (;;) {
        await sleep(RESPONSE_MS)
        await connectAgain()
      }
    },
  }
}

/** Sends four batches, each with as many requests as a node accepts at a time. */
async function sendRequests(peer: HostilePeer, request: Uint8Array): Promise<void> {
  const length = Math.min(8, Math.floor(MAX_BUFFERED_BYTES_PER_PEER / request.length))
  for (let count = 0; count < 4; count++) {
    await Promise.allSettled(Array.from({ length }, () => peer.request(DAYS, request)))
    await sleep(100)
  }
}

/** Returns a message of about this length, whose announcements repeat `item`. A node has to parse each one before it can skip it. */
function fillMessage(bytes: number, item: string): Uint8Array {
  return encodeAnnouncements(`${item},`.repeat(bytes / (Buffer.byteLength(item) + 1)).slice(0, -1))
}

function encodeAnnouncements(items: string): Uint8Array {
  const otherFields = JSON.stringify({ ...EMPTY_REQUESTS.days, announcements: undefined }).slice(1, -1)
  return Buffer.from(`{${otherFields},"announcements":[${items}]}`)
}

// The items of the following messages are just within the limits for one piece of a message.

function encodeEmptyObjects(): Uint8Array {
  return fillMessage(28 * MIB, `[${'{},'.repeat(2_000)}0]`)
}

/** One character beyond Latin-1 doubles the memory for a string. */
function encodeLongStrings(): Uint8Array {
  return fillMessage(28 * MIB, JSON.stringify(Array(70_000).fill('€'.padEnd(24))))
}

/** V8 creates a hidden class for each of these objects. */
function encodeDistinctKeys(): Uint8Array {
  const items = Array.from({ length: 1_000 }, (_, itemIndex) => {
    const objects = Array.from({ length: 2_000 }, (__, index) => `{"${itemIndex}-${index}":0}`)
    return `[${objects.join()}]`
  })
  return encodeAnnouncements(items.join())
}

/** The keys differ only at their ends. */
function encodeLongKeys(): Uint8Array {
  const items = Array.from({ length: 1_900 }, (_, index) => `{"${String(index).padStart(16 * KIB - 1)}":0}`)
  return encodeAnnouncements(items.join())
}

/** V8 stores an object with this many keys as a hash table. */
function encodeWideObjects(): Uint8Array {
  const fields = Array.from({ length: 700 }, (_, index) => `"k${index}":0`)
  return fillMessage(31 * MIB, `[${`{${fields.join()}},`.repeat(100)}0]`)
}

function encodeLongVersions(): Uint8Array {
  const version = Object.fromEntries(Array.from({ length: 700 }, (_, index) => [`€${index}`, 0.5]))
  return encodeJson({ ...EMPTY_REQUESTS.members, versions: Array.from({ length: 1_750 }, () => ({ version })) })
}

/** Anybody can pass on a record with valid signatures, and replace the parts that have to be hashed to be checked. */
function encodeMissingDay(changes: object, earlier: readonly object[] = []): Uint8Array {
  const complete = [{ ...toStoredDayJson(signShortDay(TODAY - 1)), ...changes }]
  return encodeJson({ ...EMPTY_REQUESTS.days, complete, earlier })
}

function encodeInventedAncestors(): Uint8Array {
  const record = { ...signShortDay(0).record, closes: Array(100).fill(ID) }
  const historyDays = Array.from({ length: 4_000 }, (_, day) => day)
  const earlier = historyDays.map((day) => ({ ...record, day }))
  return encodeMissingDay({ historyDays }, earlier)
}

/** Each record lists other ancestors, so the node has to hash them all to find that they don't match. */
function encodeInventedRecords(): Uint8Array {
  const allDays = Array.from({ length: HISTORY_DAYS }, (_, index) => TODAY - index)
  const incomplete = Array.from({ length: 128 }, (_, index) => {
    const day = signDay((TODAY - 1) as DayNumber, createRounds(index, 1, 1), { network: NETWORK, signers: [alice] })
    return { ...toSignedDayJson(day), historyDays: allDays.toSpliced(-index, 1) }
  })
  return encodeJson({ ...EMPTY_REQUESTS.days, incomplete })
}

function createRounds(day: number, count: number, idsPerRound: number): readonly RoundContent[] {
  const ids = Array<StatementId>(idsPerRound).fill(ID)
  const firstRound = day * ROUNDS_PER_DAY
  return Array.from({ length: count }, (_, index) => ({ pair: 'ETH-Q1', round: (firstRound + index) as Round, ids }))
}

function signShortDay(day: number, history: readonly StoredDay[] = []): StoredDay {
  return signDay(day as DayNumber, createRounds(day, 1, 1), { network: NETWORK, history })
}

function signRecentDays(): readonly StoredDay[] {
  const days = Array.from({ length: 8 }, (_, index) => (TODAY - 1 - index) as DayNumber)
  return days.map((day) => signDay(day, createRounds(day, ROUNDS_PER_DAY, 4), { network: NETWORK }))
}

/** A node checks only the ancestors of its newest record, so the older records can do without. */
function signLongHistory(): readonly StoredDay[] {
  const ancestors = Array.from({ length: HISTORY_DAYS }, (_, index) => signShortDay(TODAY - 10 - HISTORY_DAYS + index))
  return [...ancestors, signShortDay(TODAY - 2, ancestors)]
}

async function insertDays(databaseUrl: string, days: readonly StoredDay[]): Promise<void> {
  const insert = `
    INSERT INTO signed_days (network, day, id, first_round, end_round, document, history_days, signatures, rounds)
    SELECT $1, day, id, day * $2, (day + 1) * $2, record, "historyDays", signatures, rounds
    FROM jsonb_to_recordset($3) AS (day bigint, id text, record jsonb, "historyDays" jsonb, signatures jsonb, rounds jsonb)`
  const rows = days.map((day) => ({ ...toStoredDayJson(day), day: day.record.day, id: day.id }))
  await query(databaseUrl, 'INSERT INTO networks VALUES ($1, $2)', [NETWORK, 86_400 / ROUNDS_PER_DAY])
  await query(databaseUrl, insert, [NETWORK, ROUNDS_PER_DAY, JSON.stringify(rows)])
}
