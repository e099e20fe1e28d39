import type { PriceReader, RoundPosition } from '../../db/read/price-reader.ts'
import { findDayStartingAt } from '../../lib/time.ts'
import { getDayStartMs } from '../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../protocol/network.ts'
import type { Round } from '../../protocol/statement.ts'
import { DAY_COLUMNS, PRICE_COLUMNS, ROUND_COLUMNS } from '../formats/csv.ts'
import {
  ListResponder,
  encodePriceCursor,
  decodePriceCursor,
  decodeRoundCursor,
  encodeRoundCursor,
} from './list-responses.ts'
import type { NodeView } from '../node-view.ts'
import { DEFAULT_PAGE_SIZE, type ParameterValues } from '../parameters.ts'
import { toLatestJson, toPriceJson, toProvedPriceJson, toRoundJson, formatApiTime } from '../formats/price-json.ts'
import { createParameterProblem } from '../problem.ts'
import { type Routes, createJsonResponse, withDefaults } from '../route.ts'
import { TABLE_ROUTE_DEFAULTS, requireTable } from './table-queries.ts'

/** Lists of prices. @param prices - undefined on a node without a table, where all routes are a 404 */
export function createPriceRoutes(prices: PriceReader | undefined, view: NodeView): Routes {
  const lists = new ListResponder()
  return withDefaults(TABLE_ROUTE_DEFAULTS, {
    '/v1/prices/latest': {
      summary: 'The current price of each pair, from its newest round with an undisputed price',
      query: ['pair', 'proof', 'format'],
      content: { schema: 'Latest' },
      handle: lists.createHandler('latest', ROUND_COLUMNS, async ({ pair, proof = false }) => {
        const found = await requireTable(prices).getLatestRounds({ pair })
        const others = { network: view.network, simulated: isSimulatedNetwork(view.network) }
        return { rows: found.map((each) => toLatestJson(each, { proof })), others }
      }),
    },
    '/v1/prices/provisional': {
      summary:
        'Prices that a quorum has signed but that are not in the database yet, with proofs, most recently observed first',
      query: ['pair'],
      content: { schema: 'Provisional' },
      problems: [404],
      cost: 1,
      handle({ parameters: { pair } }) {
        requireTable(prices)
        const { network } = view
        const found = view.getPendingStatements().flatMap((statement) => {
          const { id, price, round, observedTime, source, proposer, provisional, proof } = statement
          if (proof === undefined || (pair !== undefined && statement.pair !== pair)) return []
          return { id, network, pair: statement.pair, price, round, observedTime, source, proposer, provisional, proof }
        })
        return createJsonResponse({ prices: found })
      },
    },
    '/v1/rounds': {
      summary: 'The price of each round, newest first',
      query: ['pair', 'from', 'to', 'proof', 'format', 'limit', 'cursor'],
      content: { schema: 'RoundPage' },
      handle: lists.createHandler('rounds', ROUND_COLUMNS, async (parameters) => {
        const { pair, proof = false, cursor, limit = DEFAULT_PAGE_SIZE } = parameters
        const { intervalMs } = view
        const { fromMs = 0, toMs } = getTimeRange(parameters)
        const firstRound = Math.ceil(fromMs / intervalMs)
        const after = getRoundPageStart(cursor, toMs === undefined ? undefined : Math.ceil(toMs / intervalMs))
        const { rounds, next } = await requireTable(prices).listRounds({ pair, after, limit })
        const inRange = rounds.filter(({ round }) => round >= firstRound)
        return {
          rows: inRange.map((each) => toRoundJson(each, { proof, intervalMs })),
          next: next === undefined || next.round < firstRound ? null : encodeRoundCursor(next),
        }
      }),
    },
    '/v1/rounds/signed': {
      summary: 'The price of every round on signed days, newest day first, with the signed records that prove them',
      query: ['pair', 'from', 'to', 'limit', 'cursor'],
      required: ['pair'],
      content: { schema: 'SignedRounds' },
      async handle({ parameters }) {
        const { pair = '', cursor, limit = DEFAULT_PAGE_SIZE } = parameters
        const { fromMs = 0, toMs = Infinity } = getTimeRange(parameters)
        const from = Math.ceil(fromMs / view.intervalMs) as Round
        // It can be the cursor of a request with another end.
        const after = cursor === undefined ? Infinity : decodeRoundCursor(cursor).round
        const before = Math.min(after, Math.ceil(toMs / view.intervalMs))
        const page = await requireTable(prices).listSignedRounds({ pair, from, before, limit })
        return createJsonResponse({
          ...page,
          next: page.next === undefined ? null : encodeRoundCursor({ round: page.next, pair }),
        })
      },
    },
    '/v1/prices/daily': {
      summary:
        'Daily open, high, low, close and mean prices, newest first. A round belongs to the day on which it starts',
      query: ['pair', 'from', 'to', 'timezone', 'hours', 'format'],
      required: ['pair'],
      content: { schema: 'Days' },
      handle: lists.createHandler('days', DAY_COLUMNS, async (parameters) => {
        const { pair, timezone = 'UTC', hours } = parameters
        const [from, to] = [getDayParameter(parameters, 'from'), getDayParameter(parameters, 'to')]
        const rows = await requireTable(prices).listDailyPrices({ pair, timezone, hours, from, to })
        return { rows, others: { timezone, hours: hours?.join('-') } }
      }),
    },
    '/v1/prices/signed-days': {
      summary: 'The days that have a signed record, newest first',
      query: ['from', 'to'],
      content: { schema: 'SignedDays' },
      problems: [404],
      handle({ parameters }) {
        requireTable(prices)
        const { fromMs = -Infinity, toMs = Infinity } = getTimeRange(parameters)
        const startOf = (day: number): number => getDayStartMs(day, view)
        const timesOf = (day: number) => ({
          startTime: formatApiTime(startOf(day)),
          endTime: formatApiTime(startOf(day + 1)),
        })
        const inRange = view
          .getSignedDays()
          .filter(({ record: { day } }) => startOf(day) >= fromMs && startOf(day) < toMs)
        const days = Array.from(inRange, ({ id, record: { day } }) => ({ day, ...timesOf(day), id }))
        const last = view.getOverdueDays().at(-1)
        const overdue = last === undefined ? null : { ...timesOf(last.day), reason: last.reason }
        return createJsonResponse({ network: view.network, days: days.toSorted((a, b) => b.day - a.day), overdue })
      },
    },
    '/v1/prices': {
      summary: 'The rows of the prices table, one per signer per round, most recently observed first',
      query: ['pair', 'from', 'to', 'proposer', 'proof', 'format', 'limit', 'cursor'],
      content: { schema: 'PricePage' },
      handle: lists.createHandler('prices', PRICE_COLUMNS, async (parameters) => {
        const { pair, proof = false, proposer, cursor, limit = DEFAULT_PAGE_SIZE } = parameters
        const after = cursor === undefined ? undefined : decodePriceCursor(cursor)
        const range = getTimeRange(parameters)
        const found = await requireTable(prices).listPrices({ pair, ...range, proposer, after, limit })
        return {
          rows: found.prices.map((price) => (proof ? toProvedPriceJson(price) : toPriceJson(price))),
          next: found.next === undefined ? null : encodePriceCursor(found.next),
        }
      }),
    },
  })
}

/** Where a page of rounds begins: after its cursor, and with rounds before `endRound`. */
function getRoundPageStart(cursor: string | undefined, endRound: number | undefined): RoundPosition | undefined {
  const after = cursor === undefined ? undefined : decodeRoundCursor(cursor)
  if (endRound === undefined || (after !== undefined && after.round < endRound)) return after
  // No pair comes before the empty one.
  return { round: (endRound - 1) as Round, pair: '' }
}

function getDayParameter(parameters: ParameterValues, name: 'from' | 'to'): string | undefined {
  getTimeRange(parameters)
  const { [name]: ms } = parameters
  const day = ms === undefined ? undefined : findDayStartingAt(ms)
  if (ms !== undefined && day === undefined) throw createParameterProblem(name, 'here it must be a day, as 2026-01-31')
  return day
}

function getTimeRange({ from, to }: ParameterValues) {
  if (from !== undefined && to !== undefined && from > to)
    throw createParameterProblem('from', 'it must not be later than "to"')
  return { fromMs: from, toMs: to }
}
