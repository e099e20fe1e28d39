/**
 * A fixed history of a network with two pairs: ten signed days and one unsigned day, a change of the members, a gap, a
 * disputed price and a timestamp.
 */
import assert from 'node:assert/strict'
import { getDayRounds } from '../../../src/agreements/days/open-days.ts'
import { writeNetwork } from '../../../src/agreements/members/saved-network.ts'
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import { type StoredDay, toStoredDayJson } from '../../../src/protocol/days/day-json.ts'
import { ANCESTOR_DELAY_DAYS, type DayNumber, type RoundContent } from '../../../src/protocol/days/day-record.ts'
import type { SignedVersion } from '../../../src/protocol/members/version-chain.ts'
import { formatPrice } from '../../../src/protocol/price.ts'
import { type Attestation, type Round, listSignatures } from '../../../src/protocol/statement.ts'
import { createSavedNetwork } from '../agreements/members/half-signed.ts'
import { firstVersion, nextVersion } from '../agreements/members/version-chains.ts'
import type { TestDatabase } from '../db/postgres.ts'
import { signDay } from '../protocol/signed-days.ts'
import { type TestSigner, attest, price, statement, testSigners } from '../protocol/statements.ts'
import type { TimeStampAuthority } from '../protocol/timestamp-authority.ts'

const TIMING = { network: 'test-network', intervalMs: 4 * HOUR_MS }
const ROUNDS_PER_DAY = DAY_MS / TIMING.intervalMs
const PAIRS = ['BTC-USD', 'ETH-USD']

const FIRST_DAY = Date.parse('2025-01-01') / DAY_MS
export const SIGNED_DAY_COUNT = 10
export const FIRST_ROUND = FIRST_DAY * ROUNDS_PER_DAY
/** The first two rounds of January 3 have no prices. */
export const EMPTY_ROUNDS = [FIRST_ROUND + 2 * ROUNDS_PER_DAY, FIRST_ROUND + 2 * ROUNDS_PER_DAY + 1]
/** One member is replaced on January 6. */
const CHANGE_ROUND = FIRST_ROUND + 5 * ROUNDS_PER_DAY
/** January 11 has prices, but no record. */
const FIRST_UNSIGNED_ROUND = FIRST_ROUND + SIGNED_DAY_COUNT * ROUNDS_PER_DAY

export const SIGNERS = testSigners(5)
const OLD_MEMBERS = SIGNERS.slice(0, 4)
const NEW_MEMBERS = SIGNERS.slice(1)

const getName = (member: TestSigner) => `member-${SIGNERS.indexOf(member) + 1}`
const getMembers = (round: number) => (round < CHANGE_ROUND ? OLD_MEMBERS : NEW_MEMBERS)

const FIRST_VERSION = firstVersion(
  OLD_MEMBERS.map((member) => [member, getName(member)]),
  { pairs: PAIRS, interval: TIMING.intervalMs },
)
const SECOND_VERSION = nextVersion(
  FIRST_VERSION,
  {
    firstRound: CHANGE_ROUND,
    members: NEW_MEMBERS.map((member) => ({ signer: member.address, name: getName(member) })),
  },
  OLD_MEMBERS,
)
export const VERSIONS = [FIRST_VERSION, SECOND_VERSION] as const

/** Returns a round's proposals in ascending order of price. Rounds alternate between an odd and an even number of them. */
function createProposals(pair: string, round: number): Attestation[] {
  if (EMPTY_ROUNDS.includes(round)) return []
  const members = getMembers(round)
  const wholePrice = (pair === 'BTC-USD' ? 90_000 : 3_000) + ((round * 7) % 23)
  return members.slice(round % 2).map(({ address: proposer }, index) => {
    // The last proposal is observed first, so that sorting by time and by price give different results.
    const observedAt = round * TIMING.intervalMs + 5_000 - index * 1_001
    const fields = { pair, proposer, observedAt, round: round as Round, price: price(`${wholePrice}.${index}25`) }
    return attest(statement(fields), ...members)
  })
}

const PROPOSALS = Array.from({ length: (SIGNED_DAY_COUNT + 1) * ROUNDS_PER_DAY }).flatMap((_, index) =>
  PAIRS.flatMap((pair) => createProposals(pair, FIRST_ROUND + index)),
)

const getProposal = (round: number, index: number) => createProposals('ETH-USD', round)[index] ?? assert.fail()

/** One row for each case that the API treats differently. */
export const SAMPLE_ROWS = {
  priceOfSignedRound: getProposal(FIRST_ROUND, 1),
  otherProposal: getProposal(FIRST_ROUND, 0),
  unsignedDay: getProposal(FIRST_UNSIGNED_ROUND, 1),
  disputed: getProposal(FIRST_UNSIGNED_ROUND + 1, 0),
}
const EQUIVOCATION = attest({ ...SAMPLE_ROWS.disputed.statement, price: price('2999') }, ...NEW_MEMBERS)

function listRoundContents(day: DayNumber): RoundContent[] {
  const rounds = Array.from({ length: ROUNDS_PER_DAY }, (_, index) => (day * ROUNDS_PER_DAY + index) as Round)
  return PAIRS.flatMap((pair) =>
    rounds.map((round) => {
      const proposals = PROPOSALS.filter((row) => row.statement.pair === pair && row.statement.round === round)
      return { pair, round, ids: proposals.map(({ id }) => id) }
    }),
  )
}

function signDays(): StoredDay[] {
  const days: StoredDay[] = []
  for (let day = FIRST_DAY as DayNumber; day < FIRST_DAY + SIGNED_DAY_COUNT; day++) {
    const history = days.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    days.push(signDay(day, listRoundContents(day), { history, signers: getMembers(day * ROUNDS_PER_DAY) }))
  }
  return days
}

/**
 * Stores the history in a migrated database and in a node's data directory. It uses plain SQL, because this version's
 * tables would first apply their own migrations, and an earlier release would then read through the new views.
 */
export async function storeHistory(database: TestDatabase, dataDir: string, authority: TimeStampAuthority) {
  const { network, intervalMs } = TIMING
  await writeNetwork(dataDir, { ...createSavedNetwork(FIRST_VERSION), chain: VERSIONS })
  await insertRows(database, 'networks', [{ network, interval_seconds: intervalMs / 1_000 }])
  await insertRows(database, 'network_versions', VERSIONS.map(toVersionRow))
  await insertRows(database, 'prices', PROPOSALS.map(toPriceRow))
  await insertRows(database, 'equivocations', [toPriceRow(EQUIVOCATION)])

  const days = signDays()
  await insertRows(database, 'signed_days', days.map(toDayRow))

  const { record, signatures } = days[0] ?? assert.fail()
  const { text, token } = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
  const tokenHex = Buffer.from(token, 'base64').toString('hex')
  await insertRows(database, 'day_stamps', [
    { network, day: record.day, signed: text, token: `\\x${tokenHex}`, stamped_time: new Date() },
  ])
}

async function insertRows(database: TestDatabase, table: string, rows: readonly object[]): Promise<void> {
  const columns = Object.keys(rows[0] ?? assert.fail()).join()
  const insert = `INSERT INTO ${table} (${columns}) SELECT ${columns} FROM jsonb_populate_recordset(NULL::${table}, $1)`
  await database.query(insert, [JSON.stringify(rows)])
}

function toVersionRow({ id, version, signatures }: SignedVersion): object {
  const { network, number, parent, firstRound } = version
  return {
    id,
    network,
    number,
    parent,
    first_round: firstRound,
    document: version,
    signatures: listSignatures(signatures),
  }
}

function toPriceRow({ id, statement: signed, signatures }: Attestation): object {
  const { network, pair, round, source, proposer, observedAt } = signed
  return {
    id,
    network,
    pair,
    round,
    source,
    price: formatPrice(signed.price),
    first_signer: proposer,
    sign_data: listSignatures(signatures),
    signer_count: signatures.size,
    observed_time: new Date(observedAt),
    lastsigned_time: new Date(observedAt + 1_234),
    created_time: new Date(observedAt + 31_234),
  }
}

function toDayRow(day: StoredDay): object {
  const { record, historyDays, signatures, rounds } = toStoredDayJson(day)
  const { from, before } = getDayRounds(day.record.day, TIMING)
  return {
    network: day.record.network,
    day: day.record.day,
    id: day.id,
    first_round: from,
    end_round: before,
    document: record,
    history_days: historyDays,
    signatures,
    rounds,
  }
}
