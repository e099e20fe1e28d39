import process from 'node:process'

/** Returns the CPU time that this process has used so far, which doesn't depend on the machine's load. */
export function getCpuTimeMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
