import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import {
  DAY_INDEX_PATH,
  VERSIONS_PATH,
  createDayIndex,
  getDayFilePath,
  serializeDayFile,
  serializeDayIndex,
} from '../../../../src/protocol/days/day-files.ts'
import {
  type DayNumber,
  ANCESTOR_DELAY_DAYS,
  type RoundContent,
  getFirstRoundOfDay,
  getMedianId,
} from '../../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import type { PriceStatement, Round, StatementId } from '../../../../src/protocol/statement.ts'
import { defer } from '../../defer.ts'
import { signDay } from '../../protocol/signed-days.ts'
import { INTERVAL_MS, type TestSigner, alice, digest, statement } from '../../protocol/statements.ts'
import { computePairPath } from '../../protocol/pair-path.ts'

const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }

interface SampleOptions {
  readonly first: number
  readonly count: number
  /** @default ETH-USD */
  readonly pairs?: readonly string[]
  /**
   * Who proposes a price in each round. Each proposer's price is one unit higher than the previous one's.
   *
   * @default alice
   */
  readonly proposers?: readonly TestSigner[]
  /**
   * The signers of all days, or a function that returns each day's signers.
   *
   * @default alice, bob and carol
   */
  readonly signers?: readonly TestSigner[] | ((day: number) => readonly TestSigner[])
  /** Days without a record. */
  readonly unsigned?: readonly number[]
  /**
   * Whether the network has a pair in a round.
   *
   * @default always
   */
  readonly hasPair?: (pair: string, round: Round) => boolean
  /** Pairs that never have a price. */
  readonly unpriced?: readonly string[]
  /** @default test-network */
  readonly network?: string
}

/** Signed days of `test-network`, in which each price is the number of its round in units of 10^-6. */
export interface SampleDays {
  readonly days: readonly StoredDay[]
  /** The statements of all prices. */
  readonly statements: ReadonlyMap<StatementId, PriceStatement>
}

export function createSampleDays({
  first,
  count,
  pairs = ['ETH-USD'],
  proposers = [alice],
  signers,
  unsigned = [],
  hasPair = () => true,
  unpriced = [],
  network = SETTINGS.network,
}: SampleOptions): SampleDays {
  const days: StoredDay[] = []
  const statements = new Map<StatementId, PriceStatement>()
  const createRoundContent = (pair: string, round: Round): RoundContent => {
    const ids = (unpriced.includes(pair) ? [] : proposers).map(({ address: proposer }, index) => {
      const price = (BigInt(round) * 10n ** 12n + BigInt(index)) as Price
      const made = statement({ network, pair, price, observedAt: round * INTERVAL_MS + index, proposer })
      const id = digest(made)
      statements.set(id, made)
      return id
    })
    return { pair, round, ids }
  }
  for (let day = first; day < first + count; day++) {
    if (unsigned.includes(day)) continue
    const timing = { ...SETTINGS, network }
    const [from, before] = [getFirstRoundOfDay(day, timing), getFirstRoundOfDay(day + 1, timing)]
    const rounds = Array.from({ length: before - from }, (_, index) => (from + index) as Round)
    const contents = pairs.flatMap((pair) =>
      rounds.filter((round) => hasPair(pair, round)).map((round) => createRoundContent(pair, round)),
    )
    const history = days.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    days.push(
      signDay(day as DayNumber, contents, {
        network,
        history,
        signers: typeof signers === 'function' ? signers(day) : signers,
      }),
    )
  }
  return { days, statements }
}

/**
 * Returns the files of an archive by path, as a node serves them.
 *
 * @param versions - the network's versions as JSON
 */
export function createArchiveFiles({ days, statements }: SampleDays, versions = '[]'): Map<string, string> {
  const pairs = [...new Set(days.flatMap(({ rounds }) => rounds.map(({ pair }) => pair)))]
  const network = days[0]?.record.network ?? SETTINGS.network
  const index = createDayIndex(days, { ...SETTINGS, network, pairs })
  if (index === undefined) throw new Error('there are no days')
  const files = new Map([
    [DAY_INDEX_PATH, serializeDayIndex(index)],
    [VERSIONS_PATH, versions],
  ])
  for (const { record, rounds } of days) {
    for (const pair of new Set(rounds.map((content) => content.pair))) {
      const pairRounds = rounds.filter((content) => content.pair === pair)
      const listed = pairRounds.map(({ round, ids }) => {
        const median = statements.get(getMedianId(ids) as StatementId)
        if (median === undefined) return { round, ids, price: null }
        const { price, observedAt, source, proposer } = median
        return { round, ids, price: { price: `${price}`, observedAt: `${observedAt}`, source, proposer } }
      })
      const text = serializeDayFile({ record, pairPath: computePairPath(rounds, pair).map(toHex), rounds: listed })
      files.set(getDayFilePath(pair, record.day, network), text)
    }
  }
  return files
}

export interface FileServer {
  /** Requests for these paths get HTTP 503. */
  readonly failingPaths: Set<string>
  readonly url: string
  /** The paths that were requested so far. */
  readonly requested: string[]
}

/** Starts a plain web server that serves these files under a path prefix. */
export async function serveFiles(t: TestContext, files: ReadonlyMap<string, string>): Promise<FileServer> {
  const requested: string[] = []
  const failingPaths = new Set<string>()
  const server = createServer(({ url = '' }, response) => {
    const path = url.replace(/^\/archive\//, '')
    requested.push(path)
    if (failingPaths.has(path)) return void response.writeHead(503).end()
    const text = files.get(path.replace(/\?.*/, ''))
    response
      .writeHead(text === undefined ? 404 : 200, { 'content-type': 'text/html' })
      .end(text ?? '<h1>Not found</h1>')
  })
  defer(t, () => new Promise((resolve) => server.close(resolve).closeAllConnections()))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/archive`, requested, failingPaths }
}
