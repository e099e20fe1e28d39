/** The EIP-712 definitions of price statements, refusals and statuses, and the conversions to and from them. */
import { isInvalidData } from '../lib/errors.ts'
import { type DOMAIN_STRUCT, type DataToSign, Struct, type TypedData } from './eip712.ts'
import { type Hex, ZERO_HASH, toHex } from './hex.ts'
import type { UnvalidatedStatement } from './price-rules.ts'
import type { Refusal } from './refusal.ts'
import type { PriceStatement, StatementId } from './statement.ts'
import type { StatusSettings, NodeStatus } from './status.ts'

export const PRICE_STRUCT = /* @__PURE__ */ new Struct('Price', {
  Price: 'string pair, uint256 price, uint64 round, uint64 observedAt, string source, address proposer',
})

/** EIP-712 has no optional fields, so `ownPrice` and `signedInstead` are zero if the refusal doesn't have them. */
export const REFUSAL_STRUCT = /* @__PURE__ */ new Struct('Refusal', {
  Refusal: 'bytes32 statement, string reason, uint256 ownPrice, bytes32 signedInstead, uint64 refusedAt',
})

const CONSTANTS_FIELDS =
  'string network, string[] pairs, string source, uint64 interval, uint64 quietPeriod, uint16 minimum, uint16 maximum, uint64 deviation, uint16 signerCount, bytes32 signers'
const CONSTANTS_STRUCT = /* @__PURE__ */ new Struct('Constants', { Constants: CONSTANTS_FIELDS })

/**
 * Times are in milliseconds, and the deviation is in parts per billion. EIP-712 has no optional fields, so `clockOffset`,
 * `lastCommitted` and `historyRoot` are zero if they are unknown. An offset can really be zero, which is why `clockKnown` exists.
 */
export const STATUS_STRUCT = /* @__PURE__ */ new Struct('Status', {
  Status:
    'string peerId, bytes16 instance, uint64 sequence, uint64 sentAt, string agent, Constants constants, Report report',
  Constants: CONSTANTS_FIELDS,
  Received: 'address signer, uint64 statements, uint64 signatures',
  Report:
    'uint64 uptime, string[] peers, bool clockKnown, int64 clockOffset, Received[] received, uint64 outbox, uint64 lastCommitted, bytes32 historyRoot',
})

/** Computes a statement's id, which is the EIP-712 digest that its signers sign. */
export function computeStatementId(statement: PriceStatement): StatementId {
  return PRICE_STRUCT.computeDigest(statement.network, statement) as StatementId
}

/** Returns whether `id` belongs to a statement that hasn't been validated, such as a stored row. Invalid fields match no id. */
export function hasStatementId(statement: PriceStatement, id: StatementId): boolean {
  try {
    return computeStatementId(statement) === id
  } catch (error) {
    if (isInvalidData(error)) return false
    throw error
  }
}

export function getRefusalDataToSign(refusal: Refusal): DataToSign {
  const { ownPrice = 0n, signedInstead = ZERO_HASH } = refusal
  return REFUSAL_STRUCT.getDataToSign(refusal.network, { ...refusal, ownPrice, signedInstead })
}

/** The EIP-712 domain of a status is that of the network in `constants`, since a status has no other network field. */
export function getStatusDataToSign({ constants, report, ...status }: NodeStatus): DataToSign {
  return STATUS_STRUCT.getDataToSign(constants.network, {
    ...status,
    constants: toConstantsStruct(constants),
    report: {
      uptime: report.uptimeMs,
      peers: report.peers,
      clockKnown: report.clockOffsetMs !== undefined,
      clockOffset: report.clockOffsetMs ?? 0,
      received: report.received,
      outbox: report.outbox,
      lastCommitted: report.lastCommittedAtMs ?? 0,
      historyRoot: report.historyRoot ?? ZERO_HASH,
    },
  })
}

/** Computes the hash with which nodes compare their settings. It is the EIP-712 struct hash of a status's `constants`. */
export function computeSettingsDigest(constants: StatusSettings): Hex {
  return toHex(CONSTANTS_STRUCT.hash(toConstantsStruct(constants)))
}

function toConstantsStruct(constants: StatusSettings): Parameters<typeof CONSTANTS_STRUCT.hash>[0] {
  return {
    ...constants,
    interval: constants.intervalMs,
    quietPeriod: constants.quietPeriodMs,
    minimum: constants.minimumSigners,
    maximum: constants.maximumSigners,
    deviation: constants.maxDeviation,
    signers: constants.signersHash,
  }
}

/** A price statement in the format that wallets, viem, ethers and `cast` accept. Integers are decimal strings. */
export interface PriceTypedData {
  readonly domain: TypedData['domain']
  readonly types: typeof DOMAIN_STRUCT.types & typeof PRICE_STRUCT.types
  readonly primaryType: 'Price'
  readonly message: Readonly<Record<(typeof PRICE_STRUCT.types.Price)[number]['name'], string>>
}

/** Converts the `message` of untrusted typed data to the fields of a statement. Pass the result to `parseStatement`. */
export function messageToStatementFields(
  network: unknown,
  message: Readonly<Record<keyof PriceTypedData['message'], unknown>>,
): UnvalidatedStatement {
  const { pair, round, observedAt, source, proposer } = message
  const priceDigits = String(message.price)
  const price = /^\d+$/.test(priceDigits) ? BigInt(priceDigits) : undefined
  return { network, pair, price, round: Number(round), observedAt: Number(observedAt), source, proposer }
}

/** Returns the typed data for which `eth_signTypedData_v4` would produce the statement's signatures. */
export function toPriceTypedData(statement: PriceStatement): PriceTypedData {
  return PRICE_STRUCT.toTypedData(statement.network, statement) as PriceTypedData
}
