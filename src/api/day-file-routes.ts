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
import { type Routes, withDefaults } from './route.ts'
import { Problem } from './problem.ts'
import { cached } from './static-files.ts'
import { requireTable } from './table-queries.ts'

const MINUTE_SECONDS = 60
const FILE_ROUTE = { problems: [404, 503], allowsOtherOrigins: true, hasEtag: true } as const

/** Signed days as files, so that caches and archives can serve them. */
export function dayFileRoutes(prices: PriceReader | undefined, view: NodeView): Routes {
  return withDefaults(FILE_ROUTE, {
    [`/${DAY_INDEX}`]: {
      summary: 'The index of all signed days, with the signed records that prove them',
      content: { schema: 'DayIndex' },
      cost: EXPENSIVE,
      async handle() {
        const { network, intervalMs } = view
        const days = view.signedDays()
        const pairs = await requireTable(prices).signedPairs(days.map(({ record }) => record.day))
        const index = createDayIndex(days, { network, intervalMs, pairs })
        if (index === undefined) throw new Problem(404, 'No day is signed yet, or this node lacks some.')
        return cached(dayIndexText(index), MINUTE_SECONDS)
      },
    },
    '/v1/days/{pair}/{day}': {
      summary:
        'The price of each round on one signed day. The file never changes, and /v1/days/index.json proves its record',
      content: { schema: 'DayFile' },
      async handle(request) {
        const { pair = '', day: name = '' } = request.parameters
        const day = dayOfName(name.replace('.json', ''), view.network)
        const roundsOf = (of: number) => ({ from: firstRoundOf(of, view), before: firstRoundOf(of + 1, view) })
        const page =
          day === undefined ? undefined : await requireTable(prices).signedRounds({ pair, ...roundsOf(day), limit: 1 })
        const [found] = page?.days ?? []
        if (found !== undefined) return cached(dayFileText(found), Infinity)
        throw new Problem(404, `No signed record has prices of ${pair} for this day: see /${DAY_INDEX}.`)
      },
    },
    [`/${STAMP_LIST}`]: {
      summary: 'The days whose record has a timestamp, oldest first',
      content: { schema: 'StampedDays' },
      async handle() {
        const days = await requireTable(prices).stamps.days()
        return cached(stampListText(days, view.network), MINUTE_SECONDS)
      },
    },
    [`/${STAMPS}/{stamp}`]: {
      summary: "A day's RFC 3161 timestamp (.tsr), or the signed record exactly as it was timestamped (.json)",
      content: { schema: 'SignedRecord' },
      async handle(request) {
        const [name = '', kind] = request.parameters.stamp?.split('.') ?? []
        const day = dayOfName(name, view.network)
        const stamp = day === undefined ? undefined : await requireTable(prices).stamps.read(day)
        if (stamp === undefined) throw new Problem(404, `This day has no timestamp: see /${STAMP_LIST}.`)
        // Not kept for ever: behind one address, nodes can have other stamps of a day, whose files do not fit together.
        if (kind === 'json') return cached(stamp.text, MINUTE_SECONDS)
        return cached(Buffer.from(stamp.token, 'base64'), MINUTE_SECONDS, 'application/timestamp-reply')
      },
    },
    [`/${VERSIONS}`]: {
      summary:
        "Every signed version of the network's members and settings, oldest first. Empty for a statically configured network",
      content: { schema: 'NetworkVersions' },
      problems: [],
      cost: EXPENSIVE,
      handle() {
        // A version begins at least two rounds after it is complete: until then, a copy must be replaced.
        const seconds = Math.min(MINUTE_SECONDS, view.intervalMs / 1_000)
        return cached(JSON.stringify(view.versions().map(signedVersionJson)), seconds)
      },
    },
  })
}
