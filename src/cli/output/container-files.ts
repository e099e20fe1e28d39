import { existsSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { escapeUnprintable } from '../../lib/text.ts'
import { PACKAGE_DIRECTORY } from '../../version.ts'
import { printNote } from './terminal.ts'

/** Warns about output that is meant to last, but is on no volume. It isn't an error, because `docker cp` may follow. */
export function warnIfLostWithContainer(path: string): void {
  if (!isInContainerLayer(path, PACKAGE_DIRECTORY)) return
  printNote(
    `gossip-price: warning: ${escapeUnprintable(resolve(path))} is not on a volume, so it is lost when this container ` +
      'is replaced. Copy it to the host: see "Files in and out" in docs/containers.md',
  )
}

/** Only our image has its entrypoint in the package's directory. A volume is on another device than that directory. */
export function isInContainerLayer(path: string, packageDirectory: string): boolean {
  if (!existsSync(join(packageDirectory, 'entrypoint.sh'))) return false
  // In an overlay file system, a file can report the device of the layer beneath it, but a directory can't.
  const directory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? path : dirname(path)
  return statSync(directory).dev === statSync(packageDirectory).dev
}
