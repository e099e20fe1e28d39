import { mkdir, readFile, readdir, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { createBackup } from '../../../src/cli/backup/create-backup.ts'
import { RecordingLogger } from '../recorders.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export type Files = Readonly<Record<string, string>>

/** Stand-ins for the files of a stopped node. */
export const NODE_FILES: Files = {
  'signing-key.json': '{}',
  'signing-key.password': 'secret',
  'signers.txt': '0x01',
  'postgres/password': 'secret',
  'postgres/data/base/1': 'x'.repeat(70_000),
  'postgres/data/empty': '',
  'postgres/data/global/pg_control': 'control',
  'postgres/data/pg_xact/0000': 'commits',
}

/** Creates a temporary directory with these files. */
export async function createFiles(t: TestContext, files: Files): Promise<string> {
  const directory = await temporaryDirectory(t)
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), content)
  }
  return directory
}

/** Reads all files below a directory, except lock files. */
export async function readFiles(directory: string): Promise<Files> {
  const files: Record<string, string> = {}
  for (const path of await readdir(directory, { recursive: true })) {
    const file = join(directory, path)
    if (!/\.lock(?:-journal)?$/.test(path) && (await stat(file)).isFile()) files[path] = await readFile(file, 'utf8')
  }
  return files
}

export async function backUp(dataDir: string, destination = '/') {
  const warnings: string[] = []
  const warn = (message: string) => void warnings.push(message)
  const source = { dataDir, logger: new RecordingLogger(), warn, destination: await stat(destination) }
  return { tar: await buffer(createBackup(source)), warnings }
}
