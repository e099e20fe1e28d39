import type { Components } from '../../lib/components.ts'
import type { Clock } from '../../lib/clock.ts'
import { type ConstantsByRound, DEVIATION_SCALE, type NetworkConstants } from '../../protocol/network.ts'
import { type Observation, type Price, formatPrice } from '../../protocol/price.ts'
import type { Refusal, RefusalReason } from '../../protocol/refusal.ts'
import type { PriceStatement, StatementId } from '../../protocol/statement.ts'
import type { PoolView } from './statement-pool.ts'
import type { Signer, SignerAnswer } from './signer.ts'
import type { StatementView } from './statement-state.ts'
import {
  CO_SIGN_WAIT_MS,
  coSignDelayMs,
  CO_SIGN_AHEAD_MS,
  CO_SIGN_PAST_MS,
  coSignWindow,
  collectWindowEnd,
  priceAwaitedUntil,
} from './timing.ts'

/** Why this node does not sign a statement; `message` explains it. */
export type Objection = { readonly message: string } & (
  | { readonly code: 'deviation'; readonly ownPrice: Price }
  | { readonly code: 'slot-signed'; readonly signedInstead: StatementId }
  | { readonly code: 'not-a-signer' | 'no-signature' | Exclude<RefusalReason, 'deviation' | 'slot-signed'> }
)

/** The prices that this node observes itself. */
export interface OwnObservations {
  /**
   * The observation of `pair` nearest to `observedAtMs` and within `withinMs` of it. Without one the price is fetched now,
   * again and again until `untilMs` while the feed is down. All in milliseconds. Of a source with one price for each round,
   * it is that of the round of `observedAtMs`.
   */
  near(
    pair: string,
    options: { readonly observedAtMs: number; readonly withinMs: number; readonly untilMs: number },
  ): Promise<Observation | { readonly reason: string }>
}

export interface CoSignerComponents {
  readonly signer: Signer
  readonly observations: OwnObservations
  readonly clock: Clock
  readonly pool: Pick<PoolView, 'isContested' | 'signersAround'> & {
    get(id: StatementId): Pick<StatementView, 'isOpen' | 'signatures'> | undefined
  }
}

interface Candidate {
  readonly id: StatementId
  readonly statement: PriceStatement
}

export interface CoSignOptions extends Candidate {
  /** Of its round. */
  readonly constants: Pick<NetworkConstants, 'intervalMs' | 'maxDeviation' | 'maximumSigners' | 'signers'>
  /** Ends the wait for a turn. */
  readonly signal?: AbortSignal
}

/** Statements gather for so long before they are answered, unless all that are expected have arrived, milliseconds. */
export const ANSWER_DELAY_MS = 200

interface AnswerComponents extends CoSignerComponents, Pick<Components, 'counters' | 'logger'> {
  /** How many statements the other signers propose in a round, as far as is known. */
  readonly expectedStatements: () => number
}

/**
 * Answers the statements of other nodes. Those that arrive together are answered together: their signatures share a write
 * to the disk, and a message.
 */
export class CoSigner {
  readonly #components: AnswerComponents
  readonly #constants: ConstantsByRound
  #gathering: { readonly ended: Promise<void>; readonly end: () => void; missing: number } | undefined

  constructor(components: AnswerComponents, constants: ConstantsByRound) {
    this.#components = components
    this.#constants = constants
  }

  /** Signs a statement, or says why not. @throws the reason of the signal when it aborts */
  async answer({ id, statement }: Candidate, signal: AbortSignal): Promise<CoSignAnswer> {
    const { counters, logger } = this.#components
    await this.#gather(signal)
    const constants = this.#constants.at(statement.round)
    const answer = await coSign(this.#components, { id, statement, constants, signal })
    if ('notNeeded' in answer) {
      logger.debug('not co-signed: the statement has enough signatures', { id })
    } else if ('objection' in answer) {
      const { code, message } = answer.objection
      counters.add('gp_refusals_total', { code })
      const level = code === 'deviation' || code === 'feed-down' ? 'warn' : 'debug'
      logger[level](`not co-signed: ${message}`, { id, proposer: statement.proposer })
    }
    return answer
  }

  #gather(signal: AbortSignal): Promise<void> {
    if (this.#gathering === undefined) {
      const { promise, resolve: end } = Promise.withResolvers<void>()
      const timeout = this.#components.clock.sleep(ANSWER_DELAY_MS, signal)
      const ended = Promise.race([promise, timeout]).finally(() => {
        this.#gathering = undefined
      })
      this.#gathering = { ended, end, missing: this.#components.expectedStatements() }
    }
    this.#gathering.missing -= 1
    if (this.#gathering.missing <= 0) this.#gathering.end()
    return this.#gathering.ended
  }
}

/** `notNeeded`: the set has closed meanwhile. */
export type CoSignAnswer = SignerAnswer | { readonly notNeeded: true }

/**
 * Signs a statement that agrees with what this node observes: recent, the only one of its slot, and close to its own
 * price. It answers when its turn has come, so that not all of many signers answer at once.
 *
 * @throws the reason of the signal when it aborts the wait for a turn
 */
export async function coSign(components: CoSignerComponents, options: CoSignOptions): Promise<CoSignAnswer> {
  const { signer, observations, clock, pool } = components
  const { id, statement, constants } = options
  const { signers, maximumSigners, maxDeviation, intervalMs } = constants
  if (!signers.allows(signer.address, statement.round)) {
    return { objection: { code: 'not-a-signer', message: 'this node is no signer of the round' } }
  }
  // Nobody knows all who may sign in an open network: there it is everybody who signed lately.
  const among = signers.open ? pool.signersAround(statement.round) : signers.signersAt(statement.round)
  const delayMs = coSignDelayMs({ id, proposer: statement.proposer, own: signer.address }, { among, maximumSigners })
  const wait = async (ms: number): Promise<void> => {
    if (ms > 0) await clock.sleep(ms, options.signal)
  }
  await wait(shortenDelay(delayMs, clock.now().wallMs, options))

  if (pool.get(id)?.isOpen !== true) return NOT_NEEDED
  const objection = signer.refuse(id, statement) ?? refuseContested(pool, statement) ?? refuseByWindow(statement, clock)
  if (objection !== undefined) return { objection }

  const askedAtMs = clock.now().monoMs
  const own = await observations.near(statement.pair, {
    observedAtMs: statement.observedAt,
    withinMs: CO_SIGN_PAST_MS,
    untilMs: priceAwaitedUntil(statement, intervalMs),
  })
  // A feed that was down recovers, or is given up, for all signers at once: they take turns again.
  if (clock.now().monoMs - askedAtMs > CO_SIGN_WAIT_MS) {
    await wait('reason' in own ? delayMs : shortenDelay(delayMs, clock.now().wallMs, options))
  }

  // The set may have closed, or another statement of the slot arrived, meanwhile. A closed set that is not full is still
  // told why this signature is missing.
  const held = pool.get(id)
  if ('reason' in own) {
    const isFull = held !== undefined && held.signatures.size >= maximumSigners
    return isFull ? NOT_NEEDED : { objection: { code: 'feed-down', message: own.reason } }
  }
  if (held?.isOpen !== true) return NOT_NEEDED
  const afterwards =
    refuseContested(pool, statement) ??
    refuseByWindow(statement, clock) ??
    refuseByDeviation(statement.price, { price: own.price, maxDeviation })
  if (afterwards !== undefined) return { objection: afterwards }
  return signer.sign({ id, statement, held: held.signatures })
}

const NOT_NEEDED = { notNeeded: true } as const

/** However late a statement arrived, half of the time in which it can be signed is left to fetch a price. */
function shortenDelay(delayMs: number, wallMs: number, { statement, constants }: CoSignOptions): number {
  const { round, observedAt } = statement
  const leftMs = Math.min(observedAt + CO_SIGN_PAST_MS, collectWindowEnd(round, constants.intervalMs)) - wallMs
  return leftMs > 0 ? Math.min(delayMs, leftMs / 2) : delayMs
}

function refuseContested(pool: CoSignerComponents['pool'], statement: PriceStatement): Objection | undefined {
  if (!pool.isContested(statement)) return undefined
  return {
    code: 'slot-contested',
    message: 'its proposer made another statement of the slot; nothing more of this slot is signed',
  }
}

function refuseByWindow({ observedAt }: PriceStatement, clock: Clock): Objection | undefined {
  const { wallMs } = clock.now()
  const window = coSignWindow(observedAt, wallMs)
  if (window === 'open') return undefined
  const message =
    window === 'stale'
      ? `observed ${seconds(wallMs - observedAt)} ago, more than ${seconds(CO_SIGN_PAST_MS)}`
      : `observed ${seconds(observedAt - wallMs)} from now, more than ${seconds(CO_SIGN_AHEAD_MS)} ahead`
  return { code: 'outside-window', message }
}

/**
 * An objection when the proposed price is further from the own one than the network allows.
 *
 * @param own - `maxDeviation` in parts of {@link DEVIATION_SCALE}; a price exactly that far away is signed
 */
function refuseByDeviation(
  proposed: Price,
  own: { readonly price: Price; readonly maxDeviation: bigint },
): Objection | undefined {
  if (!deviates(proposed, own)) return undefined
  return {
    code: 'deviation',
    message: `proposed ${formatPrice(proposed)}, observed here ${formatPrice(own.price)}: ${formatDeviation(proposed, own.price)} apart, more than ${percent(own.maxDeviation)}`,
    ownPrice: own.price,
  }
}

/** Whether a price is further from another one than `maxDeviation`, in parts of {@link DEVIATION_SCALE}. */
export function deviates(price: Price, from: { readonly price: Price; readonly maxDeviation: bigint }): boolean {
  return distance(price, from.price) * DEVIATION_SCALE > from.price * from.maxDeviation
}

/** How far a price is from an observed one, in percent of the latter, as `1.8 %`. */
export function formatDeviation(proposed: Price, observed: Price): string {
  return percent((distance(proposed, observed) * DEVIATION_SCALE) / observed)
}

/**
 * The refusal that tells the network about an objection; undefined for a node that may not sign anyway, or cannot sign
 * a refusal either.
 *
 * @param about - `refusedAt`: this node's wall clock, milliseconds since the Unix epoch
 */
export function refusalFor(
  objection: Objection,
  about: Pick<Refusal, 'network' | 'statement' | 'refusedAt'>,
): Refusal | undefined {
  if (objection.code === 'not-a-signer' || objection.code === 'no-signature') return undefined
  return {
    ...about,
    reason: objection.code,
    ownPrice: objection.code === 'deviation' ? objection.ownPrice : undefined,
    signedInstead: objection.code === 'slot-signed' ? objection.signedInstead : undefined,
  }
}

function distance(a: Price, b: Price): bigint {
  return a > b ? a - b : b - a
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

function percent(parts: bigint): string {
  return `${Number((parts * 100_000n) / DEVIATION_SCALE) / 1000} %`
}
