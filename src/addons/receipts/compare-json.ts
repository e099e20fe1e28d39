/**
 * Compares the readable fields of a JSON proof with its signed data, because those fields are what people and scripts look at.
 * This covers only the fields that we write. Unknown fields and duplicate keys can still mislead, so no verdict vouches for the text
 * of a JSON file.
 */
import { type JsonObject, isObject } from '../../lib/json.ts'
import { getJsonFields } from '../../protocol/json-schemas.ts'
import { formatPrice } from '../../protocol/price.ts'
import type { PageDifference } from '../../protocol/proofs/file-prices.ts'
import type { SignedPrice } from '../../protocol/proofs/verify-price.ts'
import { toPriceTypedData } from '../../protocol/typed-data.ts'

const MAX_QUOTATION_LENGTH = 200

interface Field {
  readonly name: string
  /** The value in the file. */
  readonly displayed: unknown
  /** The correct value, or an empty string if nothing like the displayed value was signed. */
  readonly signed: string
}

/**
 * @param json - the whole document
 * @param proof - the object in it that contains the signatures, which may be the document itself
 * @returns undefined if all readable fields agree with the signed data
 */
export function compareJson(json: JsonObject, proof: JsonObject, price: SignedPrice): PageDifference | undefined {
  const fields = [
    ...listStatementFields(json, price),
    ...listStatementFields(proof, price),
    ...listSignerFields(json, price),
    ...listTypedDataFields(proof['typedData'], price),
  ]
  const changed = fields.find(({ displayed, signed }) => formatValue(displayed) !== signed)
  if (changed === undefined) return undefined

  const displayed = formatValue(changed.displayed).slice(0, MAX_QUOTATION_LENGTH)
  return { kind: 'changed-fact', fact: changed.name, displayed, signed: changed.signed }
}

function formatValue(value: unknown): string {
  if (value === undefined) return ''
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** Lists the fields of an object that repeat the statement. Each command and route writes only some of them. */
function listStatementFields(object: JsonObject, { id, statement }: SignedPrice): readonly Field[] {
  const { network, pair, price, round, observedAt, source, proposer } = statement
  const observedTime = new Date(observedAt).toISOString()
  // In the event for a signature, `time` is when that signature arrived.
  const isSignatureEvent = 'signer' in object && !('price' in object) && !('observedTime' in object)
  // In `/v1/latest`, `time` belongs to the round's price, and `observedTime` to the newest of the proposals in `prices`.
  const isLatestRound = 'time' in object && 'price' in object && Array.isArray(object['prices'])

  const signedValues = {
    id,
    network,
    pair,
    price: formatPrice(price),
    priceInteger: `${price}`,
    round: `${round}`,
    observedAt: `${observedAt}`,
    source,
    proposer,
    ...(!isSignatureEvent && { time: observedTime }),
    ...(!isLatestRound && { observedTime }),
  }
  const fields = Object.entries(signedValues).map(([name, signed]) => ({ name, displayed: object[name], signed }))
  return fields.filter(({ name }) => name in object)
}

function listSignerFields({ signers, signerCount }: JsonObject, price: SignedPrice): readonly Field[] {
  const fields: Field[] = []
  for (const entry of [signers ?? []].flat()) {
    // A statement that is still in progress lists each signer together with the time of its signature.
    const displayed = isObject(entry) ? entry['signer'] : entry
    fields.push({ name: 'signer', displayed, signed: price.signers.find((signer) => signer === displayed) ?? '' })
  }
  if (signerCount !== undefined) {
    fields.push({ name: 'signerCount', displayed: signerCount, signed: `${price.signers.length}` })
  }
  return fields
}

/** We never use the domain and the types in a file, but for other tools they decide which values are checked. */
function listTypedDataFields(typedData: unknown, { statement }: SignedPrice): readonly Field[] {
  if (typedData === undefined) return []

  const displayed = describeTypedData(typedData)
  const signed = describeTypedData(toPriceTypedData(statement))
  return Object.keys(signed).map((name) => ({ name, displayed: displayed[name], signed: formatValue(signed[name]) }))
}

/** Reduces typed data to values that don't depend on the order of JSON keys. */
function describeTypedData(typedData: unknown): JsonObject {
  const { domain, types, primaryType } = getJsonFields(typedData)
  const { name, version, salt } = getJsonFields(domain)
  const priceFields = [getJsonFields(types)['Price'] ?? []].flat().map(getJsonFields)
  return {
    'EIP-712 domain': [name, version, salt].map(formatValue).join(' '),
    'EIP-712 primary type': primaryType,
    'EIP-712 type': priceFields
      .map((field) => `${formatValue(field['type'])} ${formatValue(field['name'])}`)
      .join(', '),
  }
}
