import { toPriceJson, toStatementFields } from '../../api/formats/price-json.ts'
import type { RowLookupResult } from '../../api/node-view.ts'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { StatementSnapshot, Phase } from '../../core/consensus/statement-state.ts'
import { MAX_CO_SIGN_AGE_MS, getCollectWindowEndMs } from '../../core/consensus/timing.ts'
import type { NodeActivity } from '../../core/events.ts'
import type { CommittedRow } from '../../db/read/price-reader.ts'
import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { toSentence, formatCount, formatUtcTime } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { type SettingsByRound, formatSignerLabel } from '../../protocol/network.ts'
import type { SignedRefusal } from '../../protocol/refusal.ts'
import type { Attestation, PriceStatement, Round, StatementId } from '../../protocol/statement.ts'
import { hasRoundPrice, wasSentToAllSigners } from '../monitoring/missing-signatures.ts'
import type { MonitoredNode } from '../monitoring/monitored-node.ts'
import { describeRefusal, findMissingEvidence } from '../monitoring/refusal-descriptions.ts'
import {
  type Story,
  describeAbsence,
  formatWholeSeconds,
  describeStatement,
  explainEvidenceRule,
} from './explanation-text.ts'

/** How many finished statements can still be explained. Each needs at most a few kilobytes of memory. */
const MAX_FINISHED_STATEMENTS = 1_024
/** How many missing signers are listed for one statement. */
const MAX_LISTED_MISSING = 64
/** An open network has no list of signers, so we expect a signature from every node that sent a status within this time. */
const OPEN_NETWORK_ACTIVITY_MS = 3_600_000

const FINAL_PHASES: ReadonlySet<Phase> = new Set(['committed', 'disputed', 'parked', 'expired'])
/** The reason codes for signers from which we received neither a signature nor a refusal (a signed reason for not signing). */
const NO_RESPONSE_REASONS: ReadonlySet<string> = new Set([
  'silent',
  'maybe-not-received',
  'not-connected',
  'never-heard',
])

/** What this node knew about a statement at one point in time. */
interface StatementAnalysis extends Pick<Story, 'phase' | 'missing'> {
  /**
   * A sentence about what the statement still needs for a quorum, or null if it isn't collecting signatures or was left out. Despite its
   * name, the API field `wouldPass` contains this sentence.
   */
  readonly whatIsNeeded: string | null
  readonly statement: NonNullable<Story['statement']>
  /** Why the proposal got no quorum although others in its round did, or undefined if that didn't happen. */
  readonly leftOut: Story['leftOut']
  readonly quietEndsInMs: number | undefined
  /** Complete sentences about connection problems and rules that may explain missing signatures. */
  readonly causes: readonly string[]
}

export interface StatementExplainerOptions {
  readonly node: Pick<MonitoredNode, 'lateSignatures' | 'writer' | 'findReachProblem' | 'incompatiblePeers'>
  /** Explains which change of the network keeps signers from signing in a round, if any does. */
  readonly describeUnsettledChange?: (round: Round) => string | undefined
  /** Explains a refusal with the reason `paused` if `describeUnsettledChange` can't. */
  readonly describeOtherPause?: () => string
  readonly pool: Pick<PoolView, 'get' | 'getIds'>
  /** Returns all nodes that this node remembers, including itself. */
  readonly nodes: () => readonly ApiJson<'Node'>[]
  readonly clock: Clock
  readonly settings: SettingsByRound
  /** This node's signer. */
  readonly localSigner: Address
}

/**
 * Explains a statement for `gossip-price why ID`: who has signed it, and why other signatures are missing.
 *
 * The analysis of a statement is saved when it reaches a final phase, because afterwards we could no longer tell which nodes were
 * connected at the time.
 */
export class StatementExplainer {
  readonly #options: StatementExplainerOptions
  readonly #finished = new RecentMap<StatementId, StatementAnalysis>({ limit: MAX_FINISHED_STATEMENTS })

  constructor(options: StatementExplainerOptions) {
    this.#options = options
  }

  /** Call this with every event of the node. */
  handle(activity: NodeActivity): void {
    if (activity.kind === 'late-signature') this.#updateIfFinished(activity.id)
    if (activity.kind !== 'engine') return
    for (const effect of activity.effects) {
      if (effect.kind === 'moved' && FINAL_PHASES.has(effect.to)) {
        const { snapshot } = effect
        this.#finished.set(snapshot.id, this.#analyze(snapshot))
      }
      if (effect.kind === 'refused') this.#updateIfFinished(effect.id)
    }
  }

  /** Returns the ids of the round's statements that this node remembers. */
  listIdsInRound(round: Round): readonly StatementId[] {
    const { pool } = this.#options
    const ids = new Set<StatementId>()
    for (const [id, { statement }] of this.#finished) {
      if (statement.round === round) ids.add(id)
    }
    for (const id of pool.getIds()) {
      if (pool.get(id)?.statement.round === round) ids.add(id)
    }
    return [...ids]
  }

  /**
   * @param rowLookup - the statement's row in the table, or a string that explains why we have no row. A row takes precedence over what
   * this node remembers.
   */
  explain(id: StatementId, rowLookup: RowLookupResult): Story {
    const { settings, node } = this.#options
    const analysis = this.#finished.get(id) ?? this.#analyzeFromPool(id)
    const hasRow = typeof rowLookup !== 'string'
    const fields = hasRow ? toFieldsWithRow(id, analysis, rowLookup) : toFieldsWithoutRow(id, analysis)
    const sentences = describeStatement(fields, settings, {
      row: rowLookup,
      quietEndsInMs: analysis?.quietEndsInMs,
      causes: analysis?.causes,
      databaseProblem: node.writer.getProblem(),
      writeHold: node.writer.describeHold(),
    })
    return { ...fields, sentences }
  }

  /** Updates a saved analysis, because refusals and late signatures can still arrive after a statement has reached a final phase. */
  #updateIfFinished(id: StatementId): void {
    if (!this.#finished.has(id)) return
    const analysis = this.#analyzeFromPool(id)
    if (analysis !== undefined) this.#finished.set(id, analysis)
  }

  #analyzeFromPool(id: StatementId): StatementAnalysis | undefined {
    const { pool, clock } = this.#options
    const snapshot = pool.get(id)?.snapshot(clock.now())
    return snapshot && this.#analyze(snapshot)
  }

  #analyze(snapshot: StatementSnapshot): StatementAnalysis {
    const { statement, phase, refusals, quietEndsInMs, leftOut } = snapshot
    const { settings, localSigner, node } = this.#options
    const incompatiblePeerMessages = node.incompatiblePeers()
    const missing = this.#listMissingSigners(snapshot, incompatiblePeerMessages.length > 0)

    const causes: string[] = []
    // If another proposal of the round has a quorum, enough signers were reachable, so we don't look for connection problems.
    const needsQuorum = (phase === 'collecting' || phase === 'expired') && !hasRoundPrice(snapshot)
    const reachabilityProblem = needsQuorum ? node.findReachProblem() : undefined
    if (reachabilityProblem !== undefined) causes.push(toSentence(reachabilityProblem.reason))
    const hasPausedSigner = [...refusals.values()].some(({ refusal }) => refusal.reason === 'paused')
    const unsettledChange = needsQuorum ? this.#options.describeUnsettledChange?.(statement.round) : undefined
    const pause = unsettledChange ?? (hasPausedSigner ? this.#options.describeOtherPause?.() : undefined)
    if (pause !== undefined) causes.push(toSentence(pause))
    const lacksEvidence = [...refusals.values()].some(
      ({ refusal }) => findMissingEvidence(refusal, statement, settings) !== undefined,
    )
    if (needsQuorum && lacksEvidence) causes.push(explainEvidenceRule(settings.at(statement.round)))
    const hasSilentPeer = missing.some(
      ({ signer, reason }) => signer !== localSigner && NO_RESPONSE_REASONS.has(reason),
    )
    if (hasSilentPeer) causes.push(...incompatiblePeerMessages)
    const omittedCount = missing.length - MAX_LISTED_MISSING
    if (omittedCount > 0) causes.push(`${formatCount(omittedCount, 'more signer')} did not sign.`)

    const canReachQuorum = phase === 'collecting' && leftOut === undefined
    return {
      phase,
      statement: { ...toProposalJson(snapshot), minimum: settings.at(statement.round).minimumSigners },
      missing: missing.slice(0, MAX_LISTED_MISSING),
      whatIsNeeded: canReachQuorum ? this.#describeWhatIsNeeded(snapshot, missing.length) : null,
      leftOut,
      quietEndsInMs,
      causes,
    }
  }

  /** Lists the signers that haven't signed, each with an explanation. Those that sent a refusal come first. */
  #listMissingSigners(snapshot: StatementSnapshot, hasIncompatiblePeers: boolean): readonly ApiJson<'Refusal'>[] {
    const { id, statement, signatures, refusals } = snapshot
    const { settings, localSigner, nodes, node, clock } = this.#options
    const lateArrivals = node.lateSignatures.getArrivalTimes(id)
    const candidates = new Set([
      ...refusals.keys(),
      ...lateArrivals.keys(),
      ...this.#listExpectedSigners(statement.round),
    ])
    const missingSigners = [...candidates].filter((signer) => !signatures.has(signer))
    if (missingSigners.length === 0) return []

    const nodesBySigner = new Map(nodes().map((seenNode) => [seenNode.signer, seenNode]))
    const hasMaxSignatures = signatures.size >= settings.maximumSigners
    const wasSentToAll = wasSentToAllSigners(snapshot, this.#options)
    return missingSigners.map((signer) => {
      const refusal = refusals.get(signer)
      if (refusal !== undefined) return toRefusalJson(refusal, statement, settings)

      const { reason, text } = describeAbsence({
        node: nodesBySigner.get(signer),
        isLocal: signer === localSigner,
        lateAtMs: lateArrivals.get(signer),
        proposer: statement.proposer,
        wasSentToAll,
        nowMs: clock.now().wallMs,
        hasIncompatiblePeers,
      })
      const label = formatSignerLabel(settings, signer)
      if (hasMaxSignatures && (reason === 'silent' || reason === 'maybe-not-received')) {
        const sentence = `${label} was not needed, because the statement already has the maximum number of signatures.`
        return { signer, reason: 'not-needed', sentence }
      }
      return { signer, reason, sentence: `${label} ${text}.` }
    })
  }

  #listExpectedSigners(round: Round): readonly Address[] {
    const { settings, nodes } = this.#options
    if (!settings.signers.open) return settings.signers.getSignersAt(round)
    const activeNodes = nodes().filter(({ heardAgoMs }) => heardAgoMs <= OPEN_NETWORK_ACTIVITY_MS)
    return activeNodes.map(({ signer }) => signer as Address)
  }

  /** Describes how many signatures the statement still needs for a quorum, and whether it can still get them. */
  #describeWhatIsNeeded({ statement, signatures, refusals }: StatementSnapshot, missingCount: number): string {
    const { clock, settings } = this.#options
    const isOpenNetwork = settings.signers.open
    const neededCount = settings.at(statement.round).minimumSigners - signatures.size
    const undecidedCount = missingCount - refusals.size
    const needed = formatCount(neededCount, 'more signature')
    if (!isOpenNetwork && undecidedCount < neededCount) {
      const remaining = undecidedCount === 0 ? 'nobody' : `only ${formatCount(undecidedCount, 'signer')}`
      return `${needed}, but ${remaining} can still sign, so the statement will expire.`
    }

    const windowEndMs = getCollectWindowEndMs(statement.round, settings.intervalMs)
    const signingEndsAtMs = Math.min(statement.observedAt + MAX_CO_SIGN_AGE_MS, windowEndMs)
    const remainingMs = signingEndsAtMs - clock.now().wallMs
    if (remainingMs <= 0) {
      const endedAt = formatUtcTime(signingEndsAtMs)
      return `${needed}. Signing ended at ${endedAt}, so only signatures that are still in transit can count.`
    }
    const candidates = isOpenNetwork ? 'anybody' : formatCount(undecidedCount, 'signer')
    return `${needed}: ${candidates} can sign for another ${formatWholeSeconds(remainingMs)}.`
  }
}

type StoryFields = Omit<Story, 'sentences'>

function toFieldsWithoutRow(id: StatementId, analysis: StatementAnalysis | undefined): StoryFields {
  if (analysis === undefined) return { id, phase: 'unknown', missing: [], wouldPass: null }
  const { phase, missing, whatIsNeeded, statement, leftOut } = analysis
  const fields = { id, phase, missing, wouldPass: whatIsNeeded, statement }
  return leftOut === undefined ? fields : { ...fields, leftOut }
}

function toFieldsWithRow(id: StatementId, analysis: StatementAnalysis | undefined, row: CommittedRow): StoryFields {
  // The node that wrote the row may have collected signatures that this node never received.
  const { signatures } = row.attestation
  const missing = (analysis?.missing ?? []).filter(({ signer }) => !signatures.has(signer as Address))
  return {
    id,
    phase: row.excluded ? 'disputed' : 'committed',
    missing,
    wouldPass: null,
    statement: { ...analysis?.statement, ...toProposalJson(row.attestation) },
    price: toPriceJson(row),
  }
}

/** Returns the statement's fields together with its signers. */
function toProposalJson({ statement, signatures }: Pick<Attestation, 'statement' | 'signatures'>) {
  return { ...toStatementFields(statement), signers: [...signatures.keys()].toSorted() }
}

/** Converts a signer's refusal to API JSON, with a sentence that explains it. */
export function toRefusalJson(
  { signer, refusal }: SignedRefusal,
  statement: PriceStatement,
  settings: SettingsByRound,
): ApiJson<'Refusal'> {
  const sentence = `${formatSignerLabel(settings, signer)} refused: it ${describeRefusal(refusal, statement, settings)}.`
  return { signer, reason: refusal.reason, sentence }
}
