import type { PriceReader } from '../../db/read/price-reader.ts'
import {
  DAY_INDEX_PATH,
  VERSIONS_PATH,
  createDayIndex,
  serializeDayFile,
  serializeDayIndex,
  parseDayName,
} from '../../protocol/days/day-files.ts'
import { getFirstRoundOfDay } from '../../protocol/days/day-record.ts'
import { toSignedVersionJson } from '../../protocol/members/version-json.ts'
import {
  TIMESTAMPS_DIRECTORY,
  TIMESTAMP_LIST_PATH,
  serializeTimestampList,
} from '../../protocol/timestamps/day-timestamps.ts'
import { EXPENSIVE_REQUEST_COST } from '../server/access-control.ts'
import type { NodeView } from '../node-view.ts'
import { type Routes, withDefaults } from '../route.ts'
import { HttpProblem } from '../problem.ts'
import { createCacheableResponse } from '../server/static-files.ts'
import { requireTable } from './table-queries.ts'

const MINUTE_SECONDS = 60
const FILE_ROUTE = { problems: [404, 503], allowsOtherOrigins: true, hasEtag: true } as const

/** Signed days as files, so that caches and archives can serve them. */
export function createDayFileRoutes(prices: PriceReader | undefined, view: NodeView): Routes {
  return withDefaults(FILE_ROUTE, {
    [`/${DAY_INDEX_PATH}`]: {
      summary: 'The index of all signed days, with the signed records that prove them',
      content: { schema: 'DayIndex' },
      cost: EXPENSIVE_REQUEST_COST,
      async handle() {
        const { network, intervalMs } = view
        const days = view.getSignedDays()
        const pairs = await requireTable(prices).listSignedPairs(days.map(({ record }) => record.day))
        const index = createDayIndex(days, { network, intervalMs, pairs })
        if (index === undefined) throw new HttpProblem(404, 'No day is signed yet, or this node lacks some.')
        return createCacheableResponse(serializeDayIndex(index), MINUTE_SECONDS)
      },
    },
    '/v1/days/{pair}/{day}': {
      summary:
        'The price of each round on one signed day. The file never changes, and /v1/days/index.json proves its record',
      content: { schema: 'DayFile' },
      async handle(request) {
        const { pair = '', day: name = '' } = request.parameters
        const day = parseDayName(name.replace('.json', ''), view.network)
        const roundsOf = (of: number) => ({
          from: getFirstRoundOfDay(of, view),
          before: getFirstRoundOfDay(of + 1, view),
        })
        const page =
          day === undefined
            ? undefined
            : await requireTable(prices).listSignedRounds({ pair, ...roundsOf(day), limit: 1 })
        const [found] = page?.days ?? []
        if (found !== undefined) return createCacheableResponse(serializeDayFile(found), Infinity)
        throw new HttpProblem(404, `No signed record has prices of ${pair} for this day: see /${DAY_INDEX_PATH}.`)
      },
    },
    [`/${TIMESTAMP_LIST_PATH}`]: {
      summary: 'The days whose record has a timestamp, oldest first',
      content: { schema: 'StampedDays' },
      async handle() {
        const days = await requireTable(prices).timestamps.listDays()
        return createCacheableResponse(serializeTimestampList(days, view.network), MINUTE_SECONDS)
      },
    },
    [`/${TIMESTAMPS_DIRECTORY}/{stamp}`]: {
      summary: "A day's RFC 3161 timestamp (.tsr), or the signed record exactly as it was timestamped (.json)",
      content: { schema: 'SignedRecord' },
      async handle(request) {
        const [name = '', kind] = request.parameters.stamp?.split('.') ?? []
        const day = parseDayName(name, view.network)
        const stamp = day === undefined ? undefined : await requireTable(prices).timestamps.read(day)
        if (stamp === undefined) throw new HttpProblem(404, `This day has no timestamp: see /${TIMESTAMP_LIST_PATH}.`)
        // Not kept for ever: behind one address, nodes can have other stamps of a day, whose files do not fit together.
        if (kind === 'json') return createCacheableResponse(stamp.text, MINUTE_SECONDS)
        return createCacheableResponse(
          Buffer.from(stamp.token, 'base64'),
          MINUTE_SECONDS,
          'application/timestamp-reply',
        )
      },
    },
    [`/${VERSIONS_PATH}`]: {
      summary:
        "Every signed version of the network's members and settings, oldest first. Empty for a statically configured network",
      content: { schema: 'NetworkVersions' },
      problems: [],
      cost: EXPENSIVE_REQUEST_COST,
      handle() {
        // A version begins at least two rounds after it is complete: until then, a copy must be replaced.
        const seconds = Math.min(MINUTE_SECONDS, view.intervalMs / 1_000)
        return createCacheableResponse(JSON.stringify(view.getVersions().map(toSignedVersionJson)), seconds)
      },
    },
  })
}
