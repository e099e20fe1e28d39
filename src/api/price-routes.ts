import type { PriceReader, RoundMark } from '../db/read/price-reader.ts'
import { dayAt } from '../lib/moment.ts'
import { startOfDay } from '../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import { DAY_COLUMNS, PRICE_COLUMNS, ROUND_COLUMNS } from './csv.ts'
import { ListResponses, priceCursor, readPriceCursor, readRoundCursor, roundCursor } from './list-responses.ts'
import type { NodeView } from './node-view.ts'
import { DEFAULT_LIMIT, type Parameters } from './parameters.ts'
import { latestJson, priceJson, provedPriceJson, roundJson, timeText } from './price-json.ts'
import { badParameter } from './problem.ts'
import { type Routes, json, withDefaults } from './route.ts'
import { TABLE_ROUTE, requireTable } from './table-queries.ts'

/** Lists of prices. @param prices - undefined on a node without a table, where all routes are a 404 */
export function priceRoutes(prices: PriceReader | undefined, view: NodeView): Routes {
  const lists = new ListResponses()
  return withDefaults(TABLE_ROUTE, {
    '/v1/prices/latest': {
      summary: 'The current price of each pair, from its newest round with an undisputed price',
      query: ['pair', 'proof', 'format'],
      content: { schema: 'Latest' },
      handle: lists.handler('latest', ROUND_COLUMNS, async ({ pair, proof = false }) => {
        const found = await requireTable(prices).latest({ pair })
        const others = { network: view.network, simulated: isSimulatedNetwork(view.network) }
        return { rows: found.map((each) => latestJson(each, { proof })), others }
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
        const found = view.statements().flatMap((statement) => {
          const { id, price, round, observedTime, source, proposer, provisional, proof } = statement
          if (proof === undefined || (pair !== undefined && statement.pair !== pair)) return []
          return { id, network, pair: statement.pair, price, round, observedTime, source, proposer, provisional, proof }
        })
        return json({ prices: found })
      },
    },
    '/v1/rounds': {
      summary: 'The price of each round, newest first',
      query: ['pair', 'from', 'to', 'proof', 'format', 'limit', 'cursor'],
      content: { schema: 'RoundPage' },
      handle: lists.handler('rounds', ROUND_COLUMNS, async (parameters) => {
        const { pair, proof = false, cursor, limit = DEFAULT_LIMIT } = parameters
        const { intervalMs } = view
        const { fromMs = 0, toMs } = timeRange(parameters)
        const firstRound = Math.ceil(fromMs / intervalMs)
        const after = roundsAfter(cursor, toMs === undefined ? undefined : Math.ceil(toMs / intervalMs))
        const { rounds, next } = await requireTable(prices).rounds({ pair, after, limit })
        const inRange = rounds.filter(({ round }) => round >= firstRound)
        return {
          rows: inRange.map((each) => roundJson(each, { proof, intervalMs })),
          next: next === undefined || next.round < firstRound ? null : roundCursor(next),
        }
      }),
    },
    '/v1/rounds/signed': {
      summary: 'The price of every round on signed days, newest day first, with the signed records that prove them',
      query: ['pair', 'from', 'to', 'limit', 'cursor'],
      required: ['pair'],
      content: { schema: 'SignedRounds' },
      async handle({ parameters }) {
        const { pair = '', cursor, limit = DEFAULT_LIMIT } = parameters
        const { fromMs = 0, toMs = Infinity } = timeRange(parameters)
        const from = Math.ceil(fromMs / view.intervalMs) as Round
        // It can be the cursor of a request with another end.
        const after = cursor === undefined ? Infinity : readRoundCursor(cursor).round
        const before = Math.min(after, Math.ceil(toMs / view.intervalMs))
        const page = await requireTable(prices).signedRounds({ pair, from, before, limit })
        return json({ ...page, next: page.next === undefined ? null : roundCursor({ round: page.next, pair }) })
      },
    },
    '/v1/prices/daily': {
      summary:
        'Daily open, high, low, close and mean prices, newest first. A round belongs to the day on which it starts',
      query: ['pair', 'from', 'to', 'timezone', 'hours', 'format'],
      required: ['pair'],
      content: { schema: 'Days' },
      handle: lists.handler('days', DAY_COLUMNS, async (parameters) => {
        const { pair, timezone = 'UTC', hours } = parameters
        const [from, to] = [dayOf(parameters, 'from'), dayOf(parameters, 'to')]
        const rows = await requireTable(prices).days({ pair, timezone, hours, from, to })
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
        const { fromMs = -Infinity, toMs = Infinity } = timeRange(parameters)
        const startOf = (day: number): number => startOfDay(day, view)
        const timesOf = (day: number) => ({ startTime: timeText(startOf(day)), endTime: timeText(startOf(day + 1)) })
        const inRange = view.signedDays().filter(({ record: { day } }) => startOf(day) >= fromMs && startOf(day) < toMs)
        const days = Array.from(inRange, ({ id, record: { day } }) => ({ day, ...timesOf(day), id }))
        const last = view.overdueDays().at(-1)
        const overdue = last === undefined ? null : { ...timesOf(last.day), reason: last.reason }
        return json({ network: view.network, days: days.toSorted((a, b) => b.day - a.day), overdue })
      },
    },
    '/v1/prices': {
      summary: 'The rows of the prices table, one per signer per round, most recently observed first',
      query: ['pair', 'from', 'to', 'proposer', 'proof', 'format', 'limit', 'cursor'],
      content: { schema: 'PricePage' },
      handle: lists.handler('prices', PRICE_COLUMNS, async (parameters) => {
        const { pair, proof = false, proposer, cursor, limit = DEFAULT_LIMIT } = parameters
        const after = cursor === undefined ? undefined : readPriceCursor(cursor)
        const range = timeRange(parameters)
        const found = await requireTable(prices).prices({ pair, ...range, proposer, after, limit })
        return {
          rows: found.prices.map((price) => (proof ? provedPriceJson(price) : priceJson(price))),
          next: found.next === undefined ? null : priceCursor(found.next),
        }
      }),
    },
  })
}

/** Where a page of rounds begins: after its cursor, and with rounds before `endRound`. */
function roundsAfter(cursor: string | undefined, endRound: number | undefined): RoundMark | undefined {
  const after = cursor === undefined ? undefined : readRoundCursor(cursor)
  if (endRound === undefined || (after !== undefined && after.round < endRound)) return after
  // No pair comes before the empty one.
  return { round: (endRound - 1) as Round, pair: '' }
}

function dayOf(parameters: Parameters, name: 'from' | 'to'): string | undefined {
  timeRange(parameters)
  const { [name]: ms } = parameters
  const day = ms === undefined ? undefined : dayAt(ms)
  if (ms !== undefined && day === undefined) throw badParameter(name, 'here it must be a day, as 2026-01-31')
  return day
}

function timeRange({ from, to }: Parameters) {
  if (from !== undefined && to !== undefined && from > to) throw badParameter('from', 'it must not be later than "to"')
  return { fromMs: from, toMs: to }
}
