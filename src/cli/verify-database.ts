import type { NetworkPrices } from '../db/read/network-prices.ts'
import { createRowReader } from '../verify/row-reader.ts'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { systemClock } from '../lib/clock.ts'
import { type DayRecordId, startOfDay } from '../protocol/days/day-record.ts'
import type { DatedRecord } from '../protocol/stamps/verify-stamps.ts'
import { type FalseRow, isChanged } from '../verify/row-fault.ts'
import type { ValidationData } from '../verify/validation-data.ts'
import { ValidationPool, threadsFor } from '../verify/validation-pool.ts'
import { type SignedRecords, readRecords, withoutProven } from '../verify/signed-records.ts'
import { verifyDays } from '../verify/verify-days.ts'
import { verifyTables } from '../verify/verify-tables.ts'
import { queryDatabase, readPrices } from './database.ts'
import { createDayFaultList, readNodeDays } from './day-listing.ts'
import { CommandError } from './failure.ts'
import { createProgressBar } from './progress-bar.ts'
import { createCommandLogger } from './run.ts'
import { widthOf } from './terminal.ts'
import type { VerifyFlags } from './verify.ts'
import { type ChainRow, chainRowOf, compareWithChain } from './verify-chain.ts'
import {
  type Verified,
  falseRowJson,
  falseRowLines,
  falseRowsHeading,
  summaryJson,
  summaryText,
} from './verify-listing.ts'
import { type PastComparison, dateDays } from './verify-stamps.ts'

/** Verifies all rows and signed days, and prints what is false. @returns whether nothing is */
export async function verifyDatabase(
  flags: VerifyFlags,
  expected: ValidationData,
  past: PastComparison,
): Promise<boolean> {
  const { url, pin, json = false } = flags
  // Before the table is read, which may be that of the node.
  const node = url === undefined ? undefined : await readNodeDays(url)
  if (node !== undefined && 'fault' in node && pin === undefined) throw new CommandError(node.fault)
  const verified = await queryDatabase(flags, (database) => verifyAt(database, flags, { expected, node, past }))
  const isTrue = verified.result.falseRows + verified.days.faults === 0
  if (isTrue && verified.chain?.fault !== undefined) throw new CommandError(verified.chain.fault)
  process.stdout.write(json ? summaryJson(verified) : summaryText(verified, widthOf(process.stdout)))
  return isTrue
}

async function verifyAt(
  url: string,
  { from, to, rpc, json = false }: VerifyFlags,
  {
    expected,
    node,
    past,
  }: Pick<Verified, 'expected'> & Pick<Verified['days'], 'node'> & { readonly past: PastComparison },
): Promise<Verified> {
  const range = { fromMs: from, toMs: to, network: expected.network }
  const startMs = systemClock.now().monoMs
  const source = createRowReader({ logger: createCommandLogger() }, { url })
  const bar = createProgressBar(process.stderr)
  const width = widthOf(process.stdout)
  let pool: ValidationPool | undefined
  try {
    const threads = threadsFor(await source.blocks())
    const { curve, fault } = loadSecp256k1()
    if (fault !== undefined) {
      process.stderr.write(`signatures are verified without libsecp256k1, about 30 times slower: ${fault.reason}\n`)
    }
    const validation = new ValidationPool({ threads, expected })
    pool = validation
    const records = await readRecords({ source: source.days, curve, expected, range })
    let isFirst = true
    const advice = new Set<string>()
    const changedRows = new Set<string>()
    const chainRows: ChainRow[] = []
    const onFalse = (found: FalseRow): void => {
      bar.clear()
      if (found.row.id !== null && isChanged(found)) changedRows.add(found.row.id)
      if (isFirst && !json) process.stdout.write(falseRowsHeading(width))
      isFirst = false
      if (expected.signers !== undefined && found.faults.some(({ code }) => code === 'below-threshold')) {
        advice.add(
          'if signers have left or joined, name the present ones, and former ones as ADDRESS@-ROUND, with their last round',
        )
      }
      process.stdout.write(json ? falseRowJson(found) : falseRowLines(found, width))
    }
    const result = await verifyTables({
      source,
      async validate(page) {
        if (rpc !== undefined) chainRows.push(...page.flatMap(chainRowOf))
        return withoutProven(await validation.validate(page), page, records)
      },
      range,
      // Two pages wait for each thread, so that none waits for the database.
      ahead: 2 * threads,
      onFalse,
      onProgress({ rows, blocks, blocksInAll }) {
        bar.at(blocks / blocksInAll, (elapsedMs) => {
          if (blocks >= blocksInAll) return 'looking for rows that are missing or contradict each other'
          const rate = Math.round((1_000 * rows) / elapsedMs).toLocaleString('en')
          return `${rows.toLocaleString('en')} rows, ${rate}/s`
        })
      },
    })
    const chain = rpc && (await compareWithChain(chainRows, rpc))
    chain?.differing.forEach(onFalse)
    const falseRows = result.falseRows + (chain?.differing.length ?? 0)
    const list = createDayFaultList({ json, width })
    const networks =
      records &&
      (await verifyDays(records, {
        source: source.days,
        range,
        changedRows,
        node: node !== undefined && 'fault' in node ? undefined : node,
        onFault(found) {
          bar.clear()
          if (found.code === 'missing-rows') {
            advice.add(
              'running nodes write missing rows of the last 14 days again within two minutes; gossip-price resync copies ' +
                'earlier ones from nodes with another database',
            )
          }
          if (found.code === 'missing-record')
            advice.add('running nodes write missing records of days again, or copy them from others')
          process.stdout.write(list.add(found))
        },
      }))
    bar.clear()
    process.stdout.write(list.end())
    const stamps = new Map<string, readonly DatedRecord[]>()
    for (const each of records ?? []) stamps.set(each.network, await verifyStamps(url, each, { range, past }))
    const days = { networks, faults: list.count() + past.report(), node, stamps }
    const seconds = (systemClock.now().monoMs - startMs) / 1_000
    return { result: { ...result, falseRows }, advice: [...advice], days, chain, expected, range, seconds }
  } finally {
    bar.clear()
    await pool?.close()
    await source.close()
  }
}

/** Verifies the stamps of the signed days in a range. */
async function verifyStamps(
  url: string,
  records: SignedRecords,
  { range: { fromMs = -Infinity, toMs = Infinity }, past }: Pick<Verified, 'range'> & { readonly past: PastComparison },
): Promise<readonly DatedRecord[]> {
  const { network, rules } = records
  const days = records.days
    .filter((day) => startOfDay(day, rules) < toMs && startOfDay(day + 1, rules) > fromMs)
    .map((day) => ({ day, id: records.idOf(day) as DayRecordId }))
  const read = (prices: NetworkPrices) => dateDays(days, prices.of(network).stamps, { rules, trust: past.trust })
  const dated = days.length === 0 ? [] : await readPrices({ database: url, network }, read)
  await past.add(`${network} in the database`, dated, rules)
  return dated
}
