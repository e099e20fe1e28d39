import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { type DayNumber, type DayRecordId, getDayStartMs } from '../../../protocol/days/day-record.ts'
import { isHash } from '../../../protocol/hex.ts'
import type { DatedRecord } from '../../../protocol/timestamps/verify-timestamps.ts'
import { isNonNegativeInteger, isValidName } from '../../../protocol/statement.ts'
import type { RowReader } from '../../../verify/row-reader.ts'
import { type SignedRecords, loadSignedRecords, excludeProvenRows } from '../../../verify/signed-records.ts'
import { type InvalidRow, isTampered } from '../../../verify/validate-row.ts'
import { ValidationPool, chooseThreadCount } from '../../../verify/validation-pool.ts'
import { type NetworkDaysSummary, verifyDays } from '../../../verify/verify-days.ts'
import { verifyTables } from '../../../verify/verify-tables.ts'
import { queryDatabase, withPriceReader, withRowReader } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import { findNode } from '../../connect/node-api.ts'
import { readPinnedVersions } from './pinned-versions.ts'
import { createProgressBar } from '../../output/progress-bar.ts'
import { getOutputWidth } from '../../output/terminal.ts'
import type { VerifyContext } from './verify.ts'
import { type ChainRow, toChainRows, compareWithChain } from './verify-chain.ts'
import { LocalSignerCheck } from './verify-local-signers.ts'
import {
  type NodeSignedDays,
  FindingFormatter,
  type DatabaseReport,
  formatSummaryJson,
  formatSummary,
} from './verify-database-output.ts'

/** Verifies all rows and signed days, and prints what is false. The exit code is 1 if something is. */
export async function verifyDatabase(flags: VerifyContext): Promise<void> {
  const trusted = flags.pin === undefined ? flags.trusted : await readPinnedVersions(flags.pin, flags)
  // Before the table is read, which may be that of the node.
  const node = flags.url === undefined ? undefined : await readNodeDays(flags.url)
  if (node?.fault !== undefined && flags.pin === undefined) throw new CommandError(node.fault)
  const verified = await queryDatabase(flags, (url) =>
    withRowReader(url, (source) => verifyAt(url, source, { ...flags, trusted }, node)),
  )
  if (verified.falseRows + verified.dayFaults > 0) process.exitCode = EXIT_CODES.failed
  else if (verified.chain?.fault !== undefined) throw new CommandError(verified.chain.fault)
  process.stdout.write(
    flags.json === true ? formatSummaryJson(verified) : formatSummary(verified, getOutputWidth(process.stdout)),
  )
}

/** The signed days that the node at `url` has; or why there are none, if it is of an earlier version. @throws {CommandError} */
async function readNodeDays(url: string): Promise<NodeSignedDays> {
  const node = await findNode({ url })
  const path = '/v1/prices/signed-days'
  // Earlier versions take the path for that of a price with a wrong id.
  if ([400, 404].includes((await node.request(path)).status)) {
    return { fault: `${url} has no list of signed days: it is a bootstrap node, or of an earlier version` }
  }
  const { network, days } = await node.get<ApiJson<'SignedDays'>>(path)
  if (
    isValidName(network) &&
    Array.isArray(days) &&
    days.every(({ day, id }) => isNonNegativeInteger(day) && isHash(id))
  ) {
    return { network, days: days.map(({ day, id }) => ({ day: day as DayNumber, id: id as DayRecordId })) }
  }
  throw new CommandError(`the answer of ${url}${path} is no list of signed days`)
}

async function verifyAt(
  url: string,
  source: RowReader,
  flags: VerifyContext,
  node?: NodeSignedDays,
): Promise<DatabaseReport> {
  const { from, to, rpc, json = false, trusted: expected, recordComparison: past } = flags
  const range = { fromMs: from, toMs: to, network: expected.network }
  const startMs = performance.now()
  const bar = createProgressBar(process.stderr)
  const list = new FindingFormatter({ json, width: getOutputWidth(process.stdout) })
  const print = (text: string): void => {
    bar.clear()
    process.stdout.write(text)
  }
  const changedRows = new Set<string>()
  const onFalse = (found: InvalidRow): void => {
    if (found.row.id !== null && isTampered(found)) changedRows.add(found.row.id)
    print(list.formatInvalidRow(found))
  }
  const threads = chooseThreadCount(await source.blocks())
  const { curve, fallback: fault } = loadSecp256k1()
  if (fault !== undefined) {
    process.stderr.write(`signatures are verified without libsecp256k1, about 30 times slower: ${fault.reason}\n`)
  }
  const pool = new ValidationPool({ threads, expected })
  try {
    const records = await loadSignedRecords({ source: source.days, curve, expected })
    const localSigners = await LocalSignerCheck.open(url, flags)
    const chainRows: ChainRow[] = []
    const tables = await verifyTables({
      source,
      async validate(page) {
        if (rpc !== undefined) chainRows.push(...page.flatMap(toChainRows))
        const invalid = await pool.validate(page)
        localSigners?.checkRows(page, invalid)
        return excludeProvenRows(invalid, page, records)
      },
      range,
      // Two pages wait for each thread, so that none waits for the database.
      concurrency: 2 * threads,
      onInvalidRow: onFalse,
      onProgress: (rows, part) => bar.update(part, (elapsedMs) => progressText(rows, part, elapsedMs)),
    })
    const chain = rpc && (await compareWithChain(chainRows, rpc))
    chain?.differing.forEach(onFalse)

    if (node?.network !== undefined && records?.every(({ network }) => network !== node.network) === true) {
      throw new Error(`the node is of ${node.network}, and no such prices were verified: name a node of their network`)
    }
    const networks: NetworkDaysSummary[] = []
    for (const each of records ?? []) {
      const nodeRecords = node?.network === each.network ? node.days : []
      const options = { source: source.days, range, changedRows, nodeRecords }
      networks.push(await verifyDays(each, { ...options, onProblem: (found) => print(list.formatDayProblem(found)) }))
    }
    print(list.finish())

    const stamps = new Map<string, readonly DatedRecord[]>()
    for (const each of records ?? []) stamps.set(each.network, await verifyStamps(url, each, flags))
    const days = {
      dayFaults: list.counts.dayFaults + past.reportConflicts(),
      networks: records && networks,
      stamps,
      node,
    }
    const local = await localSigners?.finish({ source: source.days, curve, records })
    const seconds = (performance.now() - startMs) / 1_000
    return { ...tables, ...list.counts, ...days, chain, local, expected, range, seconds }
  } finally {
    bar.clear()
    await pool.close()
  }
}

function progressText(rows: number, part: number, elapsedMs: number): string {
  if (part >= 1) return 'looking for rows that are missing or contradict each other'
  return `${rows.toLocaleString('en')} rows, ${Math.round((1_000 * rows) / elapsedMs).toLocaleString('en')}/s`
}

/** Verifies the stamps of the signed days in a range. */
async function verifyStamps(
  url: string,
  records: SignedRecords,
  { from = -Infinity, to = Infinity, recordComparison: past }: VerifyContext,
): Promise<readonly DatedRecord[]> {
  const { network, rules } = records
  const days = records.days.filter((day) => getDayStartMs(day, rules) < to && getDayStartMs(day + 1, rules) > from)
  const ids = Object.fromEntries(days.map((day) => [day, records.getRecordId(day) as DayRecordId]))
  const read = () =>
    withPriceReader({ database: url, network }, (prices) =>
      past.verifyTimestamps(ids, prices.getReader(network).timestamps, rules),
    )
  const dated = days.length === 0 ? [] : await read()
  await past.addRecords(`${network} in the database`, dated, rules)
  return dated
}
