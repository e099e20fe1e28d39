import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import type { QueryResultRow } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { createSerialQueue } from '../../lib/async.ts'
import { systemClock } from '../../lib/clock.ts'
import { InvalidDataError, getErrorMessage } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { createFixedTimeSlice } from '../../lib/time-slices.ts'
import type { Address } from '../../protocol/address.ts'
import { parseDayRecord, parseRoundContents, parseSignedDay } from '../../protocol/days/day-json.ts'
import type { DayProof, PriceDayProof, SignedRecord } from '../../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecordId,
  type RoundContent,
  formatDay,
  getMedianId,
  computePairRootsInSlices,
} from '../../protocol/days/day-record.ts'
import { computeMerkleRoot } from '../../protocol/days/merkle-tree.ts'
import type { ListedDay } from '../../protocol/days/verify-day.ts'
import { toHex } from '../../protocol/hex.ts'
import { isPriceParseError, integerToPrice } from '../../protocol/price.ts'
import type { Attestation, Round, StatementId } from '../../protocol/statement.ts'
import { type TimestampSource, findTimestamps } from '../../protocol/timestamps/day-timestamps.ts'
import { type PriceTypedData, computeStatementId } from '../../protocol/typed-data.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import * as sql from '../write/day-sql.ts'
import { type VersionRow, decodeMemberNames } from '../write/stored-version.ts'
import {
  type ProvenRounds,
  type ProvingDay,
  proveDay,
  provePrice,
  proveRounds,
  createProvingDay,
} from './day-proofs.ts'

/** The cache needs room for the newest record, and for the records of the eight days before it, which aren't its ancestors yet. */
const MAX_CACHED_PROVING_DAYS = 16
/** The Merkle roots of each day's pairs are cached for up to two years' worth of days. */
const MAX_CACHED_PAIR_ROOTS = 732
/** How many different warnings about invalid data are logged. */
const MAX_WARNINGS = 100

export interface ReaderContext {
  readonly logger: Logger
  readonly pool: ConnectionPool
  readonly network: string
  /** Whether the role may read more than the table `prices`. If it can't, no row is marked as `excluded`. */
  readonly canReadAllTables: boolean
}

type PriceToProve = Pick<Attestation, 'id' | 'statement'>

/** Selects the days that overlap a range of rounds. */
interface SignedRoundsQuery {
  readonly pair: string
  /** The first round of the range. */
  readonly from: Round
  /** The first round after the range, or Infinity. */
  readonly before: number
  /** The maximum number of days. */
  readonly limit: number
}

interface DayRecordsQuery {
  readonly first: number
  /** The last day, which is included. */
  readonly last: number
  readonly limit: number
}

/** The prices of signed days, as the API returns them. A client checks the signatures in `signed`, and verifies the rest by hashing. */
export interface SignedRoundsPage {
  /** Newest first. Days whose rows don't match what was signed are skipped. */
  readonly days: readonly SignedRoundsOfDay[]
  /** The signed records that prove the days. Each day refers to one by its index. */
  readonly signed: readonly SignedRecord[]
  /** The `before` to use in the query for the next page, or undefined on the last page. */
  readonly next: Round | undefined
}

interface SignedRoundsOfDay extends Omit<ListedDay, 'others'> {
  /** All of the day's rounds, in ascending order. */
  readonly rounds: readonly SignedRound[]
}

interface SignedRound extends Pick<RoundContent, 'round' | 'ids'> {
  /** The median statement, or null if the round has no price. */
  readonly price: SignedPriceFields | null
}

/** The signed fields of a statement, except for the pair and the round, which follow from the context. */
interface SignedPriceFields extends Omit<PriceTypedData['message'], 'pair' | 'round'> {
  readonly proposer: Address
}

// These are the result rows of the queries in day-sql.ts.

interface RecordRow {
  readonly day: DayNumber
  readonly record: unknown
  /** The id of the signed record that proves `record`: either `record` itself, or a later record whose ancestors include it. */
  readonly provingId: DayRecordId
  /** The day of the record with the id `provingId`. */
  readonly provingDayNumber: DayNumber
}

interface PairDayRow extends RecordRow {
  readonly id: DayRecordId
  readonly firstRound: Round
  /** The rounds of the requested pair. */
  readonly rounds: readonly unknown[]
  /** The number of rounds of all pairs together. */
  readonly roundCount: number
  /** Whether an older day also matches the query. */
  readonly hasNext: boolean
}

type ProvingDayRow = Parameters<typeof parseSignedDay>[1] & { readonly historyIds: readonly DayRecordId[] }
type SignedPriceRow = SignedPriceFields & { readonly id: StatementId }

/**
 * Reads what is needed to prove a network's past prices: its versions, its signed days and their timestamps. A signed day is a record
 * with a Merkle root of all of that day's prices, which the signers have signed.
 *
 * Tables that don't exist, or that the role may not read, are treated as empty.
 */
export class SignedDayReader {
  protected readonly context: ReaderContext
  readonly #readableTables = new Set<sql.OptionalTable>()
  readonly #loggedWarnings = new Set<string>()
  /** The signed days whose signatures have recently been used in proofs. */
  readonly #provingDays = new RecentMap<DayRecordId, ProvingDay>({ limit: MAX_CACHED_PROVING_DAYS })
  /** The Merkle roots of all pairs in a day. With them, one pair can be proven without hashing the rounds of the others. */
  readonly #pairRoots = new RecentMap<DayRecordId, readonly Uint8Array[]>({ limit: MAX_CACHED_PAIR_ROOTS })
  readonly #pairsByDay = new Map<DayNumber, readonly string[]>()
  readonly #enqueuePage = createSerialQueue()
  /** Concurrent requests for a day would otherwise each hold its whole record in memory, and hash it. */
  readonly #enqueueRootsLookup = createSerialQueue()
  readonly #yieldIfDue = createFixedTimeSlice(systemClock)
  readonly #enqueuePairsLookup = createSerialQueue()

  readonly timestamps: TimestampSource = {
    listDays: async () => {
      const rows = await this.#queryIfReadable<{ day: DayNumber }>('day_stamps', sql.READ_TIMESTAMPED_DAYS)
      return rows.map(({ day }) => day)
    },
    read: async (day) => {
      const [row] = await this.#queryIfReadable<{ text: string; token: Buffer }>('day_stamps', sql.READ_TIMESTAMP, [
        day,
      ])
      return row && { text: row.text, token: row.token.toString('base64') }
    },
    readAncestors: async () => {
      const rows = await this.query<{ day: DayNumber; id: DayRecordId }>(sql.READ_ANCESTORS, [])
      return Object.fromEntries(rows.map(({ day, id }) => [day, id]))
    },
  }

  constructor(context: ReaderContext) {
    this.context = context
  }

  /** Returns the network's signed versions in the format of the HTTP API, oldest first. */
  async listVersions(): Promise<readonly unknown[]> {
    const rows = await this.#queryIfReadable<VersionRow>('network_versions', sql.READ_NETWORK_VERSIONS)
    return rows.map(decodeMemberNames)
  }

  /** Proves that a price is part of a signed day. Returns undefined if its day isn't signed or doesn't include it. */
  async findDayProof(price: PriceToProve): Promise<PriceDayProof | undefined> {
    const proofs = await this.findDayProofs([price])
    return proofs.get(price.id)
  }

  /** Like {@link findDayProof} for many prices, whose days are each read and hashed only once. Prices without a proof are left out. */
  async findDayProofs(prices: readonly PriceToProve[]): Promise<ReadonlyMap<StatementId, PriceDayProof>> {
    const proofs = new Map<StatementId, PriceDayProof>()
    for (const [pair, pairPrices] of Map.groupBy(prices, ({ statement }) => statement.pair)) {
      for await (const [id, proof] of this.#provePrices(pair, pairPrices)) proofs.set(id, proof)
    }

    const days = new Set(Array.from(proofs.values(), ({ record }) => record.day))
    const timestamps = await findTimestamps([...days], this.timestamps)
    for (const [id, proof] of proofs) {
      const stamp = timestamps.get(proof.record.day)
      if (stamp !== undefined) proofs.set(id, { ...proof, stamp })
    }
    return proofs
  }

  /** Returns the newest records in a range of days, each with its proof, newest first. */
  async listDayRecords({ first, last, limit }: DayRecordsQuery): Promise<readonly DayProof[]> {
    const rows = await this.#queryIfReadable<RecordRow>('signed_days', sql.READ_RECORDS_OF_DAYS, [first, last, limit])
    const proofs: DayProof[] = []
    for (const row of rows) {
      const proof = await this.#proveRecord(row)
      if (proof !== undefined) proofs.push(proof)
    }
    return proofs
  }

  /** Returns the price of every round in a page of signed days. Pages are built one at a time, so hashing can't stall the node. */
  listSignedRounds(query: SignedRoundsQuery): Promise<SignedRoundsPage> {
    return this.#enqueuePage(() => this.#buildPage(query))
  }

  /** Returns every pair that was configured in the network during any of these signed days, including pairs that never had a price. */
  async listSignedPairs(days: readonly DayNumber[]): Promise<readonly string[]> {
    await this.#enqueuePairsLookup(() => this.#loadPairs(days))
    const allPairs = new Set(days.flatMap((day) => this.#pairsByDay.get(day) ?? []))
    return [...allPairs].toSorted()
  }

  /** Runs a statement with the network as $1, and `values` as the parameters after it. */
  protected query<R extends QueryResultRow>(text: string, values: readonly unknown[]): Promise<R[]> {
    return this.context.pool.query<R>(text, [this.context.network, ...values])
  }

  protected warnOnce(message: string): void {
    if (this.#loggedWarnings.size >= MAX_WARNINGS || this.#loggedWarnings.has(message)) return
    this.#loggedWarnings.add(message)
    this.context.logger.warn(message)
  }

  /** Whether the table exists and this role may read it. A negative result isn't cached, because a migration may still create the table. */
  protected async canRead(table: sql.OptionalTable): Promise<boolean> {
    if (this.#readableTables.has(table)) return true
    const isReadable = await sql.canReadTable(this.context.pool, table)
    if (isReadable) this.#readableTables.add(table)
    return isReadable
  }

  /** Returns no rows if the table can't be read. */
  async #queryIfReadable<R extends QueryResultRow>(
    table: sql.OptionalTable,
    text: string,
    values: unknown[] = [],
  ): Promise<R[]> {
    if (!(await this.canRead(table))) return []
    return this.query<R>(text, values)
  }

  /** Goes from the newest price to the oldest. Each query finds the newest signed day that starts at or before a price. */
  async *#provePrices(pair: string, prices: readonly PriceToProve[]): AsyncGenerator<[StatementId, PriceDayProof]> {
    const newestFirst = prices.toSorted((a, b) => b.statement.round - a.statement.round)
    const from = newestFirst.at(-1)?.statement.round
    if (from === undefined) return

    let firstRoundOfDay = Infinity
    let provenRounds: ProvenRounds | undefined
    for (const price of newestFirst) {
      const { round } = price.statement
      if (round < firstRoundOfDay) {
        const [row] = await this.#readPairDays({ pair, from, before: round + 1, limit: 1 })
        if (row === undefined) return
        firstRoundOfDay = row.firstRound
        provenRounds = await this.#proveRounds(row)
      }
      const proof = provenRounds && provePrice(price, provenRounds)
      if (proof !== undefined) yield [price.id, proof]
    }
  }

  async #loadPairs(days: readonly DayNumber[]): Promise<void> {
    for (;;) {
      const uncachedDays = days.filter((day) => !this.#pairsByDay.has(day))
      if (uncachedDays.length === 0) return
      type PairsRow = { day: DayNumber; pairs: string[] }
      const rows = await this.#queryIfReadable<PairsRow>('signed_days', sql.READ_PAIRS_OF_DAYS, [uncachedDays])
      if (rows.length === 0) return
      for (const { day, pairs } of rows) this.#pairsByDay.set(day, pairs)
    }
  }

  async #buildPage(query: SignedRoundsQuery): Promise<SignedRoundsPage> {
    const rows = await this.#readPairDays(query)
    const pageRows = this.#limitHashingWork(rows)

    const provenRoundsOfDays: ProvenRounds[] = []
    for (const row of pageRows) {
      const provenRounds = await this.#proveRounds(row)
      if (provenRounds !== undefined) provenRoundsOfDays.push(provenRounds)
      await yieldToEventLoop()
    }

    const prices = await this.#readMedianPrices(provenRoundsOfDays)
    // Each day's proof refers to the signed record that proves it. Several days may share one, which the page lists only once.
    const dayProofs = provenRoundsOfDays.map((provenRounds) => provenRounds.day)
    const signedRecords = [...new Set(dayProofs.map((dayProof) => dayProof.signed))]
    const days: SignedRoundsOfDay[] = []
    for (const { rounds, pairPath, day: dayProof } of provenRoundsOfDays) {
      const { record, historyPath } = dayProof
      const signedBy = signedRecords.indexOf(dayProof.signed)
      const signedRounds = await this.#skipIfInvalid(record.day, () =>
        rounds.map((round) => this.#toSignedRound(round, prices)),
      )
      if (signedRounds !== undefined) days.push({ record, historyPath, signedBy, pairPath, rounds: signedRounds })
      await yieldToEventLoop()
    }

    const lastRow = pageRows.at(-1)
    const hasNext = pageRows.length < rows.length || lastRow?.hasNext === true
    return { days, signed: signedRecords, next: hasNext ? lastRow?.firstRound : undefined }
  }

  /**
   * Shortens a page to limit the number of rounds that must be hashed. If a day's pair roots are cached, only the requested pair's rounds
   * are hashed. Otherwise, the rounds of all pairs are.
   */
  #limitHashingWork(rows: readonly PairDayRow[]): readonly PairDayRow[] {
    const pageRows: PairDayRow[] = []
    let roundsToHash = 0
    for (const row of rows) {
      if (roundsToHash >= sql.MAX_ROUNDS_PER_PAGE) break
      pageRows.push(row)
      roundsToHash += this.#pairRoots.has(row.id) ? row.rounds.length : row.roundCount
    }
    return pageRows
  }

  #readPairDays({ pair, from, before, limit }: SignedRoundsQuery): Promise<readonly PairDayRow[]> {
    const values = [pair, from, Math.min(before, Number.MAX_SAFE_INTEGER), limit]
    return this.#queryIfReadable('signed_days', sql.READ_DAYS_OF_PAIR, values)
  }

  async #readMedianPrices(days: readonly ProvenRounds[]): Promise<ReadonlyMap<StatementId, SignedPriceRow>> {
    const medianIds: StatementId[] = []
    for (const { rounds } of days) {
      for (const { ids } of rounds) {
        const medianId = getMedianId(ids)
        if (medianId !== undefined) medianIds.push(medianId)
      }
    }
    if (medianIds.length === 0) return new Map()
    const rows = await this.query<SignedPriceRow>(sql.READ_SIGNED_PRICES, [medianIds.join(',')])
    return new Map(rows.map((row) => [row.id, row]))
  }

  /** Returns undefined if the pair has no rounds on that day, or if the stored day doesn't match what was signed. */
  async #proveRounds(row: PairDayRow): Promise<ProvenRounds | undefined> {
    if (row.rounds.length === 0) return undefined
    const dayProof = await this.#proveRecord(row)
    if (dayProof === undefined) return undefined

    return this.#skipIfInvalid(row.day, async () => {
      const rounds = parseRoundContents(row.rounds).toSorted((a, b) => a.round - b.round)
      const pairRoots =
        this.#pairRoots.get(row.id) ??
        (await this.#enqueueRootsLookup(() => this.#loadPairRoots(row, rounds, dayProof)))
      return proveRounds(rounds, pairRoots, dayProof)
    })
  }

  async #proveRecord(row: RecordRow): Promise<DayProof | undefined> {
    return this.#skipIfInvalid(row.provingDayNumber, async () => {
      const record = parseDayRecord(row.record, this.context.network)
      return proveDay(record, await this.#loadProvingDay(row.provingId))
    })
  }

  /**
   * Computes the roots of all pairs in a day, checks them against its record, and caches them.
   *
   * @param pairRounds - the parsed rounds of the requested pair. If the day has no other pairs, no query is needed.
   */
  async #loadPairRoots(
    row: PairDayRow,
    pairRounds: readonly RoundContent[],
    { record }: DayProof,
  ): Promise<readonly Uint8Array[]> {
    const cached = this.#pairRoots.get(row.id)
    if (cached !== undefined) return cached

    let rounds = pairRounds
    const hasOtherPairs = pairRounds.length < row.roundCount
    if (hasOtherPairs) {
      const [storedDay] = await this.query<{ readonly rounds: unknown }>(sql.READ_STORED_DAYS, [[row.day]])
      rounds = parseRoundContents(storedDay?.rounds)
    }

    const pairRoots = await computePairRootsInSlices(rounds, this.#yieldIfDue)
    if (toHex(computeMerkleRoot(pairRoots)) !== record.prices) {
      throw new InvalidDataError('the stored rounds differ from the signed ones')
    }
    this.#pairRoots.set(row.id, pairRoots)
    return pairRoots
  }

  async #loadProvingDay(id: DayRecordId): Promise<ProvingDay> {
    const cached = this.#provingDays.get(id)
    if (cached !== undefined) return cached

    const [row] = await this.query<ProvingDayRow>(sql.READ_PROVING_DAY, [id])
    const { curve } = getSecp256k1()
    const signedDay = parseSignedDay(curve, row ?? {}, this.context.network)
    const provingDay = createProvingDay(signedDay, row?.historyIds ?? [])
    this.#provingDays.set(id, provingDay)
    return provingDay
  }

  /** Adds the median price to a round. Throws if that row is missing from the table, or differs from what was signed. */
  #toSignedRound({ pair, round, ids }: RoundContent, prices: ReadonlyMap<StatementId, SignedPriceRow>): SignedRound {
    const id = getMedianId(ids)
    if (id === undefined) return { round, ids, price: null }
    const row = prices.get(id)
    if (row === undefined) throw new InvalidDataError(`the row ${id} is missing`)

    const { network } = this.context
    const { observedAt, source, proposer } = row
    const price = integerToPrice(BigInt(row.price))
    const matchesId =
      !isPriceParseError(price) &&
      computeStatementId({ network, pair, price, round, observedAt: Number(observedAt), source, proposer }) === id
    if (!matchesId) throw new InvalidDataError(`the row ${id} was changed`)
    return { round, ids, price: { price: row.price, observedAt, source, proposer } }
  }

  /** Runs a step of a proof. If the stored data is invalid, this logs a warning and returns undefined. Database outages are rethrown. */
  async #skipIfInvalid<T>(day: DayNumber, step: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await step()
    } catch (error) {
      if (error instanceof TableUnavailableError) throw error
      this.warnOnce(
        `cannot prove prices with the record for ${formatDay(day, this.context.network)}, because the tables do not match ` +
          `what was signed (${getErrorMessage(error)}): run gossip-price verify`,
      )
      return undefined
    }
  }
}
