import type { Random } from '../../src/lib/clock.ts'
import { drawOne } from '../runtime/random-streams.ts'
import { type RecombinerHabits, drawRate, drawRecombinerHabits, drawWeight } from './recombiner.ts'

/** The behavior of one run's liar. A number is a probability unless its comment or unit says otherwise. */
export interface Habits extends RecombinerHabits {
  /** The number of peers that share the liar's key. */
  readonly twins: number
  /** The liar's links are faster than those between honest nodes, so that it wins races. */
  readonly hasFastLinks: boolean
  /** The number of messages per pair in an active round. */
  readonly messagesPerRound: number
  /** The number of rounds between two active ones, in which things to say pile up. */
  readonly idleRounds: number
  /** The liar sends its messages within this time before and after the start of a round. */
  readonly activeWithinMs: number
  /** The weight of each protocol. */
  readonly protocols: Readonly<Record<'prices' | 'refusals' | 'status' | 'sync', number>>

  /** All messages go to the same peer for a whole round. */
  readonly focus: number
  readonly broadcast: number
  /** A received message triggers an immediate one, which may overtake the original on its way to other nodes. */
  readonly react: number
  /** Every part of a received message is passed on as a separate message. */
  readonly relay: number
  /** A peer that connects is sent the oldest recorded messages. */
  readonly greet: number
  /** Before a message is sent, all other peers get it on another topic. */
  readonly wrongTopic: number

  /** The largest number of different proposals for one pair and round. */
  readonly proposalsPerSlot: number
  /** The liar adds its signature when it sends someone else's statement. In its history, it always does. */
  readonly coSign: number
  /** A proposal or signature is for the previous or the next round. */
  readonly otherRound: number
  /** A signature uses another nonce, which makes a second valid signature. */
  readonly otherNonce: number
  /** A signature is made with a key that isn't a signer's. */
  readonly otherKey: number
  /** A status has a false peer id, time, agent or list of connections. */
  readonly falseStatus: number
  /** A sync request or response is changed. */
  readonly falseSync: number
  /** The liar offers a statement as history this much later than an honest node would. */
  readonly historyDelayMs: number
  /** The liar remembers only its own statements, so it neither signs nor offers those of others. */
  readonly ignoresHonestProposals: boolean
  /** The peer id that the liar's statuses claim, instead of the id of its first twin. */
  readonly claimedPeerId: string | undefined
}

export function drawHabits(random: Random): Habits {
  return {
    ...drawRecombinerHabits(random),
    twins: drawOne(random, [1, 1, 2, 3]),
    hasFastLinks: random() < 0.5,
    messagesPerRound: drawOne(random, [10, 20, 40]),
    idleRounds: drawOne(random, [0, 0, 0, 1]),
    activeWithinMs: drawOne(random, [2_000, Infinity, Infinity]),
    protocols: {
      prices: 0.25 + drawWeight(random),
      refusals: drawWeight(random),
      status: drawWeight(random) / 4,
      sync: drawWeight(random) / 8,
    },
    focus: drawRate(random),
    broadcast: drawRate(random),
    react: drawRate(random) / 2,
    relay: drawRate(random) / 4,
    greet: drawRate(random),
    wrongTopic: drawRate(random) / 16,
    proposalsPerSlot: drawOne(random, [0, 1, 1, 1, 2, 2, 8]),
    coSign: drawOne(random, [0, 0.8, 0.8, 1]),
    otherRound: drawOne(random, [0.1, 0.1, 0.6]),
    otherNonce: drawRate(random) / 2,
    otherKey: drawRate(random) / 4,
    falseStatus: drawRate(random),
    falseSync: drawRate(random) / 2,
    historyDelayMs: drawOne(random, [0, 90_000]),
    ignoresHonestProposals: false,
    claimedPeerId: undefined,
  }
}

/**
 * The habits of a liar that sends only valid messages, but as many and as large ones as it can. A rate limit is only reached
 * if all of these habits coincide, which random draws would almost never achieve.
 */
export const FLOODING_HABITS: Partial<Habits> = {
  twins: 3,
  hasFastLinks: true,
  messagesPerRound: 60,
  idleRounds: 2,
  activeWithinMs: 2_000,
  protocols: { prices: 3, refusals: 1, status: 0, sync: 0 },
  focus: 1,
  react: 0,
  relay: 1,
  wrongTopic: 0,
  proposalsPerSlot: 2,
  coSign: 1,
  otherRound: 0.6,
  otherNonce: 0,
  otherKey: 0,
  falseStatus: 0,
  falseSync: 0,
  origins: { created: 1, sent: 1, received: 0 },
  frugal: 1,
  changeOldItem: 0,
  changeNewItem: 0,
  corrupt: 0,
  pad: 1,
  reencode: 0,
  replay: 0,
}
