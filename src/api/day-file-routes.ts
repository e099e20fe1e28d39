import type { PriceReader } from '../db/read/price-reader.ts'
import {
  DAY_INDEX,
  VERSIONS,
  createDayIndex,
  dayFileText,
  dayIndexText,
  dayOfName,
} from '../protocol/days/day-files.ts'
import { firstRoundOf } from '../protocol/days/day-record.ts'
import { signedVersionJson } from '../protocol/members/version-json.ts'
import { STAMPS, STAMP_LIST, stampListText } from '../protocol/stamps/day-stamps.ts'
import { EXPENSIVE } from './access-control.ts'
import type { NodeView } from './node-view.ts'
import type { Route } from './openapi.ts'
import { Problem } from './problem.ts'
import { cached } from './static-files.ts'
import { queryTable } from './table-queries.ts'

const MINUTE_SECONDS = 60

/** Signed days as files, so that caches and archives can serve them. */
export function dayFileRoutes(
  prices: PriceReader | undefined,
  view: Pick<NodeView, 'network' | 'intervalMs' | 'signedDays' | 'versions'>,
): readonly Route[] {
  return [
    {
      path: `/${DAY_INDEX}`,
      summary: 'All signed days, with the signed records that prove them',
      content: { schema: 'DayIndex' },
      problems: [404, 503],
      cost: EXPENSIVE,
      allowsOtherOrigins: true,
      hasEtag: true,
      async handle(request) {
        const { network, intervalMs } = view
        const days = view.signedDays()
        const pairs = await queryTable(prices, (reader) => reader.signedPairs(days.map(({ record }) => record.day)))
        const index = createDayIndex(days, { network, intervalMs, pairs })
        if (index === undefined) throw new Problem(404, { detail: 'No day is signed yet, or this node lacks some.' })
        return cached(dayIndexText(index), request, MINUTE_SECONDS)
      },
    },
    {
      path: '/v1/days/{pair}/{day}',
      summary: 'The price of each round of a signed day, which never changes. The index proves its record',
      content: { schema: 'DayFile' },
      problems: [404, 503],
      allowsOtherOrigins: true,
      hasEtag: true,
      async handle(request) {
        const { pair = '', day: name = '' } = request.parameters
        const day = dayOfName(name.replace('.json', ''), view.network)
        const page =
          day === undefined
            ? undefined
            : await queryTable(prices, (reader) => {
                const [from, before] = [firstRoundOf(day, view), firstRoundOf(day + 1, view)]
                return reader.signedRounds({ pair, from, before, limit: 1 })
              })
        const [found] = page?.days ?? []
        if (found !== undefined) return cached(dayFileText(found), request, Infinity)
        throw new Problem(404, { detail: `No signed record has prices of ${pair} for this day: see /${DAY_INDEX}.` })
      },
    },
    {
      path: `/${STAMP_LIST}`,
      summary: 'The days whose record has a time-stamp, oldest first',
      content: { schema: 'StampedDays' },
      problems: [404, 503],
      allowsOtherOrigins: true,
      hasEtag: true,
      async handle(request) {
        const days = await queryTable(prices, (reader) => reader.stamps.days())
        return cached(stampListText(days, view.network), request, MINUTE_SECONDS)
      },
    },
    {
      path: `/${STAMPS}/{stamp}`,
      summary: 'The signed record of a day as it was stamped (.json), or its time-stamp (.tsr, RFC 3161)',
      content: { schema: 'SignedRecord' },
      problems: [404, 503],
      allowsOtherOrigins: true,
      hasEtag: true,
      async handle(request) {
        const [name = '', kind] = request.parameters.stamp?.split('.') ?? []
        const day = dayOfName(name, view.network)
        const stamp = day === undefined ? undefined : await queryTable(prices, (reader) => reader.stamps.read(day))
        if (stamp === undefined) throw new Problem(404, { detail: `This day has no time-stamp: see /${STAMP_LIST}.` })
        // Not kept for ever: behind one address, nodes can have other stamps of a day, whose files do not fit together.
        if (kind === 'json') return cached(stamp.text, request, MINUTE_SECONDS)
        return cached(Buffer.from(stamp.token, 'base64'), request, MINUTE_SECONDS, 'application/timestamp-reply')
      },
    },
    {
      path: `/${VERSIONS}`,
      summary: 'All versions of the network with their signatures, oldest first; none if it is configured by variables',
      content: { schema: 'NetworkVersions' },
      cost: EXPENSIVE,
      allowsOtherOrigins: true,
      hasEtag: true,
      handle(request) {
        // A version begins at least two rounds after it is complete: until then, a copy must be replaced.
        const seconds = Math.min(MINUTE_SECONDS, view.intervalMs / 1_000)
        return cached(JSON.stringify(view.versions().map(signedVersionJson)), request, seconds)
      },
    },
  ]
}
