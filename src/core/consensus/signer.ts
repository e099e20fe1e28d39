import type { Components } from '../../lib/components.ts'
import type { Clock, Instant } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { SigningError, type TypedDataSigner } from '../../keys/typed-data-signer.ts'
import type { Address } from '../../protocol/address.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type Signature,
  type SignatureSet,
  type Slot,
  type StatementId,
  getSlotKey,
} from '../../protocol/statement.ts'
import { toPriceTypedData } from '../../protocol/typed-data.ts'
import type { Objection } from './objection.ts'
import { MAX_CO_SIGN_AGE_MS, MAX_CLOCK_SKEW_MS, getCollectWindowEndMs, getOldestOpenRound } from './timing.ts'

/** What one key has signed, on this node's own disk. It prevents that a restart makes it sign two statements of a slot. */
export interface SigningHistory {
  /**
   * From when on this history is complete, milliseconds since the Unix epoch: earlier rounds may have been signed with this
   * key from another disk. 0 when key and history were created together.
   */
  readonly completeFromMs: number
  /** What was signed in a slot; undefined when nothing is recorded. */
  findSignedInSlot(slot: Slot): StatementId | undefined
  /** The last round that is not signed any more for this proposer and pair; −1 when there is none. */
  getLowWaterMark(slot: Omit<Slot, 'round'>): Round
  /**
   * Records statements with the signatures held over them, this signer's included. All or none; on disk when it returns.
   *
   * @throws when the disk fails: the signatures must not be used then
   */
  record(attestations: readonly Attestation[]): void
  /** What was signed in this round or later, to be published again after a restart. */
  loadSince(network: string, round: Round): Attestation[]
  /** Deletes rounds before this one, and raises the low-water marks to them. */
  forgetBefore(network: string, round: Round): void
}

interface SignerComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly history: SigningHistory
}

/** The signature of this node, or why there is none. */
export type SignResult = { readonly signer: Address; readonly signature: Signature } | { readonly objection: Objection }

/** A statement with the signatures held over it; they are stored together with the own one. */
interface Candidate {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly held: SignatureSet
}

type IdentifiedStatement = Pick<Attestation, 'id' | 'statement'>

interface QueuedWrite {
  readonly attestation: Attestation
  /** Called with the reason when it could not be written. */
  readonly resolve: (objection: Objection | undefined) => void
}

/**
 * Signs at most one statement of a slot, ever. A signature is returned once it is on disk with its statement. What a key
 * outside this process is asked to sign is on disk before, too. Writes that are requested together are one.
 *
 * Another process may have the same key: a copy, or the original of one. A signer that finds a signature which it does not
 * know signs nothing until it has listened to a full round. When it finds that the other process runs now, it stops for
 * good: after a restart it listens again.
 */
export class Signer {
  readonly address: Address
  readonly #history: SigningHistory
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #key: TypedDataSigner
  readonly #intervalMs: number
  readonly #startedAt: Instant
  /** Whether the history began in this start, by the same clock. */
  readonly #beganAnew: boolean
  /** Until when to listen, since the key has signed elsewhere; wall clock, milliseconds. */
  #listensUntilMs = 0
  #hasAskedPeers = false
  #isUsedElsewhere = false
  /** What is being signed, by slot. */
  readonly #underWay = new Map<string, { readonly id: StatementId; readonly answer: Promise<SignResult> }>()
  readonly #writes: QueuedWrite[] = []
  /** The last write failed, and that was logged. */
  #isFailing = false

  constructor(
    { history, clock, logger }: SignerComponents,
    { key, intervalMs }: { readonly key: TypedDataSigner; readonly intervalMs: number },
  ) {
    this.#history = history
    this.#clock = clock
    this.#logger = logger
    this.#key = key
    this.address = key.address
    this.#intervalMs = intervalMs
    this.#startedAt = clock.now()
    const completeInMs = history.completeFromMs - this.#startedAt.wallMs
    this.#beganAnew = completeInMs > 0 && completeInMs < MAX_CLOCK_SKEW_MS + 1
  }

  /**
   * From when on the signing history is complete, milliseconds since the Unix epoch. It moves along when a clock that was
   * far behind at the start is set: that must not make the history complete.
   */
  get completeFromMs(): number {
    const { completeFromMs } = this.#history
    const setForwardMs = this.#beganAnew ? Math.max(0, this.#startedMs - this.#startedAt.wallMs) : 0
    return Math.max(completeFromMs + setForwardMs, this.#listensUntilMs)
  }

  /** Why this node signs nothing any more; undefined while it may sign. */
  getProblem(): string | undefined {
    return this.#isUsedElsewhere ? describeSharedKey(this.address) : undefined
  }

  /** When this process started, by what the wall clock says now. */
  get #startedMs(): number {
    const { wallMs, monoMs } = this.#clock.now()
    return wallMs - (monoMs - this.#startedAt.monoMs)
  }

  /** Why a statement cannot be signed whatever its price; undefined when it can. */
  findObjection(id: StatementId, statement: PriceStatement): Objection | undefined {
    if (this.#isUsedElsewhere) {
      return { code: 'no-signature', message: 'another process signs with the key of this node' }
    }
    if (statement.round * this.#intervalMs < this.completeFromMs) {
      return {
        code: 'no-memory',
        message: 'the signing history of this key is not complete; signing starts with the next full round',
      }
    }
    if (this.#beganAnew && !this.#hasAskedPeers) {
      const message =
        'the signing history of this key is not complete, and no peer has said yet what the key has signed'
      return { code: 'no-memory', message }
    }
    const signed = this.#history.findSignedInSlot(statement) ?? this.#underWay.get(getSlotKey(statement))?.id
    if (signed !== undefined && signed !== id) {
      const message = `another statement of this slot is signed already: ${signed}`
      return { code: 'slot-signed', message, signedInstead: signed }
    }
    if (statement.round <= this.#history.getLowWaterMark(statement)) {
      return { code: 'old-round', message: 'a round this old is not signed any more' }
    }
    return undefined
  }

  async sign(candidate: Candidate): Promise<SignResult> {
    const { id, statement } = candidate
    const objection = this.findObjection(id, statement)
    if (objection !== undefined) return { objection }
    const slot = getSlotKey(statement)
    const underWay = this.#underWay.get(slot)
    if (underWay !== undefined) return underWay.answer
    const answer = this.#sign(candidate)
    this.#underWay.set(slot, { id, answer })
    try {
      return await answer
    } finally {
      this.#underWay.delete(slot)
    }
  }

  async #sign({ id, statement, held }: Candidate): Promise<SignResult> {
    const before = this.#signedBefore(id, statement)
    if (before !== undefined) return { signer: this.address, signature: before }
    if (this.#key.isRemote) {
      const objection = await this.#record({ id, statement, signatures: held })
      if (objection !== undefined) return { objection }
    }
    let signature: Signature
    try {
      signature = await this.#key.sign(
        { digest: id, typedData: () => toPriceTypedData(statement) },
        { retryForMs: this.#usefulForMs(statement) },
      )
    } catch (error) {
      if (!(error instanceof SigningError)) throw error
      return { objection: { code: 'no-signature', message: error.message } }
    }
    const objection = await this.#record({ id, statement, signatures: new Map(held).set(this.address, signature) })
    return objection === undefined ? { signer: this.address, signature } : { objection }
  }

  #record(attestation: Attestation): Promise<Objection | undefined> {
    return new Promise((resolve) => {
      this.#writes.push({ attestation, resolve })
      if (this.#writes.length === 1) this.#clock.after(0, () => this.#flush())
    })
  }

  #flush(): void {
    const writes = this.#writes.splice(0)
    let objection: Objection | undefined
    try {
      this.#history.record(writes.map(({ attestation }) => attestation))
      if (this.#isFailing) this.#logger.info('signing again: GP_DATADIR can be written')
      this.#isFailing = false
    } catch (error) {
      if (!this.#isFailing) {
        this.#logger.error('cannot sign: writing to GP_DATADIR failed; free disk space or repair the directory', {
          error,
        })
      }
      this.#isFailing = true
      objection = { code: 'disk', message: 'writing to GP_DATADIR failed' }
    }
    for (const { resolve } of writes) resolve(objection)
  }

  /** Not every key makes the same signature again. */
  #signedBefore(id: StatementId, statement: PriceStatement): Signature | undefined {
    if (this.#history.findSignedInSlot(statement) !== id) return undefined
    const recorded = this.#history.loadSince(statement.network, statement.round)
    return recorded.find((each) => each.id === id)?.signatures.get(this.address)
  }

  /** For how long others take a signature of this node; nobody co-signs a proposal that is older than a minute. */
  #usefulForMs({ round, observedAt, proposer }: PriceStatement): number {
    const endMs = getCollectWindowEndMs(round, this.#intervalMs)
    const untilMs = proposer === this.address ? Math.min(endMs, observedAt + MAX_CO_SIGN_AGE_MS) : endMs
    return untilMs - this.#clock.now().wallMs
  }

  /** Whether a statement of the slot is signed already. */
  hasSigned(slot: Slot): boolean {
    return this.#history.findSignedInSlot(slot) !== undefined
  }

  /** A peer has sent all statements that it holds, or there is nobody to ask. */
  recordFirstSync(): void {
    this.#hasAskedPeers = true
  }

  /** Takes a statement that this key has signed, from a peer or from a row that waits for the table. */
  checkSeenSignature({ id, statement }: IdentifiedStatement): void {
    if (this.#isKnown({ id, statement })) return
    if (this.isForeign({ id, statement })) {
      this.#stop()
      return
    }
    const listensUntilMs = (statement.round + 2) * this.#intervalMs
    if (listensUntilMs <= this.#clock.now().wallMs) return
    if (this.#listensUntilMs === 0) {
      this.#logger.warn(
        'this key has signed a price that is not in the signing history of GP_DATADIR: signing starts after a full round without such signatures',
        { id, round: statement.round },
      )
    }
    this.#listensUntilMs = Math.max(this.#listensUntilMs, listensUntilMs)
  }

  /** Takes a status that another process has signed with this key. While the history is complete, that one has to stop. */
  checkForeignStatus({ sentAt }: { readonly sentAt: number }): void {
    const isListening = this.#clock.now().wallMs < this.completeFromMs
    if (isListening && sentAt >= this.#startedMs + MAX_CLOCK_SKEW_MS) this.#stop()
  }

  /** Whether another process has signed a statement with this key since this one started. */
  isForeign({ id, statement }: IdentifiedStatement): boolean {
    const beganMs = statement.round * this.#intervalMs
    return beganMs >= this.#startedMs + MAX_CLOCK_SKEW_MS && !this.#isKnown({ id, statement })
  }

  #isKnown({ id, statement }: IdentifiedStatement): boolean {
    return (
      this.#history.findSignedInSlot(statement) === id || statement.round <= this.#history.getLowWaterMark(statement)
    )
  }

  #stop(): void {
    if (this.#isUsedElsewhere) return
    this.#isUsedElsewhere = true
    this.#logger.error(describeSharedKey(this.address))
  }

  /** What was signed before a restart and is still being collected, as far as the constants allow it now. */
  loadUnfinished(constants: ConstantsByRound): readonly Attestation[] {
    const { network, signers } = constants
    const oldest = getOldestOpenRound(this.#clock.now().wallMs, this.#intervalMs)
    return this.#history.loadSince(network, oldest).flatMap(({ id, statement, signatures }) => {
      const { pairs, source } = constants.at(statement.round)
      if (!pairs.includes(statement.pair) || statement.source !== source) return []
      // Recorded before a remote signer was asked, which has not answered.
      if (!signatures.has(this.address)) return []
      const allowed = [...signatures].filter(([signer]) => signers.allows(signer, statement.round))
      return { id, statement, signatures: new Map(allowed) }
    })
  }

  /** Deletes older rounds from the signing history. */
  forgetBefore(network: string, round: Round): void {
    try {
      this.#history.forgetBefore(network, round)
    } catch (error) {
      // A disk that fails is logged when something is to be signed; this can wait.
      this.#logger.debug('old rounds were not deleted from the signing history', { error })
    }
  }
}

function describeSharedKey(address: Address): string {
  return `this node signs nothing any more, since another process signs with its key, ${address}. Stop this node; or stop the other process, then restart this node. If you started no other, the key is stolen: start a node with a new GP_DATADIR, and have its key replace this one with gossip-price members replace, or in GP_SIGNERS`
}
