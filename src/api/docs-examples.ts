import { unlessAborted } from '../lib/async.ts'
import { DAY_INDEX, dayName } from '../protocol/days/day-files.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import { STAMP_LIST } from '../protocol/stamps/day-stamps.ts'
import { type ParameterName, pathParameters, readParameters } from './parameters.ts'
import { asProblem } from './problem.ts'
import { type Route, type Routes, STREAM_PATH } from './route.ts'
import type { ApiJson } from './schemas.ts'

/** A request with the answer of this node, for people. */
export interface Example {
  /** Relative to the page. */
  readonly url: string
  /** Its beginning; undefined for files. */
  readonly answer?: string | undefined
}

const LINES_LIMIT = 40
/** Of a database that is slow or away. */
const TIMEOUT_MS = 2_000
/** Answers in plain text that are short. */
const SHORT_TEXTS = /\/(?:calldata|past|livez|readyz|healthz)$/

type Values = Readonly<Partial<Record<ParameterName, string | undefined>>>

/** Examples by path. Routes with a parameter that has no value here are left out, as those of a price where there is none. */
export async function findExamples(routes: Routes): Promise<ReadonlyMap<string, Example>> {
  const values = await exampleValues(routes)
  const examples = new Map<string, Example>()
  const tasks = Object.entries(routes).map(async ([template, route]) => {
    const { query = [], required = [] } = route
    const needed = [...pathParameters(template), ...required]
    if (template === STREAM_PATH || needed.some((name) => values[name] === undefined)) return
    const usual = new Set([...required, 'pair', query.includes('limit') ? 'limit' : 'from'])
    const inQuery = query.filter((name) => usual.has(name) && values[name] !== undefined)
    const search = new URLSearchParams(inQuery.map((name) => [name, values[name] ?? ''])).toString()
    const path = template.replaceAll(/\{(\w+)\}/g, (_, name: ParameterName) => values[name] ?? '')
    const url = [path.slice(1), search.replaceAll('%3A', ':')].filter(Boolean).join('?')
    const given = Object.fromEntries([...needed, ...inQuery].map((name) => [name, values[name]]))
    const isShown = 'schema' in route.content || SHORT_TEXTS.test(path)
    examples.set(template, { url, answer: isShown ? await answerText(route, given) : undefined })
  })
  await Promise.all(tasks)
  return examples
}

/** The newest price, and values that fit to it. */
async function exampleValues(routes: Routes): Promise<Values> {
  const read = async <Answer>(path: string): Promise<Partial<Answer>> => {
    const route = routes[path]
    const body = route && (await bodyOf(route, {}).catch(() => undefined))
    return body === undefined ? {} : (JSON.parse(body) as Answer)
  }
  const [price] = (await read<ApiJson<'Latest'>>('/v1/prices/latest')).latest ?? []
  if (price === undefined) return {}
  const { days = {}, network = '' } = await read<ApiJson<'DayIndex'>>(`/${DAY_INDEX}`)
  const signedDay = Object.keys(days).at(-1)
  const day = signedDay && `${dayName(Number(signedDay) as DayNumber, network)}.json`
  const stamped = Object.values(await read<ApiJson<'StampedDays'>>(`/${STAMP_LIST}`)).at(-1)
  const { id, pair, round, time } = price
  const from = new Date(Date.parse(time) - 86_400_000).toISOString().slice(0, 10)
  return { id, pair, round: String(round), time, from, limit: '1', day, stamp: stamped && `${stamped}.json` }
}

/** The beginning of an answer, or why there is none. */
async function answerText(route: Route, given: Values): Promise<string> {
  const late = AbortSignal.timeout(TIMEOUT_MS)
  try {
    const body = await bodyOf(route, given, late)
    const lines = ('schema' in route.content ? JSON.stringify(JSON.parse(body), null, 2) : body.trim()).split('\n')
    return lines.length > LINES_LIMIT ? [...lines.slice(0, LINES_LIMIT), '…'].join('\n') : lines.join('\n')
  } catch (error) {
    if (error === late.reason) return 'There is no example now: The answer takes too long.'
    const { status, message } = asProblem(error)
    if (status === 500) throw error
    return `There is no example now: ${message}`
  }
}

/** @throws what the route throws, or the reason of `late` */
async function bodyOf(route: Route, given: Values, late = AbortSignal.timeout(TIMEOUT_MS)): Promise<string> {
  const parameters = readParameters(given, Object.keys(given) as ParameterName[])
  const response = route.handle({ parameters, query: {}, headers: {}, ip: undefined })
  const { body } = await unlessAborted(Promise.resolve(response), late)
  return typeof body === 'string' ? body : ''
}
