import { isInvalidData } from '../../../lib/errors.ts'
import { isErr } from '../../../lib/result.ts'
import { toSentence } from '../../../lib/text.ts'
import type { Address } from '../../../protocol/address.ts'
import type { VersionId } from '../../../protocol/members/network-version.ts'
import { buildPinnedChain } from '../../../protocol/members/pinned-chain.ts'
import { createRulesByRound } from '../../../protocol/members/version-chain.ts'
import {
  type SignedVersionJson,
  parseVersionChain,
  toSignedVersionJson,
} from '../../../protocol/members/version-json.ts'
import { nobleSecp256k1 } from '../../../protocol/noble-secp256k1.ts'
import { parsePrice } from '../../../protocol/price.ts'
import type { PriceRules } from '../../../protocol/price-rules.ts'
import { type PriceRole, evaluatePrice, verifySignedPrice } from '../../../protocol/proofs/verify-price.ts'
import { parseReportedSigners } from '../../../protocol/signer-set.ts'
import type { Round } from '../../../protocol/statement.ts'
import type { Network, ProvedPrice } from '../state/api-types.ts'

/** The rules of a round, and the network that has them. */
interface RowRules extends PriceRules {
  readonly network?: string
}

/** Undefined while nothing is known of the network: the row is not checked against it. */
type RulesLookup = ((round: Round) => RowRules) | undefined

/** A row as the page shows it. */
export interface RowToVerify extends ProvedPrice {
  /** Whether the page shows it as the price of its round. @default false */
  readonly isPriceOfRound?: boolean
}

export interface RowResult {
  /** Why the row is invalid, a sentence; undefined if it is valid. */
  readonly fault?: string | undefined
  /** Whose signatures count; none if the row is invalid. */
  readonly signers: readonly Address[]
  /** What the signed record of its day shows of it; undefined without a record that counts. */
  readonly role?: PriceRole | undefined
  /** Whether it counts only by that record, because some of its signers are none of the network. */
  readonly needsRecord?: boolean
  /** What has to be known of a valid row, a sentence. */
  readonly note?: string | undefined
}

export function createInvalidResult(fault: string): RowResult {
  return { fault, signers: [] }
}

/** Verifies a row with its proof, from its own fields, as receipts do. @returns a result for any input; never throws */
export function verifyRow(row: RowToVerify, rulesAt: RulesLookup = () => ({})): RowResult {
  try {
    const { signatures, signedDay } = row.proof
    const statement = { ...row, price: parsePrice(row.price), observedAt: Date.parse(row.observedTime) }
    const price = verifySignedPrice({ id: row.id, statement, signatures, signedDay })
    const { network = row.network } = rulesAt(price.statement.round)
    if (network !== row.network)
      return createInvalidResult(`It belongs to the network ${row.network}, not to ${network}.`)
    const { problem: fault, signers, role, note } = evaluatePrice(price, rulesAt)
    if (fault !== undefined) return createInvalidResult(toSentence(fault.message))
    if (role === 'proposal' && row.isPriceOfRound === true) {
      return createInvalidResult('The signed record of this day has a different price for this round.')
    }
    const needsRecord = role !== undefined && signers.length < price.signers.length
    return { signers: needsRecord ? price.signers : signers, role, needsRecord, note: note && toSentence(note) }
  } catch (error) {
    return createInvalidResult(toSentence(isInvalidData(error) ? error.message : 'its proof is malformed'))
  }
}

/** The versions of a network as its node has them, and the hash of the one that the reader trusts. */
export interface PinnedVersions {
  readonly pin: string
  readonly versions: readonly unknown[]
  /** Those that this browser has verified before. */
  readonly known: readonly unknown[]
}

export interface PinnedRules {
  /** The rules of a round; or why there are none, when the versions do not follow from the pinned one. */
  readonly at: NonNullable<RulesLookup> | string
  /** All that follow from it. */
  readonly verified: readonly SignedVersionJson[]
}

export function computePinnedRules({ pin, versions, known }: PinnedVersions): PinnedRules {
  const before = parseVersionChain(nobleSecp256k1, known)
  const chain = buildPinnedChain(nobleSecp256k1, versions, pin.toLowerCase() as VersionId, isErr(before) ? [] : before)
  if (isErr(chain)) {
    const isMissing = chain.rivals === undefined
    const problem = isMissing
      ? 'This node has no network versions that lead to the one that you pinned'
      : 'This node has invalid network versions'
    return { at: `${problem}: ${chain.error}.`, verified: [] }
  }
  const rulesOf = createRulesByRound(chain)
  const network = chain[0]?.version.network ?? ''
  return { at: (round) => ({ network, ...rulesOf(round) }), verified: chain.map(toSignedVersionJson) }
}

/** What a node says of its network. */
export type ReportedConstants = Pick<Network, 'network' | 'signers'> &
  Pick<NonNullable<Network['constants']>, 'minimumSigners' | 'intervalMs'>

/** The rules of all rounds by the constants of now. Pairs and source may have been others before. */
export function toReportedRules({ network, signers, minimumSigners, intervalMs }: ReportedConstants): RowRules {
  const set = parseReportedSigners(signers)
  // A list without a valid signer is no open network.
  const allows = (signer: Address, round: Round): boolean => set.getSignersAt(round).includes(signer)
  const listed = { ...set, open: false, allows }
  return { network, minimumSigners, intervalMs, signers: signers === null ? undefined : listed }
}
