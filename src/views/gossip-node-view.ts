import type { NodeView, RowAnswer } from '../api/node-view.ts'
import { provisionalProof, roundedOrNull, statementFields, timeText } from '../api/price-json.ts'
import type { ApiJson } from '../api/schemas.ts'
import type { EngineEffect } from '../core/consensus/engine.ts'
import type { HeldStatement } from '../core/consensus/statement-state.ts'
import { priceExpectedAt } from '../core/consensus/timing.ts'
import type { NodeActivity } from '../core/events.ts'
import type { DayStamper } from '../days/day-stamper.ts'
import type { IncompleteRounds } from '../days/incomplete-rounds.ts'
import type { PricePage } from '../db/read/price-reader.ts'
import type { SourcePrice } from '../exchanges/source-prices.ts'
import { asSentence, utcText } from '../lib/text.ts'
import { BLOCKED_TEXT, notMemberTexts } from '../members/network-text.ts'
import { isBlocked } from '../members/next-version.ts'
import { type OpenDecisions, decisionTexts } from '../members/open-decisions.ts'
import type { MonitoredNode } from '../monitoring/monitored-node.ts'
import { formatPrice } from '../protocol/price.ts'
import { startOfDay } from '../protocol/days/day-record.ts'
import { type ConstantsByRound, constantsAt } from '../protocol/network.ts'
import { type Round, type StatementId, roundAt } from '../protocol/statement.ts'
import { AGENT_VERSION } from '../version.ts'
import { NetworkView, type NetworkViewOptions, type OwnPart } from './network-view.ts'
import { RoundExplanations } from './round-explanation.ts'
import { SeenNodes } from './seen-nodes.ts'
import { StatementExplanations, refusalJson } from './statement-explanation.ts'

export interface GossipNodeViewOptions extends Omit<NetworkViewOptions, 'seen' | 'directory' | 'own'> {
  readonly node: MonitoredNode
  readonly sources: () => readonly SourcePrice[]
  /** Why the settings of this node allow no prices in a round. */
  readonly sourceFault: (round: Round) => string | undefined
  /** @default none: the node signs no days */
  readonly incompleteRounds?: Pick<IncompleteRounds, 'rounds' | 'describe'> | undefined
  /** @default none: the node asks for no time-stamps */
  readonly stamper?: Pick<DayStamper, 'problem'> | undefined
  readonly openDecisions: () => OpenDecisions
}

/** What a gossip node shows through its API. It subscribes to the node; nothing in the node depends on it. */
export class GossipNodeView extends NetworkView implements NodeView {
  readonly #options: GossipNodeViewOptions
  readonly #seen: SeenNodes
  readonly #statements: StatementExplanations
  readonly #rounds: RoundExplanations

  constructor(options: GossipNodeViewOptions) {
    const { node, peerList, clock, constants, incompleteRounds } = options
    const own = node.signer.address
    const seen = new SeenNodes({
      directory: node.directory,
      connections: () => peerList.connections(),
      clock,
      timing: () => constantsAt(constants, clock.now().wallMs),
      own() {
        const { monoMs, wallMs } = clock.now()
        const status = { peerId: peerList.peerId, agent: AGENT_VERSION, sentAt: wallMs, report: node.report() }
        return { signer: own, listed: isSigner(options), receivedAtMs: monoMs, status }
      },
    })
    super({ ...options, directory: node.directory, own, seen })
    this.#options = options
    this.#seen = seen
    const common = { node, clock, constants, own }
    this.#statements = new StatementExplanations({
      ...common,
      pool: node.engine.pool,
      nodes: () => seen.all(),
    })
    this.#rounds = new RoundExplanations({
      ...common,
      statements: this.#statements,
      incompleteRounds: () => incompleteRounds?.rounds() ?? [],
    })
    node.events.subscribe((activity) => this.#handle(activity))
  }

  statements(): readonly ApiJson<'Statement'>[] {
    const { node, clock, constants } = this.#options
    return [...node.engine.pool.heldIds()]
      .flatMap((id) => node.engine.pool.get(id)?.snapshot(clock.now()) ?? [])
      .filter(({ phase }) => phase !== 'committed' && phase !== 'disputed' && phase !== 'expired')
      .toSorted((a, b) => b.statement.observedAt - a.statement.observedAt)
      .map((held) => pendingStatement(held, constants))
  }

  why(id: StatementId, row: RowAnswer): ApiJson<'Story'> {
    return this.#statements.explain(id, row)
  }

  whyRound(round: Round, page: PricePage | undefined): ApiJson<'RoundStory'> {
    return this.#rounds.explain(round, page)
  }

  protected ownPart(): OwnPart {
    const { node, clock, sources } = this.#options
    const outageMs = node.writer.outageMs()
    const since = timeText(clock.now().wallMs - (outageMs ?? 0))
    return {
      role: isSigner(this.#options) ? 'signer' : 'observer',
      nodes: this.#seen.nodes(),
      outage: outageMs === undefined ? null : { since, waitingRows: node.writer.depth() },
      nextPrice: this.#nextPrice(),
      requests: this.#requests(),
      clockOffsetMs: roundedOrNull(node.clockOffsetMs()),
      sources: sources().map(sourceJson),
    }
  }

  #nextPrice(): ApiJson<'Network'>['nextPrice'] {
    const { node, constants } = this.#options
    const { lastCommittedAtMs } = node.report()
    const round =
      lastCommittedAtMs === undefined
        ? this.#round()
        : ((roundAt(lastCommittedAtMs, constants.intervalMs) + 1) as Round)
    return { round, time: timeText(priceExpectedAt(round, constants.at(round))) }
  }

  #requests(): readonly string[] {
    const { node, openDecisions, incompleteRounds, stamper, sourceFault, constants } = this.#options
    const source = sourceFault(this.versions().at(-1)?.version.firstRound ?? this.#round())
    const byReason = Map.groupBy(this.overdueDays(), ({ reason }) => reason)
    return [
      ...(isBlocked(this.versions(), this.#round()) ? [BLOCKED_TEXT] : []),
      ...notMemberTexts(this.versions().at(-1)?.version, node.signer.address),
      ...decisionTexts(openDecisions()),
      ...[source ?? [], incompleteRounds?.describe() ?? [], stamper?.problem() ?? []].flat().map(asSentence),
      ...Array.from(byReason, ([reason, days]) => {
        const until = utcText(startOfDay((days.at(-1)?.day ?? 0) + 1, constants))
        const which = days.length === 1 ? `The day until ${until} is` : `${days.length} days until ${until} are`
        return asSentence(`${which} not signed: ${reason}`)
      }),
    ]
  }

  protected override onCheck(): void {
    const { node } = this.#options
    this.#rounds.noteConnections(this.#round(), node.topics.prices.peers(), node.reachFault()?.reason)
  }

  #handle(activity: NodeActivity): void {
    this.#statements.handle(activity)
    if (activity.kind === 'engine') {
      activity.effects.forEach((effect, at) => this.#handleEffect(effect, activity.effects[at + 1]))
    } else if (activity.kind === 'not-proposed') {
      this.#rounds.noteNotProposed(activity.round, activity.pair, activity.reason)
    } else if (activity.kind === 'status') {
      const node = this.#seen.update(activity.signed, activity)
      if (node !== undefined) this.publish({ kind: 'node', data: node })
    } else if (activity.kind === 'table') {
      this.publish({ kind: 'written' })
    }
  }

  /** @param next - the effect after it: that of a signature which completed a quorum */
  #handleEffect(effect: EngineEffect, next: EngineEffect | undefined): void {
    const { node, clock, constants } = this.#options
    const { pool } = node.engine
    if (effect.kind === 'held') {
      const held = pool.get(effect.id)?.snapshot(clock.now())
      if (held === undefined) return
      const { round, proposer, pair } = held.statement
      this.#rounds.noteStatement(round)
      if (proposer === node.signer.address) this.#rounds.noteProposed(round, pair)
      this.publish({ kind: 'statement', data: pendingStatement(held, constants) })
    } else if (effect.kind === 'signature' && !effect.late) {
      const { id, signer } = effect
      const statement = pool.get(id)?.attestation().statement
      if (statement === undefined) return
      const { pair, round } = statement
      const quorum = next?.kind === 'moved' && next.to === 'quorum' ? next.held : undefined
      const data = { id, pair, round, signer, time: timeText(clock.now().wallMs), ...provisionalProof(quorum) }
      this.publish({ kind: 'signature', data })
    } else if (effect.kind === 'refused') {
      const statement = pool.get(effect.id)?.attestation().statement
      if (statement !== undefined) {
        const data = { id: effect.id, ...refusalJson(effect.refusal, statement, constants) }
        this.publish({ kind: 'refusal', data })
      }
    } else if (effect.kind === 'moved') {
      this.publish({ kind: 'statement', data: pendingStatement(effect.held, constants) })
    }
  }

  #round(): Round {
    return roundAt(this.#options.clock.now().wallMs, this.#options.constants.intervalMs)
  }
}

/** Whether a node may sign in the current round. */
function isSigner({ node, constants, clock }: GossipNodeViewOptions): boolean {
  return constants.signers.allows(node.signer.address, roundAt(clock.now().wallMs, constants.intervalMs))
}

function sourceJson({ name, pair, price, observedAtMs, problem }: SourcePrice): ApiJson<'Network'>['sources'][number] {
  return {
    name,
    pair,
    price: price === undefined ? null : formatPrice(price),
    time: observedAtMs === undefined ? null : timeText(observedAtMs),
    problem: problem ?? null,
  }
}

/** A held statement as the API shows it. */
function pendingStatement(held: HeldStatement, constants: ConstantsByRound): ApiJson<'Statement'> {
  const { id, statement, phase, signatures, signedAtMs, refusals, quietEndsInMs, closesInMs } = held
  const { minimumSigners, maximumSigners } = constants.at(statement.round)
  return {
    id,
    ...statementFields(statement),
    phase,
    signers: Array.from(signatures.keys(), (signer) => {
      const atMs = signedAtMs.get(signer)
      return atMs === undefined ? { signer } : { signer, time: timeText(atMs) }
    }),
    missing: constants.signers.signersAt(statement.round).filter((signer) => !signatures.has(signer)),
    refusals: Array.from(refusals.values(), (refusal) => refusalJson(refusal, statement, constants)),
    minimum: minimumSigners,
    maximum: maximumSigners,
    quietEndsInMs: roundedOrNull(quietEndsInMs),
    closesInMs: roundedOrNull(closesInMs),
    ...provisionalProof(phase === 'quorum' || phase === 'closed' ? held : undefined),
  }
}
