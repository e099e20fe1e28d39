import { createReadStream, createWriteStream } from 'node:fs'
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { startEmbeddedPostgres } from '../src/db/embedded/embedded-postgres.ts'
import { systemClock } from '../src/lib/clock.ts'
import { type Usage, measureCommand } from './command-usage.ts'
import type { Measurement } from './report.ts'
import { type Workbench, logger, query } from './workbench.ts'

const TARGET_MB = 250
/** The commands copy files, so it doesn't matter what the rows are. Seven of these fill a page of 8 kB. */
const CREATE_500_MB = `CREATE TABLE orders AS
  SELECT id, repeat(md5(id::text), 34) AS note FROM generate_series(1, 430000) AS id`

/** Measures the peak memory of `backup` and `restore`. It ignores `--compare`. */
export async function measureBackup(workbench: Workbench): Promise<Measurement[]> {
  const [version] = workbench.versions
  if (version === undefined) return []
  const root = workbench.createDirectoryPath()
  const dataDir = join(root, 'node')
  const file = join(root, 'node.tar')
  const backUp = (): Promise<Usage> => measureCommand(version, ['backup', file, '--data-dir', dataDir])
  const restore = async (from: string): Promise<Usage> => {
    await rm(dataDir, { recursive: true })
    return measureCommand(version, ['restore', from, '--data-dir', dataDir])
  }

  const directory = join(dataDir, 'postgres')
  const postgres = await startEmbeddedPostgres({ clock: systemClock, logger }, { directory, database: 'prices' })
  let running: Usage
  try {
    await query(postgres.url, CREATE_500_MB)
    running = await backUp()
  } finally {
    await postgres.stop()
  }
  const { size } = await stat(file)
  await pipeline(createReadStream(file), createGzip({ level: 1 }), createWriteStream(`${file}.gz`))

  const usages = {
    'backup of a running node': running,
    'backup of a stopped node': await backUp(),
    restore: await restore(file),
    'restore from gzip': await restore(`${file}.gz`),
    'restore --replace all': await measureCommand(version, [
      'restore',
      file,
      '--replace',
      'all',
      '--data-dir',
      dataDir,
    ]),
  }
  await rm(root, { recursive: true })
  return [
    { name: 'size of the backup', unit: 'MB', values: [size / 1e6] },
    ...Object.entries(usages).map(([name, { peakMemoryMb, cpuMs }]): Measurement => {
      const note = `${(cpuMs / 1_000).toFixed(1)} CPU s`
      return { name: `peak memory, ${name}`, unit: 'MB', values: [peakMemoryMb], target: TARGET_MB, note }
    }),
  ]
}
