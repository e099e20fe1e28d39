/**
 * Saves sample proof files (HTML receipts and price lists) in the current file format as test vectors. Existing vectors are never
 * overwritten: they are there to detect accidental changes to a format that has been released.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { CURRENT_FORMAT } from '../src/addons/receipts/formats.ts'
import { PACKAGE_DIRECTORY } from '../src/version.ts'
import { SAMPLE_FILE_NAMES, getSampleFile } from '../test/helpers/addons/receipts/price-files.ts'

const directory = join(PACKAGE_DIRECTORY, `test/vectors/format-${CURRENT_FORMAT}`)
mkdirSync(directory, { recursive: true })
for (const name of SAMPLE_FILE_NAMES) {
  const path = join(directory, `${name}.html.gz`)
  if (existsSync(path)) continue
  writeFileSync(path, gzipSync(getSampleFile(name)))
  console.log(path)
}
