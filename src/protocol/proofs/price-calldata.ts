import { type Result } from '../../lib/result.ts'
import type { PriceDayProof } from '../days/day-proof.ts'
import { hashStatementIds, getMedianId } from '../days/day-record.ts'
import { hashString } from '../eip712.ts'
import { type Hex, toHex } from '../hex.ts'
import {
  type Attestation,
  type ListedSignature,
  type PriceStatement,
  type SignatureSet,
  listSignatures,
} from '../statement.ts'

/** The function of `contracts/GossipPriceFeed.sol` that stores a price. Its selector is the first 4 bytes of the hash. */
const SUBMIT = 'submit(uint256,uint256,address,(bytes32,bytes32)[])'

/** An attestation, as far as the function takes it. */
interface SubmittedPrice {
  readonly statement: Pick<PriceStatement, 'price' | 'observedAt' | 'proposer'>
  readonly signatures: SignatureSet
}

/** The data of a transaction that submits a price to a feed contract: the ABI encoding of a call to `submit`. */
export function encodeSubmitCalldata({ statement, signatures }: SubmittedPrice): Hex {
  const { price, observedAt, proposer } = statement
  const compact = listSignatures(signatures).map(toCompactSignature)
  return `${toHex(hashString(SUBMIT).subarray(0, 4))}${abiEncode([price, observedAt, proposer, compact])}`
}

/**
 * What `pastPrice` of `contracts/GossipPrice.sol` takes; or why it would not take this price.
 *
 * @param day - what the record of its day says of the price; undefined without one
 */
export function createPastPriceProof(
  { id, statement }: Pick<Attestation, 'id' | 'statement'>,
  day: PriceDayProof | undefined,
): Result<Hex> {
  if (day === undefined) {
    return { error: 'no signed record contains this price: it is of today, disputed, or older than the first record' }
  }
  const price = getMedianId(day.ids)
  if (price !== id) return { error: `this is another proposal of its round, whose price is ${price}` }
  return encodePastPrice(statement, day)
}

/** The ABI encoding of the members of a `PastPrice`. */
export function encodePastPrice(
  { price, round, observedAt, source, proposer }: PriceStatement,
  { ids, path, record, historyPath, signed }: PriceDayProof,
): Hex {
  const ofPrice = [price, round, observedAt, toHex(hashString(source)), proposer]
  const ofDay = [ids, path, record.day, toHex(hashStatementIds(record.closes)), record.history]
  const ofSigned = [signed.record.day, signed.record.prices, toHex(hashStatementIds(signed.record.closes))]
  const compact = signed.signatures.map(toCompactSignature)
  return `0x${abiEncode([...ofPrice, ...ofDay, historyPath, ...ofSigned, compact])}`
}

/** The ABI encoding, without `0x`, of numbers and of lists whose items are encoded. */
function abiEncode(members: readonly (bigint | number | Hex | readonly Hex[])[]): string {
  let lists = ''
  const words = members.map((member) => {
    if (typeof member !== 'object') return encodeWord(member)
    const offset = members.length * 32 + lists.length / 2
    lists += encodeWord(member.length) + member.map((item) => item.slice(2)).join('')
    return encodeWord(offset)
  })
  return words.join('') + lists
}

/** Without `0x`. */
function encodeWord(value: bigint | number | Hex): string {
  return BigInt(value).toString(16).padStart(64, '0')
}

/**
 * The 64 bytes of ERC-2098: v, 27 or 28, becomes the highest bit of s, which is 0 in valid signatures.
 *
 * @see https://eips.ethereum.org/EIPS/eip-2098
 */
function toCompactSignature({ signature }: ListedSignature): Hex {
  const [r, s, v] = [signature.slice(0, 66), signature.slice(66, 130), signature.slice(130)]
  return `${r as Hex}${encodeWord(BigInt(`0x${s}`) | (v === '1c' ? 1n << 255n : 0n))}`
}
