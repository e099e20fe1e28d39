import type { RoundRange } from '../core/consensus/price-rows.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'
import { createSerialQueue } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import type { JsonObject } from '../lib/json.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { PeerExchange } from '../p2p/sync/peer-exchange.ts'
import type { RequestStreams } from '../p2p/sync/request-streams.ts'
import type { Address } from '../protocol/address.ts'
import { type StoredDay, parseSignedDay, toStoredDayJson } from '../protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecordId,
  HISTORY_DELAY_DAYS,
  type SignedDay,
  type UnsignedDay,
  getAnnouncementDataToSign,
  hasEnoughCurrentSigners,
  getConfirmationDataToSign,
  getDayDataToSign,
  getDayOfRound,
  getFirstRoundOfDay,
  getDaySigners,
} from '../protocol/days/day-record.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import { createCachingCurve } from '../protocol/caching-curve.ts'
import type { Curve, Secp256k1 } from '../protocol/signature.ts'
import { getRoundAt } from '../protocol/statement.ts'
import { DayAgreement, type DayAgreementOptions, MAX_LOST_DAYS } from './day-agreement.ts'
import {
  type DaysMessage,
  type OutgoingDaysMessage,
  MAX_RECORDS_PER_MESSAGE,
  decodeDaysMessage,
  encodeDaysMessage,
} from './days-message.ts'
import { OpenDays, type StatementTable, getDayRounds } from './open-days.ts'
import { type OverdueDay, getOverdueDelayMs, explainOverdueDay } from './overdue-days.ts'
import { MAX_RECORDS_BYTES } from '../protocol/days/record-size.ts'

/** How often a node computes the records of open days, and announces changes, milliseconds. */
const COMPUTE_MS = 60_000
/** The same when the last day has been without a record for an hour: too few signers take part. */
const LATE_COMPUTE_MS = 900_000
/** After a start, signers need this long to learn what others have signed, milliseconds. */
const STARTING_MS = 2 * COMPUTE_MS
/** Signatures whose signers are remembered: more than dishonest signers can put into each message. */
const REMEMBERED_SIGNATURES = 16_384
/** New records are stored together, milliseconds. */
const SAVE_MS = 1_000
/** Complete records of so many days are exchanged whenever a peer lacks them; earlier ones when it asks. */
const RECENT_DAYS = 2 * HISTORY_DELAY_DAYS
/** How many records are kept in memory after the table has changed. */
const SUPERSEDED_LIMIT = 32

/** The records in the database of a node. */
export interface DayTable extends StatementTable {
  /** All complete records of the network, as JSON without their rounds. */
  readSignedDays(): Promise<readonly JsonObject[]>
  /** The complete records of some days, as JSON with their rounds. */
  readStoredDays(days: readonly DayNumber[]): Promise<readonly JsonObject[]>
  saveDay(day: StoredDay, rounds: RoundRange): Promise<void>
}

/** Which records a key has signed, on the disk of the node. */
export interface DaySigningHistory {
  load(): DayAgreementOptions['signed']
  /** On disk when it returns. @throws when this key has signed another record of the day, or the disk fails */
  save(day: UnsignedDay): void
}

interface LedgerComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly curve: Secp256k1
  readonly key: TypedDataSigner
  readonly table: DayTable
  readonly signingHistory: DaySigningHistory
  /** From when on it is known what the key has signed, milliseconds since the Unix epoch; Infinity if it may not sign. */
  readonly signsFromMs: () => number
  readonly constants: ConstantsByRound
}

/** Computes, signs and stores the record of each day, together with the other signers. */
export class DayLedger {
  readonly #components: LedgerComponents
  readonly #agreement: DayAgreement
  readonly #open: OpenDays
  readonly #exchange: PeerExchange<DaysMessage, OutgoingDaysMessage>
  readonly #computing: ScheduledTask
  /** One thing at a time, since the disk comes before each signature. */
  readonly #run = createSerialQueue()
  #isStopped = false
  readonly #startedAtMs: number
  /** The records in the table, until all that count are known to be there; undefined before it was read. */
  #table: readonly SignedDay[] | undefined
  /** The last attempt failed, and that was logged. */
  #isFailing = false
  /** The records in the table. */
  readonly #stored = new Map<DayNumber, DayRecordId>()
  readonly #unsaved = new Map<DayNumber, StoredDay>()
  /** Records computed before the table changed. Signers may still complete one of them, and then its rounds are needed. */
  #superseded: OpenDays['days'] = []
  /** Days whose rounds don't fit into a message. Peers get only the signatures, and compute the rounds from their tables. */
  readonly #oversized = new Set<DayNumber>()

  constructor(components: LedgerComponents) {
    this.#components = components
    const { constants, key, signingHistory: memory } = components
    this.#startedAtMs = components.clock.now().monoMs
    const curve = createCachingCurve(components.curve, REMEMBERED_SIGNATURES)
    this.#agreement = new DayAgreement({
      localSigner: key.address,
      getSigners: (day) => getDaySigners(day, constants),
      areEnoughCurrentSigners: (signers) =>
        hasEnoughCurrentSigners(signers, constants, getFirstRoundOfDay(this.#today, constants)),
      isCurrentSigner: (signer) => this.#isPresent(signer),
      signed: memory.load(),
    })
    this.#open = new OpenDays(components, this.#agreement)
    this.#exchange = new PeerExchange(components, {
      encode: encodeDaysMessage,
      decode: (bytes) => this.#decode(curve, bytes),
      createMessage: (other) => this.#messageFor(other),
      isNewTo: ({ complete, incomplete }) =>
        complete.length > 0 || incomplete.some(({ record }) => this.#oversized.has(record.day)),
      onMessage: (message) => this.#take(message),
    })
    this.#computing = new ScheduledTask(components, () => void this.#repeat())
  }

  /** Begins to exchange records with peers. */
  start(streams: RequestStreams): void {
    this.#exchange.connect(streams)
    this.#computing.runWithin(this.#components.random() * COMPUTE_MS)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#exchange.stop()
    await this.#run(() => undefined)
    // The last work may have scheduled more.
    this.#computing.cancel()
  }

  /** Reads the table again, which may have lost records, is another one, or answers after an outage. */
  reload(): void {
    if (this.#table === undefined && !this.#isFailing) {
      // Readers ask for signed days from the start on. Failures are reported when records are computed, a little later.
      void this.#run(() => this.#load()).catch(() => undefined)
      return
    }
    this.#table = undefined
    this.#computing.runWithin(SAVE_MS)
  }

  /** Days that have a record which the table lacks, in ascending order. */
  getMissingDays(): readonly DayNumber[] {
    const { historyDays = [] } = this.#agreement.newest ?? {}
    const known = [...historyDays, ...this.#agreement.getCompleteDays(), ...this.#agreement.getUnknownDays()]
    return [...new Set(known)].filter((day) => !this.#has(day)).toSorted((a, b) => a - b)
  }

  /** Days that could have been signed for an hour, and still can be, in ascending order. */
  getOverdueDays(): readonly OverdueDay[] {
    const { clock, constants, key, signsFromMs } = this.#components
    const { wallMs, monoMs } = clock.now()
    if (monoMs - this.#startedAtMs < STARTING_MS) return []
    const open = this.#agreement.getOpenDays(this.#today)
    const { unsignedDays: unsigned, isHistoryMissing: lacksHistory } = this.#open
    const late = unsigned.filter(
      (day) => open.includes(day) && wallMs >= this.#open.getSettleTimeMs(day) + getOverdueDelayMs(constants),
    )
    return late.map((day) => {
      const cannotSign = signsFromMs() > this.#endOf(day) ? key.address : undefined
      return {
        day,
        reason: explainOverdueDay(day, {
          agreement: this.#agreement,
          constants,
          isHistoryMissing: lacksHistory,
          cannotSign,
        }),
      }
    })
  }

  /** When the last round of a day has ended, milliseconds since the Unix epoch. */
  #endOf(day: DayNumber): number {
    const { constants } = this.#components
    return getFirstRoundOfDay(day + 1, constants) * constants.intervalMs
  }

  get #today(): DayNumber {
    const { clock, constants } = this.#components
    return getDayOfRound(getRoundAt(clock.now().wallMs, constants.intervalMs), constants)
  }

  #isPresent(signer: Address): boolean {
    const { constants } = this.#components
    const round = getFirstRoundOfDay(this.#today, constants)
    return constants.at(round).signers.allows(signer, round)
  }

  /** All complete records, as this node has verified them: whoever changes the table does not change these. */
  getSignedDays(): readonly SignedDay[] {
    return this.#agreement.getCompleteDays().flatMap((day) => this.#agreement.get(day) ?? [])
  }

  async #repeat(): Promise<void> {
    const { logger } = this.#components
    await this.#run(async () => {
      await this.#load()
      await this.#compute()
      await this.#sign()
      await this.#save()
      this.#isFailing = false
    }).catch((error: unknown) => {
      if (!this.#isFailing)
        logger.warn('no days are signed while the database does not answer, or is incomplete', { error })
      this.#isFailing = true
    })
    if (this.#isStopped) return
    this.#computing.runWithin(this.#pauseMs())
  }

  async #compute(): Promise<void> {
    const days = [...this.#agreement.getOpenDays(this.#today), ...this.#daysWithoutRounds(MAX_RECORDS_PER_MESSAGE)]
    const previous = [...this.#superseded, ...this.#open.days]
    await this.#open.compute(days)
    const currentIds = new Set(this.#open.days.map(({ id }) => id))
    this.#superseded = previous
      .filter(({ id, record }) => days.includes(record.day) && !currentIds.has(id))
      .slice(-SUPERSEDED_LIMIT)
  }

  /** How long to wait before records are computed again. */
  #pauseMs(): number {
    const { wallMs } = this.#components.clock.now()
    const last = this.#open.days.at(-1)?.record.day ?? this.#today - 1
    const untilNextMs = this.#open.getNextSettleTimeMs(this.#today) - wallMs
    const isOpen =
      this.#isFailing || this.#open.isHistoryMissing || this.#open.days.some(({ record }) => !this.#has(record.day))
    const isLate = wallMs - this.#open.getSettleTimeMs(last) > getOverdueDelayMs(this.#components.constants)
    return Math.max(COMPUTE_MS, isOpen ? Math.min(untilNextMs, isLate ? LATE_COMPUTE_MS : COMPUTE_MS) : untilNextMs)
  }

  async #load(): Promise<void> {
    if (this.#table === undefined) {
      this.#table = await this.#readTable()
      this.#stored.clear()
      // Peers with another table have what this one lacks.
      this.#exchange.scheduleBroadcast()
    }
    if (!this.#agreement.restore(this.#table)) {
      const message = 'signed_days lacks records of earlier days, or has other ones: run gossip-price verify'
      if (!this.#open.isHistoryMissing) this.#components.logger.error(message)
      this.#exchange.scheduleBroadcast()
      return
    }
    for (const { id, record } of this.#table) this.#stored.set(record.day, id)
    if (this.#table.some(({ id, record }) => (this.#agreement.getDecidedId(record.day) ?? id) !== id)) {
      const message = 'signed_days has another record of a day than later ones contain: run gossip-price verify'
      this.#components.logger.error(message)
    }
    this.#table = []
  }

  async #readTable(): Promise<readonly SignedDay[]> {
    const { curve, table, constants, logger } = this.#components
    const days: SignedDay[] = []
    for (const json of await table.readSignedDays()) {
      try {
        const day = parseSignedDay(curve, json, constants.network)
        const { isSigner: has, requiredSignatures: needed } = getDaySigners(day.record.day, constants)
        if ([...day.signatures.keys()].filter(has).length < needed) throw new Error('too few signers have signed it')
        days.push(day)
      } catch (error) {
        logger.error('a record in signed_days is false, and is ignored: run gossip-price verify', { error })
      }
    }
    return days
  }

  async #sign(): Promise<void> {
    const { constants, key, signingHistory: memory, signsFromMs } = this.#components
    const { network } = constants
    const fromMs = signsFromMs()
    // Nobody signs a day before it has ended.
    const mine = this.#open.days.filter(({ record }) => this.#endOf(record.day) >= fromMs)
    for (let task = this.#agreement.getNextTask(mine); task !== undefined; task = this.#agreement.getNextTask(mine)) {
      const { day } = task
      const number = day.record.day
      if (task.kind === 'announce') {
        const signature = await key.sign(getAnnouncementDataToSign(network, number, day.id))
        this.#agreement.addAnnouncement({ day: number, id: day.id, signer: key.address, signature })
      } else {
        // After a crash it is there already.
        if (!this.#agreement.hasSigned(number)) memory.save(day)
        this.#agreement.recordSigned(day)
        const signature = await key.sign(getDayDataToSign(day.record))
        this.#agreement.addSignatures({ ...day, signatures: new Map([[key.address, signature]]) })
      }
      this.#exchange.scheduleBroadcast()
    }
    for (const { id, record } of fromMs < Infinity ? this.#agreement.getDaysToConfirm() : []) {
      const signature = await key.sign(getConfirmationDataToSign(network, record.day, id))
      this.#agreement.addConfirmation({ day: record.day, id, signer: key.address, signature })
      this.#exchange.scheduleBroadcast()
    }
    // Takes what was completed, as far as its rounds are known.
    for (const day of [...this.#open.days, ...this.#superseded]) {
      const signed = this.#agreement.get(day.record.day)
      if (signed?.record.prices === day.record.prices) this.#keep({ ...signed, rounds: day.rounds })
    }
  }

  #keep(day: StoredDay): void {
    const { record, signatures } = day
    // Peers send it again while it is not in the table.
    if (this.#has(record.day)) return
    this.#unsaved.set(record.day, day)
    this.#computing.runWithin(SAVE_MS)
    this.#components.logger.info(`day ${record.day} is signed`, { id: day.id, signers: signatures.size })
  }

  /** Whether this node has the record of a day with its rounds. */
  #has(day: DayNumber): boolean {
    const stored = this.#stored.get(day)
    return this.#unsaved.has(day) || (stored !== undefined && (this.#agreement.getDecidedId(day) ?? stored) === stored)
  }

  /** The newest days whose record is complete, while nobody has sent its rounds: the own table can have them. */
  #daysWithoutRounds(limit: number): readonly DayNumber[] {
    const days = this.#agreement.getCompleteDays().filter((day) => !this.#has(day))
    return days.toSorted((a, b) => b - a).slice(0, limit)
  }

  async #save(): Promise<void> {
    const { constants, table } = this.#components
    for (const [number, day] of this.#unsaved) {
      // A later one has passed it.
      if (this.#agreement.get(number) === undefined) this.#unsaved.delete(number)
      else if (this.#agreement.isFinal(number, this.#today)) {
        await table.saveDay(day, getDayRounds(number, constants))
        this.#stored.set(number, day.id)
        this.#unsaved.delete(number)
        // Peers that have not computed it need its rounds.
        this.#exchange.scheduleBroadcast()
      }
    }
  }

  async #messageFor(other: DaysMessage | undefined): Promise<OutgoingDaysMessage> {
    const { constants } = this.#components
    const today = this.#today
    const all = [...this.#stored.keys(), ...this.#unsaved.keys()].filter((day) => this.#has(day))
    // Also those that the next record will contain: it may come after a long pause.
    const undecided = (this.#agreement.newest?.record.day ?? today) - HISTORY_DELAY_DAYS
    const recent = all.filter((day) => day >= Math.min(today - RECENT_DAYS, undecided))
    // The newest ones say which earlier ones there are, and those prove their history.
    const news = recent.filter((day) => other?.has.includes(day) === false).toSorted((a, b) => b - a)
    const wanted = [...(other?.needs ?? []), ...news]
    const available = [...new Set(wanted)].filter((day) => this.#has(day))
    const sent = available.filter((day) => !this.#oversized.has(day)).slice(0, MAX_RECORDS_PER_MESSAGE)
    const complete = await this.#read(sent)
    const oversized = available.filter((day) => this.#oversized.has(day)).toSorted((a, b) => b - a)
    const { days, ...pending } = this.#agreement.getPending(today)
    const withoutRounds = [...this.#daysWithoutRounds(MAX_LOST_DAYS), ...oversized.slice(0, MAX_LOST_DAYS)]
    return {
      network: constants.network,
      has: recent,
      needs: this.getMissingDays(),
      complete,
      earlier: this.#agreement.getHistoryForPeer(sent, other?.has ?? []),
      ...pending,
      incomplete: [...days, ...withoutRounds.flatMap((day) => this.#agreement.get(day) ?? [])],
    }
  }

  /** As many of these records as fit into a message. */
  async #read(days: readonly DayNumber[]): Promise<readonly JsonObject[]> {
    const { table } = this.#components
    const records = []
    let size = 0
    for (const day of days) {
      const unsaved = this.#unsaved.get(day)
      const read = unsaved ? [toStoredDayJson(unsaved)] : await table.readStoredDays([day]).catch(() => undefined)
      // Peers get the others while the database is away.
      if (read === undefined) continue
      if (read.length === 0) this.reload()
      const { length } = JSON.stringify(read)
      if (length > MAX_RECORDS_BYTES) this.#oversized.add(day)
      if (size + length > MAX_RECORDS_BYTES) continue
      size += length
      records.push(...read)
    }
    return records
  }

  /** Verifies nothing but what peers can tell this node. */
  #decode(curve: Curve, bytes: Uint8Array): DaysMessage {
    return decodeDaysMessage(curve, bytes, {
      constants: this.#components.constants,
      openDays: new Set([...this.#agreement.getWantedDays(this.#today), ...this.#agreement.getUnknownDays()]),
      isMissing: (day) => !this.#has(day),
      isCurrentSigner: (signer) => this.#isPresent(signer),
    })
  }

  async #take({ complete, earlier, announcements, confirmations, incomplete }: DaysMessage): Promise<void> {
    // The newest one says which earlier ones count.
    const newestFirst = complete.toSorted((one, other) => other.record.day - one.record.day)
    await this.#run(async () => {
      const news = [
        // They permit what only former signers have signed.
        ...confirmations.map((each) => this.#agreement.addConfirmation(each)),
        ...newestFirst.map((day) => this.#takeComplete(day, earlier)),
        ...announcements.map((each) => this.#agreement.addAnnouncement(each)),
        ...incomplete.map((day) => this.#agreement.addSignatures(day)),
      ]
      if (!news.includes(true)) return
      this.#exchange.scheduleBroadcast()
      await this.#sign()
    })
  }

  #takeComplete(day: StoredDay, earlier: DaysMessage['earlier']): boolean {
    const isNew = this.#agreement.addSignatures(day, earlier)
    const { record, id } = day
    const known = this.#agreement.get(record.day)
    if (known?.id === id) this.#keep({ ...known, rounds: day.rounds })
    return isNew
  }
}
