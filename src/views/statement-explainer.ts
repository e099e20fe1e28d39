import type { RowLookupResult } from '../api/node-view.ts'
import { toPriceJson, toStatementFields } from '../api/formats/price-json.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { StatementSnapshot, Phase } from '../core/consensus/statement-state.ts'
import { MAX_CO_SIGN_AGE_MS, getCollectWindowEndMs } from '../core/consensus/timing.ts'
import type { NodeActivity } from '../core/events.ts'
import type { Clock } from '../lib/clock.ts'
import { RecentMap } from '../lib/recent-map.ts'
import { toSentence, formatCount, formatUtcTime } from '../lib/text.ts'
import type { MonitoredNode } from '../monitoring/monitored-node.ts'
import { describeRefusal } from '../monitoring/refusal-descriptions.ts'
import type { Address } from '../protocol/address.ts'
import { type ConstantsByRound, formatSignerLabel } from '../protocol/network.ts'
import type { SignedRefusal } from '../protocol/refusal.ts'
import type { Attestation, PriceStatement, Round, StatementId } from '../protocol/statement.ts'
import { type Story, describeAbsence, formatWholeSeconds, describeStatement } from './explanation-text.ts'

/** Statements that are explained after their end, at most a few kilobytes each, and the missing signers listed of each. */
const ENDED_LIMIT = 1_024
const MISSING_LIMIT = 64
/** In an open network, signers that sent a status within this time are expected to sign, milliseconds. */
const EXPECTED_FOR_MS = 3_600_000

const FINAL_PHASES: ReadonlySet<Phase> = new Set(['committed', 'disputed', 'parked', 'expired'])
/** What this node concludes about signers that did not respond. */
const UNEXPLAINED: ReadonlySet<string> = new Set(['silent', 'not-connected', 'never-heard'])

/** What was known of a statement at some time. */
interface Known extends Pick<Story, 'phase' | 'missing' | 'wouldPass' | 'leftOut'> {
  readonly statement: NonNullable<Story['statement']>
  readonly quietEndsInMs: number | undefined
  readonly causes: readonly string[]
}

export interface StatementExplainerOptions {
  readonly node: Pick<MonitoredNode, 'lateSignatures' | 'writer' | 'findReachProblem' | 'incompatiblePeers'>
  readonly pool: Pick<PoolView, 'get' | 'getIds'>
  /** All nodes that this one remembers, and this one. */
  readonly nodes: () => readonly ApiJson<'Node'>[]
  readonly clock: Clock
  readonly constants: ConstantsByRound
  /** The signer of this node. */
  readonly own: Address
}

/**
 * Explains what is known of a statement and why signatures are missing. What is known when it ends is kept: nobody can tell
 * later who was connected.
 */
export class StatementExplainer {
  readonly #options: StatementExplainerOptions
  readonly #ended = new RecentMap<StatementId, Known>({ limit: ENDED_LIMIT })

  constructor(options: StatementExplainerOptions) {
    this.#options = options
  }

  handle(activity: NodeActivity): void {
    if (activity.kind === 'late-signature') this.#update(activity.id)
    if (activity.kind !== 'engine') return
    for (const effect of activity.effects) {
      if (effect.kind === 'moved' && FINAL_PHASES.has(effect.to)) {
        this.#ended.set(effect.held.id, this.#describe(effect.held))
      }
      if (effect.kind === 'refused') this.#update(effect.id)
    }
  }

  /** The statements of a round that this node remembers. */
  listIdsInRound(round: Round): readonly StatementId[] {
    const { pool } = this.#options
    const ended = [...this.#ended].filter(([, { statement }]) => statement.round === round).map(([id]) => id)
    return [...new Set([...ended, ...[...pool.getIds()].filter((id) => pool.get(id)?.statement.round === round)])]
  }

  /** @param row - what the table has takes precedence over what this node knows */
  explain(id: StatementId, row: RowLookupResult): Story {
    const { constants, node } = this.#options
    const known = this.#ended.get(id) ?? this.#describeHeld(id)
    const { phase = 'unknown', statement, missing = [], wouldPass = null, leftOut } = known ?? {}
    const fields =
      typeof row === 'string'
        ? { id, phase, missing, wouldPass, ...(statement && { statement }), ...(leftOut && { leftOut }) }
        : {
            id,
            phase: row.excluded ? ('disputed' as const) : ('committed' as const),
            missing: missing.filter(({ signer }) => !row.attestation.signatures.has(signer as Address)),
            wouldPass: null,
            statement: { ...statement, ...toProposalJson(row.attestation) },
            price: toPriceJson(row),
          }
    return {
      ...fields,
      sentences: describeStatement(fields, constants, { ...known, row, tableFault: node.writer.getProblem() }),
    }
  }

  /** Refusals and late signatures also arrive after the end. */
  #update(id: StatementId): void {
    const known = this.#ended.has(id) ? this.#describeHeld(id) : undefined
    if (known !== undefined) this.#ended.set(id, known)
  }

  #describeHeld(id: StatementId): Known | undefined {
    const { pool, clock } = this.#options
    const held = pool.get(id)?.snapshot(clock.now())
    return held && this.#describe(held)
  }

  #describe(held: StatementSnapshot): Known {
    const { statement, phase, quietEndsInMs, leftOut } = held
    const { constants, own, node } = this.#options
    const incompatible = node.incompatiblePeers()
    const missing = this.#missing(held, incompatible.length > 0)
    const isMissingQuorum = (phase === 'collecting' || phase === 'expired') && leftOut === undefined
    const fault = isMissingQuorum ? node.findReachProblem() : undefined
    const unlisted = missing.length - MISSING_LIMIT
    return {
      phase,
      statement: { ...toProposalJson(held), minimum: constants.at(statement.round).minimumSigners },
      missing: missing.slice(0, MISSING_LIMIT),
      wouldPass: phase === 'collecting' && leftOut === undefined ? this.#neededText(held, missing.length) : null,
      ...(leftOut && { leftOut }),
      quietEndsInMs,
      causes: [
        ...(fault === undefined ? [] : [toSentence(fault.reason)]),
        ...(missing.some(({ signer, reason }) => signer !== own && UNEXPLAINED.has(reason)) ? incompatible : []),
        ...(unlisted > 0 ? [`${formatCount(unlisted, 'more signer')} did not sign.`] : []),
      ],
    }
  }

  /** Who has not signed: first those that said why. */
  #missing(held: StatementSnapshot, hasIncompatiblePeers: boolean): readonly ApiJson<'Refusal'>[] {
    const { id, statement, signatures, refusals } = held
    const { constants, own, nodes, node: self, clock } = this.#options
    const late = self.lateSignatures.getArrivalTimes(id)
    const expected = constants.signers.open
      ? nodes().flatMap(({ signer, heardAgoMs }) => (heardAgoMs <= EXPECTED_FOR_MS ? [signer as Address] : []))
      : constants.signers.getSignersAt(statement.round)
    const awaited = new Set([...refusals.keys(), ...late.keys(), ...expected])
    const missing = [...awaited].filter((signer) => !signatures.has(signer))
    const known = new Map(missing.length === 0 ? [] : nodes().map((node) => [node.signer, node]))
    const isFull = signatures.size >= constants.maximumSigners
    return missing.map((signer) => {
      const refusal = refusals.get(signer)
      if (refusal !== undefined) return toRefusalJson(refusal, statement, constants)
      const [reason, text] = describeAbsence({
        node: known.get(signer),
        isOwn: signer === own,
        lateAtMs: late.get(signer),
        proposer: statement.proposer,
        nowMs: clock.now().wallMs,
        hasIncompatiblePeers,
      })
      const name = formatSignerLabel(constants, signer)
      if (reason === 'silent' && isFull) {
        const sentence = `${name} was not needed, because the statement already has the maximum number of signatures.`
        return { signer, reason: 'not-needed', sentence }
      }
      return { signer, reason, sentence: `${name} ${text}.` }
    })
  }

  /** What a statement needs for a quorum. @param missing - how many have not signed */
  #neededText({ statement, signatures, refusals }: StatementSnapshot, missing: number): string {
    const { clock, constants } = this.#options
    const lacking = constants.at(statement.round).minimumSigners - signatures.size
    const willing = missing - refusals.size
    const needed = formatCount(lacking, 'more signature')
    const { open } = constants.signers
    if (!open && willing < lacking) {
      return `${needed}, but ${willing === 0 ? 'nobody' : `only ${formatCount(willing, 'signer')}`} can still sign, so the statement will expire.`
    }
    const endsAtMs = getCollectWindowEndMs(statement.round, constants.intervalMs)
    const untilMs = Math.min(statement.observedAt + MAX_CO_SIGN_AGE_MS, endsAtMs)
    const leftMs = untilMs - clock.now().wallMs
    return leftMs > 0
      ? `${needed}: ${open ? 'anybody' : formatCount(willing, 'signer')} can sign for another ${formatWholeSeconds(leftMs)}.`
      : `${needed}. Signing ended at ${formatUtcTime(untilMs)}, so only signatures that are still in transit can count.`
  }
}

/** What a statement says, and who has signed it. */
function toProposalJson({ statement, signatures }: Pick<Attestation, 'statement' | 'signatures'>) {
  return { ...toStatementFields(statement), signers: [...signatures.keys()].toSorted() }
}

/** The refusal of a signer as the API shows it. */
export function toRefusalJson(
  { signer, refusal }: SignedRefusal,
  statement: PriceStatement,
  constants: ConstantsByRound,
): ApiJson<'Refusal'> {
  const sentence = `${formatSignerLabel(constants, signer)} refused: it ${describeRefusal(refusal, statement, constants)}.`
  return { signer, reason: refusal.reason, sentence }
}
