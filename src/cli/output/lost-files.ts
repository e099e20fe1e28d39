import { existsSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { isInsideDirectory } from '../../lib/files.ts'
import { describeFailedCheck } from '../../lib/warning-check.ts'
import { IS_INSTALLED, PACKAGE_DIRECTORY } from '../../version.ts'
import { printWarning } from './terminal.ts'

/**
 * Warns about output that is meant to last, but is in a place that the next upgrade replaces. It isn't an error, because
 * the user's next step may be to copy the output elsewhere.
 */
export function warnIfLostOnUpgrade(path: string): void {
  try {
    checkLocation(path)
  } catch (error) {
    printWarning(describeFailedCheck(`whether an upgrade would delete ${path}`, error))
  }
}

function checkLocation(path: string): void {
  if (isInContainerLayer(path, PACKAGE_DIRECTORY)) {
    printWarning(
      `${resolve(path)} is not on a volume, so it is lost when this container is replaced. Copy it to the host: see ` +
        '"Files in and out" in docs/containers.md',
    )
  } else if (IS_INSTALLED && existsSync(path) && isInsideDirectory(resolveLinks(path), PACKAGE_DIRECTORY)) {
    printWarning(
      `${resolve(path)} is inside the installed package, so the next upgrade deletes it. Move it to a directory of ` +
        'your own, and work there: see "Install the command" in docs/install.md',
    )
  }
}

/** Returns an absolute path, without symbolic links if possible. */
export function resolveLinks(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    // A usable path may have no real one: /dev/stdin can lead to a deleted file, and after `sudo -u`, the parents of the working
    // directory may be closed to this user.
    return resolve(path)
  }
}

/** Only our image has its entrypoint in the package's directory. A volume is on another device than that directory. */
export function isInContainerLayer(path: string, packageDirectory: string): boolean {
  if (!existsSync(join(packageDirectory, 'entrypoint.sh'))) return false
  // In an overlay file system, a file can report the device of the layer beneath it, but a directory can't.
  const directory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? path : dirname(path)
  return statSync(directory).dev === statSync(packageDirectory).dev
}
