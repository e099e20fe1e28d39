import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Version, runNodeJs } from './node-process.ts'

export interface Usage {
  readonly cpuMs: number
  readonly peakMemoryMb: number
}

/** Runs a gossip-price command as users do, which is without the V8 flags for nodes. */
export async function measureCommand(version: Version, args: readonly string[]): Promise<Usage> {
  // /proc has no figures for a process that has exited, so the command records its own peak memory.
  const directory = mkdtempSync(join(tmpdir(), 'gossip-price-usage-'))
  const memoryFile = join(directory, 'memory')
  const recordPeakMemory = `import { writeFileSync } from 'node:fs'
process.on('exit', () => writeFileSync(${JSON.stringify(memoryFile)}, String(process.resourceUsage().maxRSS)))`

  try {
    const script = version.command.at(-1) ?? ''
    const preload = `--import=data:text/javascript,${encodeURIComponent(recordPeakMemory)}`
    const cpuMs = await runNodeJs([preload, script, ...args])
    return { cpuMs, peakMemoryMb: Number(readFileSync(memoryFile, 'utf8')) / 1_024 }
  } finally {
    rmSync(directory, { recursive: true })
  }
}
