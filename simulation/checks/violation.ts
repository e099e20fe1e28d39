import { CodedError } from '../../src/lib/errors.ts'

/** The invariants that the simulator checks, with their descriptions for `--help` and for reports. */
export const INVARIANTS = {
  'signed-once': 'an honest signer signs at most one statement per slot, even across crashes',
  'valid-row': 'every row has valid signatures from a quorum of distinct, allowed signers',
  'one-row-a-slot': 'a slot has at most one row, unless there are enough dishonest signers for two quorums',
  'honest-range':
    'an honest signer only signs a price within 0.1% of the range that honest signers saw, unless too many are dishonest',
  'proposal-range':
    "a price with a quorum is within 0.1% of the honest proposals' range, unless too many signers are dishonest or late",
  'collected-once': 'a committed statement is not collected again while its round still accepts signatures',
  'not-before-quiet': 'no row is written before its quiet period is over',
  'not-too-late': 'a row is written as soon as the design allows',
  'no-lost-row': 'every row that an honest node saved at quorum eventually reaches the table',
  'no-row-after-closing':
    'a round that is final before its deadline has every row that a quorum of honest signers ever signs',
  'same-pending': 'after the faults have ended, all honest nodes have the same pending statements',
  'same-history': 'after the faults have ended, all databases have the same history',
  // A status must be newer than the signer's last accepted status. The interval is the time between a node's status messages.
  'newest-status': "a node only accepts a signer's status if it is newer, and at most one per half interval",
  'bounded-memory': 'the number of statements in the memory of a node is bounded',
  'one-record-a-day': 'a signed day has only one record, as long as fewer than a third of the signers are dishonest',
  'same-days': 'after the faults have ended, all honest nodes accept the same signed days',
  'no-internal-error': 'no node has an internal error',
} as const

/** The further invariants of `npm run simulate -- liar`. Other faults, such as lost messages, could violate them. */
export const LIAR_INVARIANTS = {
  'forwards-valid': 'a node that knows nothing yet would not penalize any message that an honest node forwards',
  'forwards-new': "a node only forwards a message if it has stored a signer's signature, refusal or status from it",
  'repeats-verified': "an honest node's messages about days and members don't grow when the liar fills unsigned fields",
  'not-penalized': 'no honest node penalizes another, apart from the small charge for a few wasted signatures',
  'not-rate-limited': "no honest node drops another's messages or requests because of a rate limit",
  'not-banned': 'no honest node bans another, or puts it on probation',
  'not-blamed':
    'no warning blames an honest node, or gives dangerous advice on the word of a peer that is not a signer',
  'holds-valid': 'a node only uses genuine signatures and refusals of signers, for pairs and sources of the network',
  'signs-valid': 'an honest signer only co-signs recent prices within 1% of one that it fetched, in undisputed slots',
  'signers-meet':
    "the honest signers have each other's statuses soon after they start, before the liar controls gossip",
  'signs-in-range':
    'while all honest signers are running and can send requests, not even one signs a price outside their proposals',
  'has-price':
    'a round has a price if all honest signers are running, their prices are within 1%, and their gossip arrives',
  'one-chain': 'the network versions of honest nodes never contradict each other, and have enough signatures',
  'change-in-time': 'a change of the network that all honest members approve takes effect in time',
} as const

/** The further invariants of the simulation of missed changes. */
const CHANGE_INVARIANTS = {
  'no-late-row': 'no row arrives after its round is final, unless too few nodes had it in time',
  'becomes-final': 'after the faults have ended, all nodes have the change, and new prices become final',
} as const

export const ALL_INVARIANTS = { ...INVARIANTS, ...LIAR_INVARIANTS, ...CHANGE_INVARIANTS }

export type Invariant = keyof typeof ALL_INVARIANTS

/** A violated invariant. The code is the invariant's name, and the message identifies the node and the statement. */
export class Violation extends CodedError<Invariant> {
  override readonly name = 'Violation'
}
