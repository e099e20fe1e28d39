// Which files of a data directory belong in a backup. Paths are relative to that directory, and don't start with "./".

import { type DataFile, DATA_FILES, POSTGRES_FILES, REPLACED_FOLDER_PREFIX } from '../../lib/data-files.ts'

/** A directory of the file system that only root can read. */
const LOST_AND_FOUND = 'lost+found'
/** The tar of macOS stores extended attributes in such entries. */
const MACOS_ATTRIBUTES = /(?:^|\/)\._[^/]*$/

const LEFT_OUT_PATHS: readonly string[] = [
  ...listNames(DATA_FILES, 'left-out'),
  ...listNames(POSTGRES_FILES, 'left-out').map((name) => `${DATA_FILES.postgres.name}/${name}`),
  LOST_AND_FOUND,
]
const NEVER_RESTORED_PREFIXES = listNames(DATA_FILES, 'never-restored')

/**
 * Whether a path is neither saved nor restored. Everything else is, because operators keep files such as GP_SOURCEFILE with
 * the node's.
 */
export function isLeftOut(path: string): boolean {
  if (LEFT_OUT_PATHS.some((leftOut) => `${path}/`.startsWith(`${leftOut}/`))) return true

  const names = path.split('/')
  if (names.some((name) => NEVER_RESTORED_PREFIXES.some((prefix) => name.startsWith(prefix)))) return true

  const [topName = ''] = names
  const isInReplacedFolder = topName.startsWith(REPLACED_FOLDER_PREFIX) && topName !== REPLACED_FOLDER_PREFIX
  return isInReplacedFolder || MACOS_ATTRIBUTES.test(path)
}

function listNames(
  files: Readonly<Record<string, Pick<DataFile, 'name' | 'backup'>>>,
  backup: DataFile['backup'],
): readonly string[] {
  return Object.values(files)
    .filter((file) => file.backup === backup)
    .map(({ name }) => name)
}
