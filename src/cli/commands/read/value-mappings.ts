import { readFile, writeFile } from 'node:fs/promises'
import { getErrorCode } from '../../../lib/errors.ts'
import { type MappingFile, parseMappingFile } from '../../../payments/mapping/mapping-file.ts'
import { TableError } from '../../../payments/files/table.ts'
import { CommandError } from '../../errors.ts'

/** @throws {CommandError} if the file can't be read, or {@link TableError} if it is not a mapping file */
export async function readMappingFile(path: string): Promise<MappingFile> {
  const text = await readFile(path, 'utf8').catch((cause: unknown) => {
    throw new CommandError(`cannot read the mapping file ${path} (${getErrorCode(cause)})`, { cause })
  })
  return parseMappingFile(path, text)
}

/**
 * Writes a mapping file. It replaces an earlier mapping file, but no other kind of file.
 *
 * @throws {CommandError}
 */
export async function writeMappingFile(path: string, content: string): Promise<void> {
  await readMappingFile(path).catch((cause: unknown) => {
    if (!(cause instanceof TableError)) return
    throw new CommandError(`${path} exists and is not a mapping file. Pass another name to --save-mapping`, { cause })
  })
  await writeFile(path, content).catch((cause: unknown) => {
    throw new CommandError(`cannot write the mapping file ${path} (${getErrorCode(cause)})`, { cause })
  })
}
