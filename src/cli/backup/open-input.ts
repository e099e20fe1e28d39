import { type Stats, fstatSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { CommandError } from '../errors.ts'

interface Input {
  readonly stream: Readable
  readonly stats: Stats
}

/** Opens a backup or a dump. The name `-` stands for standard input. */
export async function openInput(file: string): Promise<Input> {
  if (file !== '-') {
    const handle = await open(file)
    return { stats: await handle.stat(), stream: handle.createReadStream() }
  }
  const stats = fstatSync(process.stdin.fd)
  // Without -i, Docker connects standard input to /dev/null.
  if (stats.isCharacterDevice()) {
    throw new CommandError('redirect the backup to standard input with < FILE. With Docker, pass -i and leave out -t')
  }
  return { stats, stream: process.stdin }
}
