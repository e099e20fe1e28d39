import { type WireAttestation, parseWireAttestation } from '../../src/core/gossip/price-message.ts'
import type { PrivateKey } from '../../src/core/keys/keystore.ts'
import type { Random } from '../../src/lib/clock.ts'
import { isErr } from '../../src/lib/result.ts'
import { createKeyedHashCurve } from '../../test/helpers/core/keys/keyed-hash-curve.ts'
import { type Hex, fromHex } from '../../src/protocol/hex.ts'
import { recoverSigner } from '../../src/protocol/signature.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type Signature,
  type StatementId,
  getRoundAt,
} from '../../src/protocol/statement.ts'
import { computeStatementId } from '../../src/protocol/typed-data.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { drawOne, drawSome } from '../runtime/random-streams.ts'
import { getSimulatedKey } from '../scenario.ts'
import type { World } from '../world.ts'
import type { Habits } from './habits.ts'

const MAX_STATEMENTS = 400
/** The keys with these indexes belong to no signer in any scenario. */
const OUTSIDER_KEY_INDEXES = [-1, -2, -3]

const keyedHashCurve = createKeyedHashCurve()

export function getOutsiderKeys(): readonly PrivateKey[] {
  return OUTSIDER_KEY_INDEXES.map((index) => getSimulatedKey(index))
}

/** What all parts of one liar share: its key, its habits, and the statements that it has seen or made. */
export class Knowledge {
  readonly world: World
  readonly random: Random
  readonly key: PrivateKey
  readonly habits: Habits
  /** Oldest first, each with all valid signatures that the liar has seen or sent. */
  readonly statements = new Map<StatementId, Attestation>()

  constructor(world: World, { random, key, habits }: Pick<Knowledge, 'random' | 'key' | 'habits'>) {
    this.world = world
    this.random = random
    this.key = key
    this.habits = habits
  }

  /** The true time. */
  get nowMs(): number {
    return Math.floor(SIMULATION_START_MS + this.world.scheduler.nowUs / 1_000)
  }

  get currentRound(): Round {
    return getRoundAt(this.nowMs, this.world.settings.intervalMs)
  }

  /** Decides whether to follow a habit this time. */
  chance(habit: { [Name in keyof Habits]: Habits[Name] extends number ? Name : never }[keyof Habits]): boolean {
    return this.random() < this.habits[habit]
  }

  /** Returns the liar's key, or sometimes an outsider's. */
  drawKey(): PrivateKey {
    return this.chance('otherKey') ? drawOne(this.random, getOutsiderKeys()) : this.key
  }

  sign(digest: Hex, key = this.drawKey()): Signature {
    const { curve, scenario } = this.world
    const privateKey = key.privateKey.reveal()
    // The real curve only signs with the deterministic nonce.
    const usesOtherNonce = this.chance('otherNonce') && !scenario.realKeys
    if (usesOtherNonce) return keyedHashCurve.signAgain(fromHex(digest), privateKey)
    return curve.sign(fromHex(digest), privateKey)
  }

  /** Returns a statement with the signatures of the given keys. */
  attest(statement: PriceStatement, keys: readonly PrivateKey[]): Attestation {
    const id = computeStatementId(statement)
    return { id, statement, signatures: new Map(keys.map((key) => [key.address, this.sign(id, key)])) }
  }

  /** Adds the valid signatures of an attestation to those that are known. */
  remember(wire: WireAttestation): void {
    const { curve, scenario } = this.world
    const parsed = parseWireAttestation(wire, scenario.settings)
    if (isErr(parsed)) return

    const { statement } = parsed
    if (this.habits.ignoresHonestProposals && statement.proposer !== this.key.address) return
    const id = computeStatementId(statement)
    const signatures = new Map(this.statements.get(id)?.signatures)
    for (const signature of parsed.signatures) {
      const recovered = recoverSigner(curve, { id, signature })
      if (isErr(recovered)) continue
      const { signer } = recovered
      const isUsable = signer === statement.proposer || scenario.settings.signers.allows(signer, statement.round)
      if (isUsable) signatures.set(signer, signature)
    }
    if (signatures.has(statement.proposer)) this.statements.set(id, { id, statement, signatures })

    const [oldestId] = this.statements.keys()
    if (oldestId !== undefined && this.statements.size > MAX_STATEMENTS) this.statements.delete(oldestId)
  }

  /** Draws a statement of the current round, or sometimes one of the last two rounds. */
  drawStatement(): Attestation | undefined {
    const oldestRound = this.currentRound - (this.chance('otherRound') ? 2 : 0)
    const recent = [...this.statements.values()].filter(({ statement }) => statement.round >= oldestRound)
    return drawSome(this.random, recent, 1)[0]
  }
}
