/** Reads the proofs that commands and the HTTP API return as JSON. */
import { InvalidDataError } from '../lib/errors.ts'
import { tryParseJson } from '../lib/text.ts'
import { hashString } from '../protocol/eip712.ts'
import { toHex } from '../protocol/hex.ts'
import { SIMULATED_SUFFIX } from '../protocol/network.ts'
import type { FilePrices } from '../protocol/proofs/file-prices.ts'
import { verifyClosesProof } from '../protocol/proofs/verify-daily-closes.ts'
import { type MomentsProof, verifyMomentsProof } from '../protocol/proofs/verify-moments.ts'
import { verifySignedPrice } from '../protocol/proofs/verify-price.ts'
import { type PriceTypedData, messageToStatementFields } from '../protocol/typed-data.ts'
import { NoPriceError } from './other-files.ts'

/** JSON fields whose types have not been checked. */
type Fields<Name extends string> = Readonly<Record<Name, unknown>>

interface ProofJson extends Fields<'network' | 'id' | 'priceInteger' | keyof PriceTypedData['message']> {
  /** If it is missing, the signed values are fields of the proof itself. */
  readonly typedData?: { readonly domain?: Fields<'salt'>; readonly message: Fields<keyof PriceTypedData['message']> }
  readonly signatures: readonly Fields<'signer' | 'signature'>[]
  readonly signedDay?: unknown
}

/**
 * Verifies the output of `prove` or `prices --json`, an API response with a proof, or the data block `closes` or `moments`.
 *
 * @param expectedNetwork - used if the proof doesn't name its network
 * @returns undefined if the text is none of these
 * @throws {InvalidDataError} if the proof was changed or is corrupt
 */
export function readJsonProof(text: string, expectedNetwork: string | undefined): FilePrices | undefined {
  const json = (tryParseJson(text) ?? {}) as ProofJson & Partial<MomentsProof> & { readonly proof?: ProofJson }
  if (Array.isArray(json.days)) return readListProof(json)
  const { id, typedData, signatures, signedDay, ...row } = json.proof ?? json
  if (!Array.isArray(signatures)) return undefined
  const network = row.network ?? json.network ?? findNetwork(typedData, expectedNetwork)
  const price = verifySignedPrice({
    id: String(id),
    statement: messageToStatementFields(network, typedData?.message ?? { ...row, price: row.priceInteger }),
    signatures: signatures.map((item) => ({ signer: String(item?.signer), signature: String(item?.signature) })),
    signedDay,
  })
  return { kind: 'price', price }
}

function readListProof(json: Partial<MomentsProof>): FilePrices {
  try {
    if (json.moments === undefined) return { kind: 'closes', list: verifyClosesProof(json) }
    return { kind: 'moments', list: verifyMomentsProof(json) }
  } catch (error) {
    // Untrusted JSON of the wrong shape makes the verifiers fail with a TypeError.
    throw error instanceof TypeError ? new InvalidDataError('its data is malformed', { cause: error }) : error
  }
}

/** In release 0.3, `/v1/prices/at` returns only the hash of the network's name. */
function findNetwork(typedData: ProofJson['typedData'], expectedNetwork: string | undefined): string {
  const defaultNetwork = 'gossip-price'
  const candidates = [expectedNetwork ?? defaultNetwork, defaultNetwork, `${defaultNetwork}${SIMULATED_SUFFIX}`]
  const network = candidates.find((name) => toHex(hashString(name)) === typedData?.domain?.salt)
  if (network !== undefined) return network
  throw new NoPriceError('the proof does not name its network: add --network NAME')
}
