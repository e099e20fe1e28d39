/** Encodes prices and their proofs in the ABI format that the contracts in `contracts/` accept. */
import type { Result } from '../../lib/result.ts'
import type { PriceDayProof } from '../days/day-proof.ts'
import { getMedianId, hashStatementIds } from '../days/day-record.ts'
import { hashString } from '../eip712.ts'
import { type Hex, toHex } from '../hex.ts'
import {
  type Attestation,
  type ListedSignature,
  type PriceStatement,
  type SignatureSet,
  listSignatures,
} from '../statement.ts'

/** The signature of the function in `contracts/GossipPriceFeed.sol` that stores a price. */
const SUBMIT_FUNCTION = 'submit(uint256,uint256,address,(bytes32,bytes32)[])'

/** The parts of an attestation that `submit` needs. */
interface SubmittedPrice {
  readonly statement: Pick<PriceStatement, 'price' | 'observedAt' | 'proposer'>
  readonly signatures: SignatureSet
}

/** Encodes the data of a transaction that submits a price to a feed contract. */
export function encodeSubmitCalldata({ statement, signatures }: SubmittedPrice): Hex {
  const { price, observedAt, proposer } = statement
  const selector = toHex(hashString(SUBMIT_FUNCTION).subarray(0, 4))
  const compactSignatures = listSignatures(signatures).map(toCompactSignature)
  return `${selector}${abiEncode([price, observedAt, proposer, compactSignatures])}`
}

/**
 * Creates the argument for `pastPrice` in `contracts/GossipPrice.sol`, which proves that a statement was the price of its round
 * on a signed day. Returns an error if the contract would reject it.
 *
 * @param dayProof - undefined if no signed record includes the price
 */
export function createPastPriceProof(
  { id, statement }: Pick<Attestation, 'id' | 'statement'>,
  dayProof: PriceDayProof | undefined,
): Result<Hex> {
  if (dayProof === undefined) {
    return { error: 'no signed record contains this price: it is from today, disputed, or older than the first record' }
  }
  const medianId = getMedianId(dayProof.ids)
  if (medianId !== id) return { error: `this is only a proposal, and the price of its round is ${medianId}` }
  return encodePastPrice(statement, dayProof)
}

/** Encodes the fields of the contract's `PastPrice` struct, in the order in which the struct declares them. */
export function encodePastPrice(
  { price, round, observedAt, source, proposer }: PriceStatement,
  { ids, path, record, historyPath, signed }: PriceDayProof,
): Hex {
  const statementFields = [price, round, observedAt, toHex(hashString(source)), proposer]
  const dayRecordFields = [ids, path, record.day, toHex(hashStatementIds(record.closes)), record.history]
  const signedRecordFields = [
    historyPath,
    signed.record.day,
    signed.record.prices,
    toHex(hashStatementIds(signed.record.closes)),
    signed.signatures.map(toCompactSignature),
  ]
  return `0x${abiEncode([...statementFields, ...dayRecordFields, ...signedRecordFields])}`
}

type AbiWord = bigint | number | Hex

/**
 * ABI-encodes a tuple, and returns it without `0x`. The head has one word per value. For an array, that word is the offset at
 * which the array's length and items follow in the tail.
 *
 * @param values - the items of arrays must already be encoded
 */
function abiEncode(values: readonly (AbiWord | readonly Hex[])[]): string {
  const headBytes = 32 * values.length
  let head = ''
  let tail = ''
  for (const value of values) {
    if (typeof value === 'object') {
      const tailBytes = tail.length / 2
      head += encodeWord(headBytes + tailBytes)
      tail += encodeWord(value.length) + value.map((item) => item.slice(2)).join('')
    } else {
      head += encodeWord(value)
    }
  }
  return head + tail
}

/** Encodes a value as 64 hexadecimal digits, without `0x`. */
function encodeWord(value: AbiWord): string {
  return BigInt(value).toString(16).padStart(64, '0')
}

/**
 * Shortens a signature to the 64 bytes of ERC-2098. The highest bit of a canonical s is always 0, so it can store whether v is
 * 27 or 28.
 *
 * @see https://eips.ethereum.org/EIPS/eip-2098
 */
function toCompactSignature({ signature }: ListedSignature): Hex {
  // The string consists of `0x`, 64 digits of r, 64 digits of s, and two digits of v.
  const r = signature.slice(0, 66) as Hex
  const s = BigInt(`0x${signature.slice(66, 130)}`)
  const isV28 = signature.slice(130) === '1c'
  const parityBit = isV28 ? 1n << 255n : 0n
  return `${r}${encodeWord(s | parityBit)}`
}
