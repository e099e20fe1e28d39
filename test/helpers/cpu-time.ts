import process from 'node:process'

/** CPU time of this process so far, milliseconds; it does not depend on the load of the machine. */
export function getCpuTimeMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
