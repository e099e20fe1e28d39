import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeXlsx } from 'hucre/xlsx'
import { DAY_MS } from '../src/lib/time.ts'
import { statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { type Version, runNode } from './node-process.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'
import { serveDays } from './year.ts'

const PAYMENTS = 10_000
const DAYS = 360
/** The least of them counts. */
const RUNS = 4

interface Use {
  readonly cpuMs: number
  readonly megabytes: number
}

/** Measures `gossip-price value` with the largest table that it reads. */
export async function measurePayments(workbench: Workbench): Promise<Measurement[]> {
  const directory = workbench.newDirectory()
  mkdirSync(directory)
  const rows = sampleRows()
  const files = {
    csv: rows
      .map((row) => row.map((cell) => (cell instanceof Date ? cell.toISOString().slice(0, 19) : cell)).join())
      .join('\n'),
    xlsx: await writeXlsx({ sheets: [{ name: 'Payments', rows }] }),
  }
  const days = await serveDays(DAYS + 2)
  const measurements: Measurement[] = []
  try {
    for (const [type, content] of Object.entries(files)) {
      const file = join(directory, `payments.${type}`)
      writeFileSync(file, content)
      const uses = workbench.versions.map((): Use[] => [])
      // In turn, so that other work on the machine concerns all of them.
      for (let run = 0; run < RUNS; run++) {
        for (const [index, version] of workbench.versions.entries())
          uses[index]?.push(await value(version, file, days.url))
      }
      const least = (of: keyof Use): number[] => uses.map((runs) => Math.min(...runs.map((use) => use[of])))
      const note = `${PAYMENTS.toLocaleString('en')} payments on ${DAYS} days`
      measurements.push(
        { name: `values of payments, ${type}`, unit: 'CPU s', values: least('cpuMs').map((ms) => ms / 1_000), note },
        { name: `most memory for it`, unit: 'MB', values: least('megabytes') },
      )
    }
  } finally {
    await days.close()
  }
  return measurements
}

/** As shops export them, until the day before yesterday. */
function sampleRows(): (string | number | Date)[][] {
  const startMs = (Math.floor(Date.now() / DAY_MS) - DAYS - 1) * DAY_MS
  const rows = Array.from({ length: PAYMENTS }, (_, index) => {
    const time = new Date(startMs + 1_000 * Math.floor((index * DAYS * 86_400) / PAYMENTS) + 1_000)
    return [
      time,
      `Customer ${index % 700}`,
      `Invoice ${index}`,
      (1 + ((index * 7_919) % 2_000_000)) / 1e6,
      'ETH',
      'Completed',
    ]
  })
  return [['Date', 'Client', 'Note', 'Amount', 'Coin', 'Status'], ...rows]
}

async function value(version: Version, file: string, url: string): Promise<Use> {
  const memory = `${file}.memory`
  const onExit = `import { writeFileSync } from 'node:fs'
process.on('exit', () => writeFileSync(${JSON.stringify(memory)}, String(process.resourceUsage().maxRSS)))`
  const signers = testSigners(4).map(({ address }) => address)
  const cpuMs = await runNode(version, [
    `--import=data:text/javascript,${encodeURIComponent(onExit)}`,
    // Commands run without the flags of nodes.
    version.command.at(-1) ?? '',
    ...`value --timezone Asia/Tokyo --url ${url} --network ${statement().network} --signers ${signers.join()}`.split(
      ' ',
    ),
    file,
  ])
  return { cpuMs, megabytes: Number(readFileSync(memory, 'utf8')) / 1_024 }
}
