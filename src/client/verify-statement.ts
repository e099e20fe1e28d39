import { memoize } from '../lib/memoize.ts'
import { MAX_SIGNATURES } from '../protocol/network.ts'
import { findPriceProblems, parseStatement } from '../protocol/price-rules.ts'
import {
  type ListedSignature,
  type PriceStatement,
  type Round,
  type StatementId,
  listSignatures,
  inferIntervalSeconds,
} from '../protocol/statement.ts'
import { recoverAddress } from '../protocol/recover-address.ts'
import { createCachingCurve } from '../protocol/caching-curve.ts'
import { type PriceTypedData, computeStatementId, messageToStatementFields } from '../protocol/typed-data.ts'
import { collectValidSignatures } from '../protocol/members/version-json.ts'
import { NodeError, FUTURE_PRICE_MESSAGE } from './price-error.ts'
import type { Settings } from './settings.ts'

/** A statement as a node lists it: all but its signatures is verified. */
export interface ListedStatement {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly round: Round
  /** By trusted signers, as far as the node says so: those of the proposer first. Others can be among them more than once. */
  readonly signatures: readonly ListedSignature[]
  readonly minimumSigners: number
  /** Whether the node says that another statement of its slot reached a quorum, too. */
  readonly disputed: boolean
  /** Whether the node has not written it yet. */
  readonly provisional: boolean
}

/** How far the clock of a proposer may be ahead, milliseconds. */
const FUTURE_MS = 60_000

/** A price as `/v1/prices?proof=true` lists it. Only its proof is used. */
interface ProvedPrice {
  readonly network: unknown
  readonly disputed?: unknown
  readonly provisional?: unknown
  readonly proof: {
    readonly id: string
    readonly typedData: Pick<PriceTypedData, 'message'>
    readonly signatures: readonly (ListedSignature | null)[]
  }
}

/** Reads a price, and verifies all but its signatures. */
export function parseListedStatement(json: unknown, settings: Settings): ListedStatement | NodeError {
  try {
    return read(json as ProvedPrice, settings)
  } catch (error) {
    return error instanceof NodeError ? error : new NodeError('invalid', 'it returned malformed data')
  }
}

function read({ network, disputed, provisional, proof }: ProvedPrice, settings: Settings): ListedStatement {
  const { trust } = settings
  if (network !== trust.network) {
    const message = `its prices are of the network ${String(network)}, not ${trust.network}: correct the option network (--network)`
    throw new NodeError('invalid', message)
  }
  const statement = parseStatement(messageToStatementFields(network, proof.typedData.message))
  if (statement.pair !== settings.pair) throw new NodeError('invalid', `it returned a price of ${statement.pair}`)
  const id = computeStatementId(statement)
  if (id !== proof.id) throw new NodeError('invalid', `the price with the id ${proof.id} is not what was signed`)
  if (statement.observedAt > Date.now() + FUTURE_MS) throw new NodeError('invalid', FUTURE_PRICE_MESSAGE)
  const { proposer, round } = statement
  // Otherwise a node could keep its clients busy with invalid ones.
  const listed = proof.signatures.slice(0, MAX_SIGNATURES)
  const trusted = listed.filter((each) => each !== null).filter(({ signer }) => trust.signers.allows(signer, round))
  const rules = trust.at(round)
  const signers = trusted.map(({ signer }) => signer)
  const [fault] = findPriceProblems(statement, signers, rules)
  if (fault !== undefined) {
    const [seconds, longest] = inferIntervalSeconds(round, statement.observedAt)
    if (fault.code === 'wrong-round' && settings.pin === undefined && seconds === longest) {
      throw new NodeError('invalid', `its rounds last ${1_000 * seconds} ms, but intervalMs is ${rules.intervalMs}`)
    }
    const isSigned = fault.code !== 'below-threshold' && fault.code !== 'proposer-missing'
    throw isSigned
      ? new NodeError('invalid', fault.message)
      : new NodeError('too-few-signers', fault.message, { round })
  }
  const signatures = trusted.toSorted((a, b) => Number(b.signer === proposer) - Number(a.signer === proposer))
  return {
    id,
    statement,
    round,
    signatures,
    minimumSigners: rules.minimumSigners,
    disputed: disputed === true,
    provisional: settings.provisional && provisional === true,
  }
}

/** Why a statement has no quorum; undefined if it has. */
export function signatureFault(listed: ListedStatement): NodeError | undefined {
  const { id, statement, minimumSigners } = listed
  const quorum = getQuorumSignatures(listed)
  if (!quorum.some(({ signer }) => signer === statement.proposer)) {
    return new NodeError('invalid', `the signature of ${statement.proposer}, who proposed ${id}, is invalid`)
  }
  if (quorum.length >= minimumSigners) return undefined
  const message = `${quorum.length} of your signers have valid signatures on ${id}, not ${minimumSigners}`
  return new NodeError('invalid', message)
}

/**
 * The signatures that make the quorum, in ascending order of signer. No others are verified: each takes a millisecond or two.
 */
export const getQuorumSignatures: (listed: ListedStatement) => readonly ListedSignature[] = /* @__PURE__ */ memoize(
  (listed) => getValidSignatures(listed, listed.minimumSigners),
)

/** Valid signatures of trusted signers in ascending order of signer, until `limit` signers have one. */
export function getValidSignatures({ id, signatures }: ListedStatement, limit = Infinity): readonly ListedSignature[] {
  return listSignatures(collectValidSignatures(curve, id, signatures, (signers) => Array.from(signers).length >= limit))
}

/** Nodes return the same signatures, again and again. */
export const curve = /* @__PURE__ */ createCachingCurve({ recover: recoverAddress })
