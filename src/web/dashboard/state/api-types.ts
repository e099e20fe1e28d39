import type { ApiEvent, ApiJson } from '../../../api/schemas/api-schemas.ts'

export type PriceJson = ApiJson<'Price'>
export type ProofJson = ApiJson<'Proof'>
export type ProvedPrice = ApiJson<'ProvedPrice'>
/** A round as the page shows it. */
export type RoundJson = ApiJson<'Round'> & {
  /** Its prices, if they are signed and not in the database yet. */
  readonly unstored?: readonly ProvedPrice[]
}
export type RoundPrice = Pick<RoundJson, 'pair' | 'round' | 'price' | 'id' | 'time' | 'final' | 'unstored'>
export type RoundPage = ApiJson<'RoundPage'>
export type PendingStatement = ApiJson<'Statement'>
/** Why a statement, or a round with its statements, has the result that it has. */
export type Explanation = Pick<ApiJson<'Story'>, 'sentences'> &
  Partial<ApiJson<'Story'>> &
  Partial<Pick<ApiJson<'RoundStory'>, 'failures' | 'statements'>>
/** A day of which the signers have signed all prices together. */
export type SignedDaysJson = ApiJson<'SignedDays'>
export type Network = ApiJson<'Network'>
export type SeenNode = ApiJson<'Node'>
export type Peers = ApiJson<'Peers'>
export type Peer = Peers['peers'][number]
export type LiveEvent = ApiEvent
