import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeXlsx } from 'hucre/xlsx'
import { DAY_MS } from '../src/lib/time.ts'
import { statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { serveSignedDays } from './days-server.ts'
import { type Usage, measureCommand } from './command-usage.ts'
import type { Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

const PAYMENTS = 10_000
const DAYS = 360
/** Equal amounts in several files are the worst case for the search for duplicates. */
const FILES_WITH_EQUAL_AMOUNTS = 10
/** Each version runs the command this many times, and its lowest usage is reported. */
const RUNS = 4

type Cell = string | number | Date

/** Measures `gossip-price value` on about the largest table that it accepts, as a CSV file and as a workbook. */
export async function measurePayments(workbench: Workbench): Promise<Measurement[]> {
  const directory = workbench.createDirectoryPath()
  mkdirSync(directory)
  const rows = createSampleRows()
  // Sheets and files have numbers for names. A word would have to be accepted with an option that 3.0.0 refuses.
  const contentByExtension = {
    csv: rows.map((row) => row.map(formatCsvCell).join()).join('\n'),
    xlsx: await writeXlsx({ sheets: [{ name: '1', rows }] }),
  }

  const server = await serveSignedDays(DAYS + 2)
  const measurements: Measurement[] = []
  try {
    for (const [extension, content] of Object.entries(contentByExtension)) {
      const file = join(directory, `payments.${extension}`)
      writeFileSync(file, content)
      const usages = await measureBestRuns(workbench.versions, [file], server.url)
      measurements.push(
        {
          name: `CPU time, ${extension}`,
          unit: 'CPU s',
          values: usages.map(({ cpuMs }) => cpuMs / 1_000),
          note: `${PAYMENTS.toLocaleString('en')} payments on ${DAYS} days`,
        },
        { name: `peak memory, ${extension}`, unit: 'MB', values: usages.map(({ peakMemoryMb }) => peakMemoryMb) },
      )
    }

    const usages = await measureBestRuns(workbench.versions, writeFilesWithEqualAmounts(directory), server.url)
    measurements.push({
      name: 'CPU time, equal amounts',
      unit: 'CPU s',
      values: usages.map(({ cpuMs }) => cpuMs / 1_000),
      note: `${FILES_WITH_EQUAL_AMOUNTS} files with ${PAYMENTS.toLocaleString('en')} payments each`,
    })
  } finally {
    await server.close()
  }
  return measurements
}

/** Returns each version's lowest usage. The versions alternate, so that other load on the machine affects them equally. */
async function measureBestRuns(
  versions: readonly Version[],
  files: readonly string[],
  nodeUrl: string,
): Promise<readonly Usage[]> {
  const results = versions.map((version) => ({ version, cpuMs: Infinity, peakMemoryMb: Infinity }))
  for (let run = 0; run < RUNS; run++) {
    for (const best of results) {
      const usage = await runValueCommand(best.version, files, nodeUrl)
      best.cpuMs = Math.min(best.cpuMs, usage.cpuMs)
      best.peakMemoryMb = Math.min(best.peakMemoryMb, usage.peakMemoryMb)
    }
  }
  return results
}

/** Creates a table like a shop's export, with payments spread evenly over the days up to the day before yesterday. */
function createSampleRows(): Cell[][] {
  const startMs = (Math.floor(Date.now() / DAY_MS) - DAYS - 1) * DAY_MS
  const rows = Array.from({ length: PAYMENTS }, (_, index) => {
    const elapsedSeconds = Math.floor((index * DAYS * 86_400) / PAYMENTS) + 1
    const time = new Date(startMs + 1_000 * elapsedSeconds)
    // Multiplying by a prime scatters the amounts between 0 and 2 ETH.
    const amount = (1 + ((index * 7_919) % 2_000_000)) / 1e6
    return [time, `Customer ${index % 700}`, `Invoice ${index}`, amount, 'ETH', 'Completed']
  })
  return [['Date', 'Client', 'Note', 'Amount', 'Coin', 'Status'], ...rows]
}

/** Writes the exports of several shops that sell at the same fixed price on the same day, and returns their paths. */
function writeFilesWithEqualAmounts(directory: string): readonly string[] {
  const startMs = (Math.floor(Date.now() / DAY_MS) - 3) * DAY_MS
  return Array.from({ length: FILES_WITH_EQUAL_AMOUNTS }, (_, shop) => {
    const lines = ['Date,Order,ETH']
    for (let index = 0; index < PAYMENTS; index++) {
      const time = new Date(startMs + 1_000 * (8 * index + shop + 1))
      lines.push(`${formatCsvCell(time)},${(shop + 1) * PAYMENTS + index},0.05`)
    }
    const file = join(directory, `${shop}.csv`)
    writeFileSync(file, lines.join('\n'))
    return file
  })
}

function formatCsvCell(cell: Cell): string {
  if (cell instanceof Date) return cell.toISOString().slice(0, 'YYYY-MM-DDTHH:MM:SS'.length)
  return String(cell)
}

function runValueCommand(version: Version, files: readonly string[], nodeUrl: string): Promise<Usage> {
  const signers = testSigners(4).map(({ address }) => address)
  return measureCommand(version, [
    'value',
    '--timezone=Asia/Tokyo',
    `--url=${nodeUrl}`,
    `--network=${statement().network}`,
    `--signers=${signers.join()}`,
    ...(files.length > 1 ? ['--sent=none'] : ['--ignore=Client,Note']),
    ...files,
  ])
}
