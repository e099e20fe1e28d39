import type { PriceRow, WriteOutcome } from '../../core/consensus/price-rows.ts'
import { PriceMessage, type WireAttestation, parseWireAttestation } from '../../core/gossip/price-message.ts'
import type { SignatureVerifier, VerificationBudget } from '../../core/gossip/signature-verifier.ts'
import type { Components } from '../../lib/components.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import { MalformedMessageError } from '../../lib/protobuf.ts'
import { isErr } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import {
  type UtcDay,
  type UtcDayHash,
  type HistoryRange,
  type PriceHistory,
  rangeIncludesDay,
} from '../../protocol/history.ts'
import { type ConstantsByRound, MAX_SIGNATURES } from '../../protocol/network.ts'
import { findPriceProblems } from '../../protocol/price-rules.ts'
import type { Attestation, Signature, StatementId } from '../../protocol/statement.ts'
import { computeStatementId } from '../../protocol/typed-data.ts'
import { SyncError } from './sync-error.ts'
import { MAX_IDS_PER_REQUEST, MAX_LEAVES_PER_PAGE } from './sync-messages.ts'
import type { RequestOfKind, ResponseTo, SyncPeer } from './sync-peer.ts'

/**
 * Time between two requests about history in the long run, milliseconds, and how many a session sends at first without a
 * pause: a server accepts some more of both.
 */
const REQUEST_PAUSE_MS = 80
export const INITIAL_REQUEST_BURST = 50
/** How long to wait when a server has no time, and when the time for verifying is used up, milliseconds. */
const REFUSED_PAUSE_MS = 2_000
const BUDGET_PAUSE_MS = 100

/** The database of a node. Nodes with the same one have nothing to synchronise. */
export interface DatabaseIdentity {
  /** 0x and 32 hexadecimal digits, the same for all nodes that use the database; undefined while it is not known. */
  readonly server?: Hex | undefined
}

export interface HistorySyncComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly constants: ConstantsByRound
  readonly history: PriceHistory
  readonly table: DatabaseIdentity & {
    write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>>
  }
  readonly verifier: Pick<SignatureVerifier, 'recover'>
  /** Time for verifying history; undefined when there is nothing else to do. */
  readonly budget: VerificationBudget | undefined
}

/** Takes over days of one peer: its hashes of them, their leaves, and the statements that are missing here. */
export class HistorySession {
  /**
   * What became of the rows that it brought. Of those `disputed`, another statement holds the slot; those `refused` are
   * refused by the database; those `leftOut` have no quorum of the signers that are allowed here.
   */
  readonly rowCounts = { written: 0, present: 0, disputed: 0, refused: 0, leftOut: 0 }
  readonly #components: HistorySyncComponents
  readonly #peer: SyncPeer
  /** When the next request may be sent. */
  #nextRequestMs = Number.NEGATIVE_INFINITY

  constructor(components: HistorySyncComponents, peer: SyncPeer) {
    this.#components = components
    this.#peer = peer
  }

  /** Rows that it brought and the table has now. */
  get storedRows(): number {
    return this.rowCounts.written + this.rowCounts.present + this.rowCounts.disputed
  }

  /** The days of the peer. @throws {SyncError}, the reason of the signal */
  async fetchDays(range: HistoryRange): Promise<readonly UtcDayHash[]> {
    const found: UtcDayHash[] = []
    let after: UtcDay | undefined
    do {
      const fromDay = after === undefined ? range.fromDay : ((after + 1) as UtcDay)
      const { days, more } = await this.#request({ kind: 'days', range: { ...range, fromDay } })
      const listed = days.map(({ day }) => day)
      after = this.#peer.checkPage(after, listed, more)
      if (!listed.every((day) => rangeIncludesDay(range, day))) throw this.#peer.penalize('bad-range')
      found.push(...days)
    } while (after !== undefined)
    return found
  }

  /**
   * Takes over a page before the next is requested: a peer that lists what it does not have is found out at once.
   *
   * @param onRows - called after rows were written, with the part of the day that is done
   * @throws {SyncError}, {TableUnavailableError}, the reason of the signal
   */
  async syncDay(day: UtcDay, range: HistoryRange, onRows: (part: number) => void): Promise<void> {
    const own = await this.#ownIds(day, range)
    const rows = { missing: 0, taken: 0 }
    let after: StatementId | undefined
    do {
      const { leaves, more } = await this.#request({ kind: 'leaves', range, day, after })
      const listed = leaves.map(({ id }) => id)
      after = this.#peer.checkPage(after, listed, more)
      const missing = listed.filter((id) => !own.has(id))
      rows.missing += missing.length
      for (const ids of splitIntoChunks(missing, MAX_IDS_PER_REQUEST)) {
        const { valid, isComplete } = await this.#fetch(ids)
        if (valid.length > 0) {
          await this.#write(valid)
          rows.taken += valid.length
          onRows(rows.taken / rows.missing)
        }
        // Rows are never removed, so a peer that lists one has it.
        if (!isComplete) throw this.#peer.penalize('withheld')
      }
    } while (after !== undefined)
  }

  /** Whether a slot is disputed follows from its statements, so ids are enough. */
  async #ownIds(day: UtcDay, range: HistoryRange): Promise<ReadonlySet<StatementId>> {
    const ids = new Set<StatementId>()
    for (let after: StatementId | undefined; ;) {
      const leaves = await this.#components.history.readLeaves(day, range, { after, limit: MAX_LEAVES_PER_PAGE })
      for (const { id } of leaves) ids.add(id)
      after = leaves.at(-1)?.id
      if (leaves.length < MAX_LEAVES_PER_PAGE) return ids
    }
  }

  /**
   * Requests committed statements, and validates them by their shape, their id and their signatures. Pair, source and the
   * limit of signatures may have been others in their time; the interval and the signers of a round are what they were.
   */
  async #fetch(ids: readonly StatementId[]): Promise<{ readonly valid: Attestation[]; readonly isComplete: boolean }> {
    const { constants } = this.#components
    const { network, intervalMs } = constants
    const { messages } = await this.#request({ kind: 'attestations', ids })
    const missing = new Set(ids)
    const valid: Attestation[] = []
    for (const wire of messages.flatMap((message) => this.#decode(message))) {
      const shaped = parseWireAttestation(wire, { network, intervalMs, maximumSigners: MAX_SIGNATURES })
      if (isErr(shaped)) throw this.#peer.penalize(shaped.error)
      const { statement } = shaped
      const id = computeStatementId(statement)
      if (!missing.delete(id)) throw this.#peer.penalize('not-asked')
      const all = new Map<Address, Signature>()
      for (const signature of shaped.signatures) {
        const signer = await this.#recover(id, signature)
        if (all.size === 0 && signer !== statement.proposer) throw this.#peer.penalize('proposer-signature')
        if (all.has(signer)) throw this.#peer.penalize('duplicate-signer')
        all.set(signer, signature)
      }
      const signatures = new Map([...all].filter(([signer]) => constants.signers.allows(signer, statement.round)))
      const { minimumSigners } = constants.at(statement.round)
      // Its signers may have been allowed when it was committed and not be today: nobody is to blame.
      if (findPriceProblems(statement, signatures.keys(), { intervalMs, minimumSigners }).length > 0)
        this.rowCounts.leftOut += 1
      else valid.push({ id, statement, signatures })
    }
    return { valid, isComplete: missing.size === 0 }
  }

  #decode(message: Uint8Array): readonly WireAttestation[] {
    try {
      const { network, attestations } = PriceMessage.decodeLeniently(message).message
      if (network !== this.#components.constants.network) throw this.#peer.penalize('wrong-network')
      return attestations
    } catch (error) {
      throw error instanceof MalformedMessageError ? this.#peer.penalize('malformed') : error
    }
  }

  async #recover(id: StatementId, signature: Signature): Promise<Address> {
    const { verifier, budget, clock } = this.#components
    for (;;) {
      this.#peer.signal.throwIfAborted()
      const recovered = await verifier.recover({ id, signature }, budget)
      if (!isErr(recovered)) return recovered.signer
      if (recovered.error !== 'budget') throw this.#peer.penalize(recovered.error)
      await clock.sleep(BUDGET_PAUSE_MS, this.#peer.signal)
    }
  }

  async #write(attestations: readonly Attestation[]): Promise<void> {
    const { table, clock, counters } = this.#components
    const lastSignedAtMs = clock.now().wallMs
    const outcomes = await table.write(attestations.map((attestation) => ({ attestation, lastSignedAtMs })))
    for (const { kind } of outcomes.values()) {
      this.rowCounts[kind === 'slot-taken' ? 'disputed' : kind] += 1
      counters.add('gp_sync_rows_total', { outcome: kind })
    }
  }

  async #request<Kind extends 'days' | 'leaves' | 'attestations'>(
    request: RequestOfKind<Kind>,
  ): Promise<ResponseTo<Kind>> {
    const { clock } = this.#components
    for (;;) {
      const { monoMs } = clock.now()
      const waitMs = this.#nextRequestMs - monoMs
      if (waitMs > 0) await clock.sleep(waitMs, this.#peer.signal)
      const earliestMs = monoMs - (INITIAL_REQUEST_BURST - 1) * REQUEST_PAUSE_MS
      this.#nextRequestMs = Math.max(this.#nextRequestMs, earliestMs) + REQUEST_PAUSE_MS
      try {
        return await this.#peer.request<Kind>(request)
      } catch (error) {
        const isBusy = error instanceof SyncError && (error.reason === 'flood' || error.reason === 'overload')
        if (!isBusy) throw error
        this.#nextRequestMs = clock.now().monoMs + REFUSED_PAUSE_MS
      }
    }
  }
}
