import { mapInParallel, createBrowserTimeSlice } from '../lib/async.ts'
import { type Range, groupIntoRanges } from '../lib/ranges.ts'
import type { Address } from '../protocol/address.ts'
import { parseDayRecord } from '../protocol/days/day-json.ts'
import {
  type SignedRecord,
  parseSignedRecord,
  validateDaySigners,
  verifyRecordInclusion,
} from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  type DayRules,
  HISTORY_DELAY_DAYS,
  getDayOfRound,
  getFirstRoundOfDay,
  inferRecordExists,
  computeRecordId,
  getDayStartMs,
} from '../protocol/days/day-record.ts'
import {
  type ListedDay,
  type ListedDays,
  matchesPricesRoot,
  hasAllRoundsOfDay,
  verifyDay,
} from '../protocol/days/verify-day.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import type { NodeProblem, VerifiedPrice } from './client.d.ts'
import { type DayFiles, type NewestDaysResult, fetchSignedDays, openDayFiles } from './day-files.ts'
import { NodeError, PriceError, toNodeProblem } from './price-error.ts'
import { isNotFound, withRetries } from './request.ts'
import { toVerifiedPrice } from './round-prices.ts'
import type { Period, Settings } from './settings.ts'
import { curve } from './verify-statement.ts'

/** A node that has signed days. */
interface Source {
  readonly node: string
  /** The days for which it was asked. */
  readonly asked: Set<number>
}

export interface DaySettings extends Settings {
  /** Is told of each signed day whose prices are valid, with a record that proves it, and the leaves of its rounds. */
  readonly onSignedDay?: (day: ListedDay, signed: SignedRecord, leaves: readonly Uint8Array[]) => void
}

/**
 * The signed days of a pair. Their records prove the prices by hashes, where others take thousands of signatures. Since records
 * are complete and final, one honest node is enough: nodes are asked in turn for what is still missing.
 */
export class ProvenDays {
  /** Nodes that failed. */
  readonly problems: NodeProblem[] = []
  readonly #settings: DaySettings
  readonly #rules: DayRules
  readonly #prices = new Map<number, readonly VerifiedPrice[]>()
  /** Of all days, also of those whose prices were not read. */
  readonly #records = new Map<number, DayRecord>()
  /** Those that count by their own signatures. */
  readonly #signed = new Map<DayRecordId, SignedRecord>()
  readonly #isUnknown = (day: number): boolean => !this.#prices.has(day)
  readonly #endTurn = createBrowserTimeSlice()
  #sources: readonly Source[] = []
  /** Nodes that cannot be reached, or did not respond in time. */
  #late: readonly Source[] = []

  constructor(settings: DaySettings, intervalMs: number) {
    const { trust } = settings
    const at: DayRules['at'] = (round) => ({ signers: trust.signers, minimumSigners: trust.at(round).minimumSigners })
    this.#settings = settings
    this.#rules = { network: trust.network, intervalMs, at }
  }

  /** Verifies what all nodes returned first. @throws {PriceError} when they have different records of a day */
  async addNewestDays(answers: readonly NewestDaysResult[], { fromMs, toMs }: Period): Promise<void> {
    const { intervalMs } = this.#rules
    const period = this.#endedDaysOf({ first: getRoundAt(fromMs, intervalMs), last: getRoundAt(toMs - 1, intervalMs) })
    for (const { node, answer } of answers) {
      const source = { node, asked: new Set<number>() }
      this.#sources = [...this.#sources, source]
      await this.#use(source, async () => {
        if (answer instanceof NodeError) throw answer
        const oldest = Math.min(...(await this.#take(answer)))
        for (const day of period) if (answer.next === null || day >= oldest) source.asked.add(day)
      })
    }
  }

  /**
   * Reads the days of some rounds, as far as they are signed.
   *
   * @param onProgress - is told which part of the days is known, from 0 to 1
   * @returns that part
   * @throws {PriceError} when nodes have different records of a day
   */
  async read(ranges: readonly Range[], onProgress?: (part: number) => void): Promise<number> {
    const days = [...new Set(ranges.flatMap((range) => this.#endedDaysOf(range)))]
    const unknown = (): readonly number[] => days.filter(this.#isUnknown)
    const known = (): number => 1 - unknown().length / Math.max(1, days.length)
    for (const source of this.#sources) {
      const missing = unknown().filter((day) => !source.asked.has(day))
      await this.#use(source, () =>
        mapInParallel(missing, async (day) => {
          await this.#take(await this.#request(source, day))
          source.asked.add(day)
          onProgress?.(known())
        }),
      )
    }
    return known()
  }

  /** Reads again, also from nodes that did not respond in time. @returns what {@link findWithheldDay} then finds */
  async retryUnreachableNodes(rounds: Range, isSuspect: boolean): Promise<string | undefined> {
    this.#sources = [...this.#sources, ...this.#late]
    this.#late = []
    await this.read([rounds])
    return this.findWithheldDay(rounds, isSuspect)
  }

  /** The days that have some of these rounds, in ascending order. */
  getDaysCovering(ranges: readonly Range[]): readonly number[] {
    return [...new Set(ranges.flatMap((range) => this.#daysOf(range)))].toSorted((a, b) => a - b)
  }

  /** Of some days. */
  toRoundRange({ first, last }: Range): Range {
    return { first: getFirstRoundOfDay(first, this.#rules), last: getFirstRoundOfDay(last + 1, this.#rules) - 1 }
  }

  /** The prices of some rounds that are known by signed days, in ascending order. */
  getPrices(rounds: Range): readonly VerifiedPrice[] {
    return this.#daysOf(rounds)
      .flatMap((day) => this.#prices.get(day) ?? [])
      .filter(({ round }) => round >= rounds.first && round <= rounds.last)
  }

  /** Those of some rounds that no signed day contains, in ascending order. */
  getGaps(rounds: Range): readonly Range[] {
    return groupIntoRanges(this.#daysOf(rounds).filter(this.#isUnknown))
      .map((days) => this.toRoundRange(days))
      .map(({ first, last }) => ({ first: Math.max(rounds.first, first), last: Math.min(rounds.last, last) }))
      .filter(({ first, last }) => first <= last)
  }

  /**
   * Finds out whether nodes conceal prices of signed days. Reads the days around gaps, and then other pairs, since the network
   * need not have had this one.
   *
   * @param isSuspect - whether gaps count also where the pair has no prices before and after them
   * @returns when such a day begins
   */
  async findWithheldDay(rounds: Range, isSuspect: boolean): Promise<string | undefined> {
    const isUnknown = this.#isUnknown
    for (const { first, last } of groupIntoRanges(this.#endedDaysOf(rounds).filter(isUnknown))) {
      const around = this.toRoundRange({ first: first - 1, last: last + HISTORY_DELAY_DAYS })
      await this.read([around])
      const [before, ...days] = this.#daysOf(around) as [number, ...number[]]
      const hadPair = !isUnknown(before) && days.some((day) => day > last && !isUnknown(day))
      const signed: number[] = []
      for (const day of hadPair || isSuspect ? days : []) {
        if (day <= last && isUnknown(day) && (await this.#isSigned(day))) signed.push(day)
      }
      await mapInParallel(signed, (day) => this.#readPairs(day))
      const concealed = signed.find(isUnknown)
      if (concealed !== undefined) return this.#startText(concealed)
    }
    return undefined
  }

  /** Whether signed days prove that some rounds have no price, as after the network has removed the pair. */
  async provesNoPrice(rounds: Range): Promise<boolean> {
    if (!this.#endedDaysOf(rounds).includes(this.#dayOf(rounds.last))) return false
    await this.findWithheldDay(rounds, true)
    return this.getGaps(rounds).length === 0 && this.getPrices(rounds).length === 0
  }

  /** Reads all pairs of a day. */
  async #readPairs(day: number): Promise<void> {
    for (const source of this.#sources) {
      await this.#use(source, async () => {
        const files = this.#prices.has(day) ? undefined : await openDayFiles(source.node, this.#settings)
        if (files !== undefined) await this.#take(await files.read(day as DayNumber, true))
      })
    }
  }

  /** The rounds from the first to the last day that nodes have as files; undefined if none of these counts. */
  async findArchivedRounds(): Promise<Range | undefined> {
    const days = (await this.#indexes()).flatMap((files) => {
      const all = Object.keys(files.index.days).map(Number)
      return [...all.slice(0, 1), ...all.slice(-1)].filter((day) => this.#isIn(files, day))
    })
    return days.length === 0 ? undefined : this.toRoundRange({ first: Math.min(...days), last: Math.max(...days) })
  }

  async #isSigned(day: number): Promise<boolean> {
    const [before, after] = [HISTORY_DELAY_DAYS - 1, HISTORY_DELAY_DAYS].map((delay) => this.#records.get(day + delay))
    if (this.#records.has(day)) return true
    if (before !== undefined && after !== undefined && inferRecordExists(day, before, after) === true) return true
    return (await this.#indexes()).some((files) => this.#isIn(files, day))
  }

  async #indexes(): Promise<readonly DayFiles[]> {
    const opened = this.#sources.map(({ node }) => openDayFiles(node, this.#settings).catch(() => undefined))
    return (await Promise.all(opened)).flatMap((files) => files ?? [])
  }

  /** Whether an index proves that a day has a record. */
  #isIn({ index: { signed, days }, isIndexComplete: isWhole }: DayFiles, day: number): boolean {
    const proving = signed.find(({ record }) => record.day === day) ?? signed[0]
    return days[day] !== undefined && isWhole && proving !== undefined && this.#countedRecord(proving) !== undefined
  }

  #dayOf(round: number): number {
    return getDayOfRound(round as Round, this.#rules)
  }

  #daysOf({ first, last }: Range): readonly number[] {
    const start = this.#dayOf(first)
    return Array.from({ length: Math.max(0, this.#dayOf(last) + 1 - start) }, (_, index) => start + index)
  }

  #endedDaysOf(rounds: Range): readonly number[] {
    const today = this.#dayOf(getRoundAt(Date.now(), this.#rules.intervalMs))
    return this.#daysOf(rounds).filter((day) => day < today)
  }

  /** Uses a node until that fails. */
  async #use(source: Source, read: () => Promise<unknown>): Promise<void> {
    const { signal, onProblem } = this.#settings
    try {
      await read()
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof PriceError) throw error
      const invalid = `it returned a signed day that is invalid: ${(error as Error).message}`
      const fault = error instanceof NodeError ? error : new NodeError('invalid', invalid)
      this.#sources = this.#sources.filter((each) => each !== source)
      // Nodes of earlier commits have no signed days.
      if (isNotFound(fault)) return
      if (fault.code === 'unreachable') this.#late = [...this.#late, source]
      const problem = toNodeProblem(source.node, fault)
      this.problems.push(problem)
      onProblem?.(problem)
    }
  }

  /** If there is no other node, this one is asked again after failures. */
  #request({ node, asked }: Source, day: number): Promise<ListedDays> {
    const period = { fromMs: getDayStartMs(day, this.#rules), toMs: getDayStartMs(day + 1, this.#rules) }
    const isRepeated = (): boolean => this.#sources.length === 1 && asked.size > 0
    return withRetries({ signal: this.#settings.signal, isRepeated }, async () => {
      const files = await openDayFiles(node, this.#settings)
      return files?.read(day as DayNumber) ?? fetchSignedDays(node, this.#settings, period, 1)
    })
  }

  /** Verifies what a node returned. @returns the days of which it is */
  async #take({ days, signed }: ListedDays): Promise<readonly number[]> {
    const counted = signed.map((each) => this.#countedRecord(each))
    for (const listed of days) {
      this.#settings.signal?.throwIfAborted()
      const by = counted[listed.signedBy]
      // Prices of a day that present signers have not signed are proven by their own signatures.
      if (by !== undefined) await this.#add(listed, by)
    }
    return days.map(({ record }) => parseDayRecord(record, this.#rules.network).day)
  }

  /** A record that counts by its own signatures. Others may have signed it, too. */
  #countedRecord(signed: SignedRecord): SignedRecord | undefined {
    const { network } = this.#rules
    const record = parseDayRecord(signed.record, network)
    const known = this.#signed.get(computeRecordId(record))
    if (known !== undefined) return known
    const areEnough = (signers: Iterable<Address>): boolean =>
      validateDaySigners(record, signers, this.#rules) === undefined
    if (!areEnough(parseSignedRecord(curve, signed, network, areEnough).signers)) return undefined
    const counted = { record, signatures: signed.signatures }
    this.#signed.set(this.#compare(record), counted)
    return counted
  }

  /** Verifies the prices of a day. */
  async #add(listed: ListedDay, signed: SignedRecord): Promise<void> {
    const record = verifyRecordInclusion(signed.record, listed)
    const dayRecord = this.#compare(record)
    if (this.#prices.has(record.day)) return
    const { pair, onSignedDay } = this.#settings
    const { rounds, others = [] } = listed
    const leaves: Uint8Array[] = []
    const found =
      rounds.length === 0 ? [] : await verifyDay(record, listed, { pair, yieldToEventLoop: this.#endTurn, leaves })
    const { intervalMs } = this.#rules
    if (found.some(({ statement }) => getRoundAt(statement.observedAt, intervalMs) !== statement.round)) {
      throw new RangeError(`its rounds do not last ${intervalMs / 1_000} s`)
    }
    const isComplete =
      hasAllRoundsOfDay(record.day, rounds, this.#rules) ||
      matchesPricesRoot(record.prices, [{ pair, rounds }, ...others])
    if (!isComplete) return
    const details = { signatures: [], dayRecord, provisional: false, problems: this.problems }
    const prices = found.map((price) => toVerifiedPrice(price, details))
    this.#prices.set(record.day, prices)
    onSignedDay?.(listed, signed, leaves)
  }

  #compare(record: DayRecord): DayRecordId {
    const id = computeRecordId(record)
    const known = this.#records.get(record.day)
    if (known !== undefined && computeRecordId(known) !== id) {
      const message = `there are two signed records of the day from ${this.#startText(record.day)}: more than a third of the signers are dishonest, and no past price is reliable`
      throw new PriceError('invalid', message, this.problems)
    }
    this.#records.set(record.day, record)
    return id
  }

  #startText(day: number): string {
    return new Date(getDayStartMs(day, this.#rules)).toISOString()
  }
}
