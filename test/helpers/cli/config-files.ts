import { type Config, requireConfig } from '../../../src/config/config.ts'
import { type FileReader, NO_SUCH_FILE } from '../../../src/config/parse.ts'
import { ConfigError } from '../../../src/config/problem.ts'
import type { Environment } from '../../../src/config/variables.ts'

/** Returns the configuration, or the problems that make it invalid. */
export function loadConfig(
  env: Environment,
  files?: FileReader,
): { readonly config: Config } | Pick<ConfigError, 'problems'> {
  try {
    return { config: requireConfig(env, files) }
  } catch (error) {
    if (error instanceof ConfigError) return { problems: error.problems }
    throw error
  }
}

/** Creates a reader for in-memory files, given by path. */
export function createFileReader(texts: Readonly<Record<string, string | undefined>> = {}): FileReader {
  return {
    read(path) {
      const text = Object.hasOwn(texts, path) ? texts[path] : undefined
      return text === undefined ? { reason: NO_SUCH_FILE } : { text }
    },
  }
}
