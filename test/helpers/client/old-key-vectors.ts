// The calls in test/vectors/client-calls.json in which two current keys of four and a retired key forge records.
import { DAY_MS } from '../../../src/lib/time.ts'
import { DAY_INDEX_PATH, VERSIONS_PATH, createDayIndex, getDayFilePath } from '../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { toSignedVersionJson } from '../../../src/protocol/members/version-json.ts'
import {
  FEED,
  INDEX_SETTINGS,
  type RecordProofs,
  createClose,
  proveByRecord,
  signEmptyDay,
} from '../protocol/forged-records.ts'
import { HISTORIES, KEYS, NEWEST_DAY, NEW_DAY, OLD_DAY } from '../protocol/member-histories.ts'
import { attest } from '../protocol/statements.ts'
import type { CallCase, CallVectors, VectorNode } from './call-vectors.ts'
import { toRow } from './vector-network.ts'

const { versions, old, current } = HISTORIES['one member of four was replaced']
const COALITION = KEYS.slice(0, 3)
const options = { pin: versions[1].id }
const VERSIONS = 'versions after a replacement'

const files: Record<string, CallVectors['files'][string]> = {
  [VERSIONS]: { [VERSIONS_PATH]: versions.map(toSignedVersionJson) },
}

function addArchive(name: string, content: CallVectors['files'][string]): VectorNode {
  files[name] = content
  return { files: [VERSIONS, name] }
}

function forge(day: number, recordDay: number, signedDay: number): RecordProofs {
  return proveByRecord(createClose(day, '9999'), { signers: COALITION, recordDay, signedDay })
}

function readDay(day: number): Pick<CallCase, 'call' | 'times' | 'options'> {
  return { call: 'prices', times: [day, day + 1].map((start) => new Date(start * DAY_MS).toISOString()), options }
}

const getPath = (day: DayNumber): string => getDayFilePath(FEED.pair, day, FEED.network)

// The real records are more than eight days apart.
const realOld = proveByRecord(createClose(OLD_DAY, '3000'), { signers: old.keys, recordDay: OLD_DAY })
const realNew = proveByRecord(createClose(NEW_DAY, '3020'), { signers: current.keys, recordDay: NEW_DAY })
const realDays = [realOld.day, realNew.day]
const realIndex = createDayIndex([...realDays, signEmptyDay(NEWEST_DAY, current.keys, realDays)], INDEX_SETTINGS)
const honest = addArchive('real days around a replacement', {
  ...realOld.files,
  ...realNew.files,
  [DAY_INDEX_PATH]: realIndex,
})
const renamed = addArchive('a real record in an index with another network name', {
  [DAY_INDEX_PATH]: { ...createDayIndex([realOld.day], INDEX_SETTINGS), network: 'other', days: {} },
})

const laterRecord = addArchive("a later day in an old record's history", forge(NEW_DAY, NEW_DAY, OLD_DAY).files)
const laterPrice = addArchive("a later day's price in an old record", forge(NEW_DAY, OLD_DAY, OLD_DAY).files)
const rivalProofs = forge(OLD_DAY, OLD_DAY, OLD_DAY + 8)
const rival = addArchive('a rival record of an old day', rivalProofs.files)
const oldArchive = addArchive('an archive that ends on the old day', realOld.files)

/** An index that ends after the real one, and whose history omits all real days. */
const emptyHistory = signEmptyDay(NEWEST_DAY + 1, COALITION, [])
const newerIndex = createDayIndex([emptyHistory], INDEX_SETTINGS)
const unconfirmed = addArchive('a newer history by too few signers', { [DAY_INDEX_PATH]: newerIndex })
const corrupt = addArchive('a newer history without signatures', {
  [DAY_INDEX_PATH]: { ...newerIndex, signed: [{ record: emptyHistory.record }] },
})

const newest = createClose(NEWEST_DAY + 1, '3031', current.keys)
const rows = {
  'from the pinned source': toRow(newest),
  'from another source': toRow(attest({ ...newest.statement, source: 'kraken' }, ...current.keys)),
}
const readLatest = { call: 'latestPrice', options: { ...options, maxAgeMs: 1_000 * DAY_MS } } as const

const cases: readonly CallCase[] = [
  {
    name: 'an old day of a network that went weeks without a record',
    ...readDay(OLD_DAY),
    nodes: [honest],
    expected: { prices: ['3000'] },
  },
  {
    name: 'a real record that looks like a rival, because an index has another network name',
    ...readDay(OLD_DAY),
    nodes: [honest, renamed],
    expected: { prices: ['3000'] },
  },
  {
    name: "a later day in an old record's history, before an honest archive",
    ...readDay(NEW_DAY),
    nodes: [laterRecord, honest],
    expected: { prices: ['3020'], invalidNodes: [0] },
  },
  {
    name: "a later day in an old record's history, on the only node",
    ...readDay(NEW_DAY),
    nodes: [{ ...laterRecord, rows: ['from the pinned source'] }],
    expected: { prices: [], invalidNodes: [0] },
  },
  {
    name: "a later day's price in an old record",
    ...readDay(OLD_DAY),
    nodes: [laterPrice],
    expected: { code: 'invalid' },
  },
  {
    name: 'a rival record of an old day, before an archive with a newer history',
    ...readDay(OLD_DAY),
    nodes: [rival, honest],
    expected: { prices: ['3000'], invalidNodes: [0] },
  },
  {
    name: 'a rival record of an old day, after an archive with a newer history whose file fails once',
    ...readDay(OLD_DAY),
    nodes: [{ ...honest, failsOnce: getPath(OLD_DAY) }, rival],
    expected: { prices: ['3000'], invalidNodes: [1] },
  },
  {
    name: 'a rival record of an old day, before an archive that ends on that day and whose file fails once',
    ...readDay(OLD_DAY),
    nodes: [rival, { ...oldArchive, failsOnce: getPath(OLD_DAY) }],
    expected: { code: 'invalid' },
  },
  {
    name: 'a rival record of an old day, before an archive that ends on that day',
    ...readDay(OLD_DAY),
    nodes: [rival, oldArchive],
    expected: { code: 'invalid' },
  },
  {
    name: 'a real day that a newer history by too few signers omits',
    ...readDay(OLD_DAY),
    nodes: [honest, unconfirmed],
    expected: { prices: ['3000'] },
  },
  {
    name: 'a real day that a corrupt newer history omits',
    ...readDay(OLD_DAY),
    nodes: [honest, corrupt],
    expected: { prices: ['3000'], invalidNodes: [1] },
  },
  {
    name: 'a price from the pinned source',
    ...readLatest,
    nodes: [{ ...honest, rows: ['from the pinned source'] }],
    expected: { prices: ['3031'] },
  },
  {
    name: 'a price from another source than the pinned one',
    ...readLatest,
    nodes: [{ ...honest, rows: ['from another source'] }],
    expected: { code: 'invalid' },
  },
]

export const OLD_KEY_VECTORS: Pick<CallVectors, 'cases' | 'rows' | 'files'> = { cases, rows, files }
