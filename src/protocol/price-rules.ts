import { InvalidDataError } from '../lib/errors.ts'
import { type Address, isAddress } from './address.ts'
import type { NetworkConstants } from './network.ts'
import { isPriceParseError, integerToPrice } from './price.ts'
import type { SignerSet } from './signer-set.ts'
import {
  type PriceStatement,
  isNonNegativeInteger,
  isValidName,
  isPair,
  inferIntervalSeconds,
  getRoundAt,
} from './statement.ts'

/** A statement that was not validated: each member may be missing, or anything. */
export type UnvalidatedStatement = Readonly<Record<keyof PriceStatement, unknown>>

/** The members that no statement can have: nodes sign each in one form only. */
export function findInvalidFields(members: UnvalidatedStatement): readonly (keyof PriceStatement)[] {
  const { price, proposer, network, pair, round, source, observedAt } = members
  const invalid: (keyof PriceStatement)[] = []
  if (typeof price !== 'bigint' || isPriceParseError(integerToPrice(price))) invalid.push('price')
  if (!isAddress(proposer)) invalid.push('proposer')
  if (!isValidName(network)) invalid.push('network')
  if (!isPair(pair)) invalid.push('pair')
  if (!isNonNegativeInteger(round)) invalid.push('round')
  if (!isValidName(source)) invalid.push('source')
  if (!isNonNegativeInteger(observedAt)) invalid.push('observedAt')
  return invalid
}

/** @throws {InvalidDataError} when a member is invalid */
export function parseStatement(members: UnvalidatedStatement): PriceStatement {
  const [invalid] = findInvalidFields(members)
  if (invalid !== undefined) throw new InvalidDataError(`its ${invalid} is invalid`)
  return members as PriceStatement
}

/** What the prices of a network must comply with in a round. What is left out is not checked. */
export interface PriceRules {
  /** What the network has prices of, and from where. */
  readonly feed?: Pick<NetworkConstants, 'pairs' | 'source'> | undefined
  /** The length of a round, milliseconds. @default any whole number of seconds with which the round fits the time */
  readonly intervalMs?: number | undefined
  /** Whose signatures count. @default everybody's */
  readonly signers?: SignerSet | undefined
  /** How many of them make a quorum. @default 1 */
  readonly minimumSigners?: number | undefined
}

/** What a reader expects of the prices of a round; undefined for another network. */
export type PriceRulesLookup = (price: Pick<PriceStatement, 'network' | 'round'>) => PriceRules | undefined

/**
 * How old the newest price of a network can be, milliseconds: one and a half rounds, since the next one is overdue then. A
 * long quiet period takes more.
 *
 * @param timing - of the network. @default that of a network with default settings, where the age is 15 minutes
 */
export function getMaxPriceAgeMs(
  { intervalMs, quietPeriodMs }: Pick<NetworkConstants, 'intervalMs' | 'quietPeriodMs'> = {
    intervalMs: 600_000,
    quietPeriodMs: 30_000,
  },
): number {
  return Math.max(1.5 * intervalMs, intervalMs + 2 * quietPeriodMs)
}

export interface PriceProblem {
  readonly code: 'other-feed' | 'wrong-round' | 'signer-not-allowed' | 'below-threshold' | 'proposer-missing'
  readonly message: string
}

/**
 * All that keeps a price in a table or proof from being valid, apart from its signatures. Nodes, commands, clients and pages use
 * it, and recover signatures in their own ways. What nodes propose to each other is validated by the same rules in
 * core/gossip/price-validator.ts, with a code for each.
 *
 * @param signers - who signed it. Nodes store no signature of others than {@link PriceRules.signers}, so that these are
 *   faults; whoever trusts only some signers of a network leaves out the others. Undefined: only the statement is checked
 */
export function findPriceProblems(
  statement: PriceStatement,
  signers: Iterable<Address> | undefined,
  rules: PriceRules,
): readonly PriceProblem[] {
  const { pair, source, round, observedAt, proposer } = statement
  const { feed, intervalMs, minimumSigners = 1 } = rules
  const faults: PriceProblem[] = []
  const note = (code: PriceProblem['code'], message: string): unknown => faults.push({ code, message })

  if (feed !== undefined && !(feed.pairs.includes(pair) && feed.source === source)) {
    const had = `${feed.pairs.join(', ')} from ${feed.source}`
    note('other-feed', `in round ${round} the network has ${had}, not ${pair} from ${source}`)
  }
  if (intervalMs === undefined) {
    const [shortest, longest] = inferIntervalSeconds(round, observedAt)
    if (shortest > longest) {
      note('wrong-round', `its round ${round} and its time contradict each other`)
    }
  } else {
    const due = getRoundAt(observedAt, intervalMs)
    if (round !== due) note('wrong-round', `it was observed in round ${due}, not ${round}`)
  }

  if (signers === undefined) return faults
  const distinct = new Set(signers)
  const others = [...distinct].filter((signer) => rules.signers?.allows(signer, round) === false)
  for (const signer of others) note('signer-not-allowed', `${signer} is not in the signer set of its round`)
  const count = distinct.size - others.length
  if (count < minimumSigners) {
    note('below-threshold', `${count} of the signers have signed it, not ${minimumSigners}`)
  }
  if (!distinct.has(proposer)) note('proposer-missing', 'its proposer is not one of the signers')
  return faults
}
