import { setImmediate as nextTurn } from 'node:timers/promises'
import type { QueryResultRow } from 'pg'
import { getErrorMessage } from '../../lib/errors.ts'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { loadSecp256k1 } from '../../keys/native-secp256k1.ts'
import { createSerialQueue } from '../../lib/async.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import type { Logger } from '../../lib/logger.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import { parseDayRecord, parseRoundContents, parseSignedDay } from '../../protocol/days/day-json.ts'
import type { DayProof, PriceDayProof, SignedRecord } from '../../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecordId,
  type RoundContent,
  formatDay,
  computePairRoot,
  getMedianId,
  computePairRoots,
} from '../../protocol/days/day-record.ts'
import type { ListedDay } from '../../protocol/days/verify-day.ts'
import { toHex } from '../../protocol/hex.ts'
import { computeMerkleRoot } from '../../protocol/days/merkle-tree.ts'
import { isPriceParseError, integerToPrice } from '../../protocol/price.ts'
import { type TimestampSource, findTimestamps } from '../../protocol/timestamps/day-timestamps.ts'
import type { Attestation, Round, StatementId } from '../../protocol/statement.ts'
import { type PriceTypedData, computeStatementId } from '../../protocol/typed-data.ts'
import {
  type ProvenRounds,
  type ProvingDay,
  proveDay,
  provePrice,
  proveRounds,
  createProvingDay,
} from './day-proofs.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import * as sql from '../write/day-sql.ts'

export interface ReaderContext {
  readonly logger: Logger
  readonly pool: ConnectionPool
  readonly network: string
  /** Whether the role may read more than the table `prices`. Otherwise no row is `excluded`. */
  readonly canReadAllTables: boolean
}

interface SignedRoundsQuery {
  readonly pair: string
  /** Days that have rounds from this one on. */
  readonly from: Round
  /** Days that have rounds before this one; Infinity for all. */
  readonly before: number
  /** How many days at most. */
  readonly limit: number
}

/** The prices of signed days as the API returns them: whoever has verified `signed` needs only hashes for them. */
export interface SignedRoundsPage {
  /** Newest first. Days whose rows are not those that were signed are left out. */
  readonly days: readonly SignedRoundsOfDay[]
  readonly signed: readonly SignedRecord[]
  /** `before` of the next page; undefined when there is nothing after this one. */
  readonly next: Round | undefined
}

interface SignedRoundsOfDay extends Omit<ListedDay, 'others'> {
  /** All of the day, in ascending order. */
  readonly rounds: readonly SignedRound[]
}

interface SignedRound extends Pick<RoundContent, 'round' | 'ids'> {
  readonly price: PriceMembers | null
}

/** The members of typed data that the round does not have. */
interface PriceMembers extends Omit<PriceTypedData['message'], 'pair' | 'round'> {
  readonly proposer: Address
}

interface RecordRow {
  readonly day: DayNumber
  readonly record: unknown
  /** Id and day of the record that proves it. */
  readonly provenBy: DayRecordId
  readonly provenOn: DayNumber
}

/** The rounds of a pair in a day. */
interface DayRow extends RecordRow {
  readonly id: DayRecordId
  readonly firstRound: Round
  readonly rounds: readonly unknown[]
  /** Of all pairs. */
  readonly roundCount: number
  readonly hasNext: boolean
}

type ProvingRow = Parameters<typeof parseSignedDay>[1] & { readonly historyIds: readonly DayRecordId[] }
type PriceOfDay = PriceMembers & { readonly id: StatementId }

/** The newest record, and those of the last eight days. */
const PROVING_LIMIT = 16
/** Two years. */
const ROOTS_LIMIT = 732
/** Days whose pairs are read at once: a year has a million ids beside them. */
const PAIRS_PAGE = 100
/** How many faults of the tables are logged, each once. */
const REPORTED_LIMIT = 100

/** Reads what proves the past prices of a network. What the role may not read is taken for missing. */
export class SignedDayReader {
  protected readonly context: ReaderContext
  readonly #readable = new Set<sql.OptionalTable>()
  readonly #reported = new Set<string>()
  readonly #proving = new RecentMap<DayRecordId, ProvingDay>({ limit: PROVING_LIMIT })
  /** Of all pairs in a day, so that one of them can be proven without the rounds of the others. */
  readonly #roots = new RecentMap<DayRecordId, readonly Uint8Array[]>({ limit: ROOTS_LIMIT })
  readonly #pairs = new Map<DayNumber, readonly string[]>()
  readonly #inTurn = createSerialQueue()

  readonly timestamps: TimestampSource = {
    listDays: async () =>
      (await this.#askOf<{ day: DayNumber }>('day_stamps', sql.READ_TIMESTAMPED_DAYS)).map(({ day }) => day),
    read: async (day) => {
      const [row] = await this.#askOf<{ text: string; token: Buffer }>('day_stamps', sql.READ_TIMESTAMP, [day])
      return row && { text: row.text, token: row.token.toString('base64') }
    },
    readHistory: async () => {
      const rows = await this.query<{ day: DayNumber; id: DayRecordId }>(sql.READ_HISTORY, [])
      return Object.fromEntries(rows.map(({ day, id }) => [day, id]))
    },
  }

  constructor(source: ReaderContext) {
    this.context = source
  }

  /** The signed versions of the network as the HTTP API has them, oldest first. */
  listVersions(): Promise<readonly unknown[]> {
    return this.#askOf('network_versions', sql.READ_NETWORK_VERSIONS)
  }

  /** What the record of its day says of a price; undefined if there is none, or it does not contain the price. */
  async findDayProof(price: Pick<Attestation, 'id' | 'statement'>): Promise<PriceDayProof | undefined> {
    const { pair, round } = price.statement
    const [row] = await this.#read({ pair, from: round, before: round + 1, limit: 1 })
    const proven = row && (await this.#prove(row))
    const proof = proven && provePrice(price, proven)
    const stamp = proof && (await findTimestamps([proof.record.day], this.timestamps)).get(proof.record.day)
    return proof && stamp ? { ...proof, stamp } : proof
  }

  /** The newest `limit` records of the days from `first` to `last`, both included, newest first, with what proves them. */
  async listDayRecords({
    first,
    last,
    limit,
  }: Record<'first' | 'last' | 'limit', number>): Promise<readonly DayProof[]> {
    const proofs: DayProof[] = []
    for (const row of await this.#askOf<RecordRow>('signed_days', sql.READ_RECORDS_OF_DAYS, [first, last, limit])) {
      const proof = await this.#proveRecord(row)
      if (proof !== undefined) proofs.push(proof)
    }
    return proofs
  }

  /** The price of each round of signed days. One page at a time is hashed, so that many do not delay the node. */
  listSignedRounds(query: SignedRoundsQuery): Promise<SignedRoundsPage> {
    return this.#inTurn(() => this.#readPage(query))
  }

  /** All pairs that the network had on these signed days, also those that never had a price. */
  async listSignedPairs(days: readonly DayNumber[]): Promise<readonly string[]> {
    const unknown = days.filter((day) => !this.#pairs.has(day))
    for (const page of splitIntoChunks(unknown, PAIRS_PAGE)) {
      const rows = await this.#askOf<{ day: DayNumber; pairs: string[] }>('signed_days', sql.READ_PAIRS_OF_DAYS, [page])
      for (const { day, pairs } of rows) this.#pairs.set(day, pairs)
    }
    return [...new Set(days.flatMap((day) => this.#pairs.get(day) ?? []))].toSorted()
  }

  /** Runs a statement with these values after the network. */
  protected query<R extends QueryResultRow>(text: string, values: readonly unknown[]): Promise<R[]> {
    return this.context.pool.query<R>(text, [this.context.network, ...values])
  }

  protected warnOnce(fault: string): void {
    if (this.#reported.size >= REPORTED_LIMIT || this.#reported.has(fault)) return
    this.#reported.add(fault)
    this.context.logger.warn(fault)
  }

  /** Whether the table exists and this role may read it. Only a yes is cached, because a node migrates after it has started. */
  protected async canRead(table: sql.OptionalTable): Promise<boolean> {
    if (!this.#readable.has(table) && !(await sql.canReadTable(this.context.pool, table))) return false
    this.#readable.add(table)
    return true
  }

  /** Returns no rows if the table can't be read. */
  async #askOf<R extends QueryResultRow>(table: sql.OptionalTable, text: string, values: unknown[] = []): Promise<R[]> {
    return (await this.canRead(table)) ? this.query<R>(text, values) : []
  }

  async #readPage(query: SignedRoundsQuery): Promise<SignedRoundsPage> {
    const rows = await this.#read(query)
    let left = sql.MAX_ROUNDS_PER_PAGE
    // Days whose other pairs have to be hashed, too, make a page shorter.
    const page = rows.filter(({ id, rounds, roundCount }) => {
      const isInPage = left > 0
      left -= this.#roots.has(id) ? rounds.length : roundCount
      return isInPage
    })
    const found: ProvenRounds[] = []
    for (const row of page) {
      const proven = await this.#prove(row)
      if (proven !== undefined) found.push(proven)
      await nextTurn()
    }
    const ids = found.flatMap(({ rounds }) => rounds.flatMap((round) => getMedianId(round.ids) ?? []))
    const priceRows = ids.length === 0 ? [] : await this.query<PriceOfDay>(sql.READ_SIGNED_PRICES, [ids.join()])
    const prices = new Map(priceRows.map((row) => [row.id, row]))
    const signed = [...new Set(found.map(({ day }) => day.signed))]
    const days: SignedRoundsOfDay[] = []
    for (const { rounds, pairPath, day } of found) {
      const { record, historyPath } = day
      const signedBy = signed.indexOf(day.signed)
      const priced = await this.#unlessDamaged(record.day, () => rounds.map((round) => this.#priceRound(round, prices)))
      if (priced !== undefined) days.push({ record, historyPath, signedBy, pairPath, rounds: priced })
      await nextTurn()
    }
    const last = page.at(-1)
    const hasNext = page.length < rows.length || last?.hasNext === true
    return { days, signed, next: hasNext ? last?.firstRound : undefined }
  }

  #read({ pair, from, before, limit }: SignedRoundsQuery): Promise<readonly DayRow[]> {
    const values = [pair, from, Math.min(before, Number.MAX_SAFE_INTEGER), limit]
    return this.#askOf('signed_days', sql.READ_DAYS_OF_PAIR, values)
  }

  /** Undefined if the pair has no rounds that day, or the table is not what was signed. */
  async #prove(row: DayRow): Promise<ProvenRounds | undefined> {
    if (row.rounds.length === 0) return undefined
    const proof = await this.#proveRecord(row)
    if (proof === undefined) return undefined
    return this.#unlessDamaged(row.day, async () => {
      const rounds = parseRoundContents(row.rounds).toSorted((a, b) => a.round - b.round)
      return proveRounds(rounds, this.#roots.get(row.id) ?? (await this.#readRoots(row, rounds, proof)), proof)
    })
  }

  async #proveRecord({ record, provenBy, provenOn }: RecordRow): Promise<DayProof | undefined> {
    return this.#unlessDamaged(provenOn, async () => {
      return proveDay(parseDayRecord(record, this.context.network), await this.#provingDay(provenBy))
    })
  }

  /** The roots of all pairs. @param rounds - of one of them */
  async #readRoots(row: DayRow, rounds: readonly RoundContent[], { record }: DayProof): Promise<readonly Uint8Array[]> {
    let roots = [computePairRoot(rounds)] as readonly Uint8Array[]
    if (rounds.length < row.roundCount) {
      const [all] = await this.query<{ readonly rounds: unknown }>(sql.READ_STORED_DAYS, [[row.day]])
      roots = computePairRoots(parseRoundContents(all?.rounds))
    }
    if (toHex(computeMerkleRoot(roots)) !== record.prices) throw new Error('its rounds are not those that were signed')
    this.#roots.set(row.id, roots)
    return roots
  }

  async #provingDay(id: DayRecordId): Promise<ProvingDay> {
    const known = this.#proving.get(id)
    if (known !== undefined) return known
    const [row] = await this.query<ProvingRow>(sql.READ_PROVING_DAY, [id])
    const { curve } = loadSecp256k1()
    const day = createProvingDay(parseSignedDay(curve, row ?? {}, this.context.network), row?.historyIds ?? [])
    this.#proving.set(id, day)
    return day
  }

  /** @throws when its price is not in the table as it was signed */
  #priceRound({ pair, round, ids }: RoundContent, prices: ReadonlyMap<StatementId, PriceOfDay>): SignedRound {
    const id = getMedianId(ids)
    if (id === undefined) return { round, ids, price: null }
    const row = prices.get(id)
    if (row === undefined) throw new Error(`the row ${id} is missing`)
    const { observedAt, source, proposer } = row
    const price = integerToPrice(BigInt(row.price))
    const { network } = this.context
    const isSigned =
      !isPriceParseError(price) &&
      computeStatementId({ network, pair, price, round, observedAt: Number(observedAt), source, proposer }) === id
    if (!isSigned) throw new Error(`the row ${id} was changed`)
    return { round, ids, price: { price: row.price, observedAt, source, proposer } }
  }

  async #unlessDamaged<T>(day: DayNumber, read: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await read()
    } catch (error) {
      if (error instanceof TableUnavailableError) throw error
      const name = formatDay(day, this.context.network)
      const reason = getErrorMessage(error)
      this.warnOnce(
        `prices have no proof by the record of ${name}, since the tables are not what was signed (${reason}): run gossip-price verify`,
      )
      return undefined
    }
  }
}
