import assert from 'node:assert/strict'
import { parseSourceFile } from '../../../../../src/config/source-file-parser.ts'
import type { SourceFile } from '../../../../../src/core/sources/file/file-listings.ts'
import { isErr } from '../../../../../src/lib/result.ts'

/** Parses the contents of a valid GP_SOURCEFILE. */
export function createSourceFile(contents: { readonly sources: object; readonly pairs: object }): SourceFile {
  const file = parseSourceFile(JSON.stringify(contents), {})
  assert.ok(!isErr(file), JSON.stringify(file))
  return file
}
