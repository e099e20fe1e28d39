import { execFile } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { promisify } from 'node:util'

/** Returns the command lines of all processes that contain `text`. It reads /proc on Linux, and runs `ps` elsewhere. */
export async function findProcesses(text: string): Promise<string[]> {
  const all = await listCommandLines().catch(async () => {
    const { stdout } = await promisify(execFile)('ps', ['-axo', 'args='])
    return stdout.split('\n')
  })
  return all.filter((line) => line.includes(text))
}

async function listCommandLines(): Promise<string[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  return Promise.all(
    pids.map(async (pid) => {
      const line = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')
      return line.replaceAll('\0', ' ')
    }),
  )
}
