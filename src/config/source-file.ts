import { statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { SourceFile } from '../core/sources/file/file-listings.ts'
import { readTextFileLeniently } from '../lib/files.ts'
import { isErr } from '../lib/result.ts'
import { SecretValue } from '../lib/secrets/secret-value.ts'
import { PACKAGE_DIRECTORY } from '../version.ts'
import { ConfigError } from './problem.ts'
import type * as Parser from './source-file-parser.ts'
import type { Environment } from './variables.ts'

/** The build bundles `source-file-parser.ts` into this file. */
const PARSER_PATH = join(PACKAGE_DIRECTORY, 'dist/source-file-parser.js')
/** A file for 64 pairs has about 10 kB. The YAML parser needs several hundred times a file's size in memory. */
const MAX_FILE_BYTES = 250_000

/**
 * Reads the file in GP_SOURCEFILE, if there is one. The result contains API keys.
 *
 * @param requiredPairs - the pairs that the file must list
 * @throws {ConfigError} with the line of each mistake
 */
export function readSourceFile(
  path: string | undefined,
  env: Environment,
  requiredPairs: readonly string[] = [],
): SecretValue<SourceFile> | undefined {
  if (path === undefined) return undefined
  const variable = 'GP_SOURCEFILE'
  const { size } = statSync(path)
  if (size > MAX_FILE_BYTES) {
    const expected = `a file of at most ${MAX_FILE_BYTES / 1_000} kB, but it has ${Math.ceil(size / 1_000)} kB. Check the path, or remove unused pairs and symbols`
    throw new ConfigError([{ variable, value: path, expected }])
  }

  const { parseSourceFile } = createRequire(import.meta.url)(PARSER_PATH) as typeof Parser
  // Invalid UTF-8 is harmless in a comment, and the parser rejects it in a name or a header.
  const file = parseSourceFile(readTextFileLeniently(path), env)
  if (isErr(file)) {
    throw new ConfigError(
      file.error.map(({ line, expected, suggestion }) => ({
        variable,
        place: `line ${line} of ${path}`,
        expected,
        suggestion,
      })),
    )
  }

  const missingPairs = requiredPairs.filter((pair) => !file.pairs.has(pair))
  if (missingPairs.length > 0) {
    const expected = `the sources of ${missingPairs.join(', ')} under pairs. Add them, or change GP_PAIRS`
    throw new ConfigError([{ variable, value: path, expected }])
  }
  return new SecretValue(file)
}
