import type { CommittedRow, CommittedRound, LatestRound, PriceAtTime, RoundPrice } from '../../db/read/price-reader.ts'
import type { PriceDayProof } from '../../protocol/days/day-proof.ts'
import { formatPrice } from '../../protocol/price.ts'
import { type Attestation, type PriceStatement, listSignatures } from '../../protocol/statement.ts'
import { toPriceTypedData } from '../../protocol/typed-data.ts'
import type { proposalFields } from '../schemas/price-schemas.ts'
import type { ApiJson } from '../schemas/api-schemas.ts'

const EARLIEST_MS = 0
const LATEST_MS = Date.UTC(9999, 11, 31, 23, 59, 59, 999)

/** A time in RFC 3339. A forged row may hold any number: it becomes the nearest time with a year of four digits. */
export function formatApiTime(ms: number): string {
  return new Date(Math.min(LATEST_MS, Math.max(EARLIEST_MS, ms))).toISOString()
}

export function roundOrNull(ms: number | undefined): number | null {
  return ms === undefined ? null : Math.round(ms)
}

/** What a proposer says. */
export function toStatementFields(statement: PriceStatement): Pick<ApiJson<'Price'>, keyof typeof proposalFields> {
  const { pair, price, round, observedAt, source, proposer } = statement
  return { pair, price: formatPrice(price), round, observedTime: formatApiTime(observedAt), source, proposer }
}

export function toPriceJson({ attestation, lastSignedAtMs, createdAtMs, excluded }: CommittedRow): ApiJson<'Price'> {
  const { id, statement, signatures } = attestation
  return {
    id,
    network: statement.network,
    ...toStatementFields(statement),
    signers: [...signatures.keys()].toSorted(),
    signerCount: signatures.size,
    lastSignedTime: formatApiTime(lastSignedAtMs),
    createdTime: formatApiTime(createdAtMs),
    disputed: excluded,
  }
}

/** Typed data and signatures, which any Ethereum library can check, and all that `gossip-price verify FILE` needs. */
function toProofJson({ id, statement, signatures }: Attestation, signedDay?: PriceDayProof): ApiJson<'Proof'> {
  const { network } = statement
  const proof = { id, network, typedData: toPriceTypedData(statement), signatures: listSignatures(signatures) }
  return signedDay === undefined ? proof : { ...proof, signedDay }
}

export function toProvedPriceJson(price: CommittedRow, signedDay?: PriceDayProof): ApiJson<'ProvedPrice'> {
  return { ...toPriceJson(price), proof: toProofJson(price.attestation, signedDay) }
}

/** The proof of a statement with a quorum whose row is not written yet: its slot can still be disputed. */
export function toProvisionalFields(
  quorum: Attestation | undefined,
): Pick<ApiJson<'Statement'>, 'provisional' | 'proof'> {
  return quorum === undefined ? {} : { provisional: true, proof: toProofJson(quorum) }
}

/** @param options - `proof`: whether to add the proof of the round's price */
export function toRoundJson(
  committed: CommittedRound,
  { proof, intervalMs }: { readonly proof: boolean; readonly intervalMs: number },
): ApiJson<'Round'> {
  const { round, proposals } = committed
  return {
    ...toRoundPriceJson(committed),
    startTime: formatApiTime(round * intervalMs),
    endTime: formatApiTime((round + 1) * intervalMs),
    prices: proposals.map(({ price }) => price),
    proposers: proposals.map(({ proposer }) => proposer),
    signers: [...committed.price.attestation.signatures.keys()].toSorted(),
    ...(proof && { proof: toProofJson(committed.price.attestation) }),
  }
}

export function toLatestJson(
  latest: LatestRound,
  { proof }: { readonly proof: boolean },
): ApiJson<'Latest'>['latest'][number] {
  const { prices } = latest
  const observed = prices.map(({ attestation }) => attestation.statement.observedAt)
  return {
    ...toRoundPriceJson(latest),
    observedTime: formatApiTime(Math.max(...observed)),
    prices: prices.map(toPriceJson),
    ...(proof && { proof: toProofJson(latest.price.attestation) }),
  }
}

/** The price at a moment with its proof; undefined if there is none, for which {@link describeMissingPrice} says why. */
export function toPriceAtJson(
  { price, isFinal }: Pick<PriceAtTime, 'price' | 'isFinal'>,
  signedDay?: PriceDayProof,
): ApiJson<'PriceAt'> | undefined {
  return price && { ...toRoundPriceJson({ ...price, isFinal }), proof: toProofJson(price.price.attestation, signedDay) }
}

/** Why there is no price at a moment: names the gap. */
export function describeMissingPrice({ pair, timeMs, maxAgeMs, isFuture, beforeMs, afterMs }: PriceAtTime): string {
  const time = formatApiTime(timeMs)
  if (isFuture) return `There is no price at ${time} yet: this time is in the future.`
  const before =
    beforeMs === undefined
      ? 'none was observed before'
      : `the last one before was observed at ${formatApiTime(beforeMs)}, more than ${maxAgeMs / 1_000} s earlier`
  const after = afterMs === undefined ? 'there is none after it' : `the first one after it at ${formatApiTime(afterMs)}`
  return `${pair} has no price at ${time}: ${before}, and ${after}.`
}

/** What all lists have of a round. */
export function toRoundPriceJson({
  pair,
  round,
  price,
  isFinal,
  median,
}: RoundPrice): Omit<ApiJson<'PriceAt'>, 'proof'> {
  const { id, statement } = price.attestation
  const time = formatApiTime(statement.observedAt)
  return { pair, round, price: formatPrice(statement.price), id, time, final: isFinal, median }
}
