import { type DataToSign, type DOMAIN_STRUCT, Struct, type TypedData } from './eip712.ts'
import { type Hex, ZERO_HASH, toHex } from './hex.ts'
import type { UnvalidatedStatement } from './price-rules.ts'
import type { Refusal } from './refusal.ts'
import type { PriceStatement, StatementId } from './statement.ts'
import type { AgreedConstants, NodeStatus } from './status.ts'

/** A price statement. */
export const PRICE_STRUCT = /* @__PURE__ */ new Struct('Price', {
  Price: 'string pair, uint256 price, uint64 round, uint64 observedAt, string source, address proposer',
})

/** A refusal; `ownPrice` and `signedInstead` are 0 where the refusal has none. */
export const REFUSAL_STRUCT = /* @__PURE__ */ new Struct('Refusal', {
  Refusal: 'bytes32 statement, string reason, uint256 ownPrice, bytes32 signedInstead, uint64 refusedAt',
})

const CONSTANTS_FIELDS =
  'string network, string[] pairs, string source, uint64 interval, uint64 quietPeriod, uint16 minimum, uint16 maximum, uint64 deviation, uint16 signerCount, bytes32 signers'
const CONSTANTS_STRUCT = /* @__PURE__ */ new Struct('Constants', { Constants: CONSTANTS_FIELDS })

/**
 * A status. Times are in milliseconds, the deviation in parts of 10^9. EIP-712 has no optional members:
 * where `clockKnown` is false `clockOffset` is 0, and where `lastCommitted` or `historyRoot` is not known it is 0.
 */
export const STATUS_STRUCT = /* @__PURE__ */ new Struct('Status', {
  Status:
    'string peerId, bytes16 instance, uint64 sequence, uint64 sentAt, string agent, Constants constants, Report report',
  Constants: CONSTANTS_FIELDS,
  Received: 'address signer, uint64 statements, uint64 signatures',
  Report:
    'uint64 uptime, string[] peers, bool clockKnown, int64 clockOffset, Received[] received, uint64 outbox, uint64 lastCommitted, bytes32 historyRoot',
})

/** The id of a statement: the EIP-712 digest that its signers sign. */
export function computeStatementId(statement: PriceStatement): StatementId {
  return PRICE_STRUCT.computeDigest(statement.network, statement) as StatementId
}

/** What the signer of a refusal signs. */
export function getRefusalDataToSign(refusal: Refusal): DataToSign {
  const { ownPrice = 0n, signedInstead = ZERO_HASH } = refusal
  return REFUSAL_STRUCT.getDataToSign(refusal.network, { ...refusal, ownPrice, signedInstead })
}

/** What the signer of a status signs, in the domain of the network that its constants name. */
export function getStatusDataToSign({ constants, report, ...status }: NodeStatus): DataToSign {
  const { uptimeMs: uptime, clockOffsetMs, lastCommittedAtMs: lastCommitted = 0, historyRoot = ZERO_HASH } = report
  const clock = { clockKnown: clockOffsetMs !== undefined, clockOffset: clockOffsetMs ?? 0 }
  return STATUS_STRUCT.getDataToSign(constants.network, {
    ...status,
    constants: toConstantsStruct(constants),
    report: { ...report, ...clock, uptime, lastCommitted, historyRoot },
  })
}

/** The digest of a network's constants: the EIP-712 struct hash that a status holds of them. */
export function computeConstantsDigest(constants: AgreedConstants): Hex {
  return toHex(CONSTANTS_STRUCT.hash(toConstantsStruct(constants)))
}

function toConstantsStruct(constants: AgreedConstants): Parameters<typeof CONSTANTS_STRUCT.hash>[0] {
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

/** A price statement as wallets, viem, ethers and `cast` take it; integers are decimal text. */
export interface PriceTypedData {
  readonly domain: TypedData['domain']
  readonly types: typeof DOMAIN_STRUCT.types & typeof PRICE_STRUCT.types
  readonly primaryType: 'Price'
  readonly message: Readonly<Record<(typeof PRICE_STRUCT.types.Price)[number]['name'], string>>
}

/** The statement of typed data, not validated. */
export function messageToStatementFields(
  network: unknown,
  message: Readonly<Record<keyof PriceTypedData['message'], unknown>>,
): UnvalidatedStatement {
  const { pair, round, observedAt, source, proposer } = message
  const price = /^\d+$/.test(String(message.price)) ? BigInt(String(message.price)) : undefined
  return { network, pair, price, round: Number(round), observedAt: Number(observedAt), source, proposer }
}

/** All that `eth_signTypedData_v4` would have signed. */
export function toPriceTypedData(statement: PriceStatement): PriceTypedData {
  return PRICE_STRUCT.toTypedData(statement.network, statement) as PriceTypedData
}
