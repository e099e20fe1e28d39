/** Short names for the responses of the HTTP API. The fields are documented in `src/api/schemas`. */

import type { ApiEvent, ApiJson } from '../../schemas/api-schemas.ts'

/** A row of the `prices` table. */
export type PriceJson = ApiJson<'Price'>
/** A row together with the signatures that prove it. */
export type ProvedPrice = ApiJson<'ProvedPrice'>

/** A round that has a price. */
export type RoundJson = ApiJson<'Round'> & {
  /** The round's signed prices, if they are not in the database yet. The page adds this field during a database outage. */
  readonly unstored?: readonly ProvedPrice[]
}
/** The fields of a round that are needed to display and verify its price. */
export type RoundPrice = Pick<RoundJson, 'pair' | 'round' | 'price' | 'id' | 'time' | 'final' | 'unstored'>
/** One page of rounds, newest first. `next` is null on the last page. */
export type RoundPage = ApiJson<'RoundPage'>

/** A statement (one signer's proposed price, with its signatures so far) that has not been written to the database yet. */
export type PendingStatement = ApiJson<'Statement'>
/** The response of a `/why` route, which explains the outcome of a statement or of a whole round. */
export type Explanation = Pick<ApiJson<'Story'>, 'sentences'> &
  Partial<ApiJson<'Story'>> &
  Partial<Pick<ApiJson<'RoundStory'>, 'failures' | 'statements'>>
/** The days whose records the signers have signed, and the day whose record is overdue, if any. */
export type SignedDaysJson = ApiJson<'SignedDays'>

export type Network = ApiJson<'Network'>
/** A node of the network, as described by the status messages that the page's node has received from it. */
export type SeenNode = ApiJson<'Node'>
export type Peers = ApiJson<'Peers'>
export type Peer = Peers['peers'][number]
/** An event from `/v1/stream`. */
export type LiveEvent = ApiEvent
