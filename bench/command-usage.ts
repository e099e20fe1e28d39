import { mkdtempDisposableSync, readFileSync } from 'node:fs'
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
  using directory = mkdtempDisposableSync(join(tmpdir(), 'gossip-price-usage-'))
  const memoryFile = join(directory.path, 'memory')
  const recordPeakMemory = `import { writeFileSync } from 'node:fs'
process.on('exit', () => writeFileSync(${JSON.stringify(memoryFile)}, String(process.resourceUsage().maxRSS)))`

  const script = version.command.at(-1) ?? ''
  const preload = `--import=data:text/javascript,${encodeURIComponent(recordPeakMemory)}`
  const cpuMs = await runNodeJs([preload, script, ...args])
  return { cpuMs, peakMemoryMb: Number(readFileSync(memoryFile, 'utf8')) / 1_024 }
}
