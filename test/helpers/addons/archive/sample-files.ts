import type { TestContext } from 'node:test'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { DAY_INDEX_PATH } from '../../../../src/protocol/days/day-files.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { writeFiles } from '../../db/verify/archive-files.ts'
import { type CliResult, runCli } from '../../cli/run-cli.ts'
import { createArchiveFiles, createSampleDays } from '../../db/verify/sample-archive.ts'
import { INTERVAL_MS } from '../../protocol/statements.ts'
import { temporaryDirectory } from '../../temporary-directory.ts'
import { TEST_CHAIN } from '../../agreements/members/version-chains.ts'

export const TODAY = Math.floor(Date.now() / DAY_MS)
export const PIN = ['--pin', TEST_CHAIN[0]?.id ?? '']
const VERSIONS_TEXT = JSON.stringify(TEST_CHAIN.map(toSignedVersionJson))
export const FIRST = TODAY - 12

export const createSampleArchive = (
  count: number,
  options: Partial<Parameters<typeof createSampleDays>[0]> = {},
): ReadonlyMap<string, string> =>
  createArchiveFiles(createSampleDays({ first: FIRST, count, unsigned: [FIRST + 3], ...options }), VERSIONS_TEXT)
export const files = createSampleArchive(12)

type Files = ReadonlyMap<string, string | Buffer>

/** The paths of the files that are invalid. */
export function findInvalidPaths({ stdout }: CliResult, directory: string): readonly string[] {
  return Array.from(stdout.matchAll(/^(.*): INVALID: /gm), ([, file = '']) => file.slice(directory.length + 1))
}

export const PAIRS = ['ETH-EUR', 'ETH-USD']
/** One pair is added at noon of the second day, removed two days later, and added again after five days. */
export const changing = createSampleArchive(12, {
  unsigned: [],
  pairs: PAIRS,
  hasPair: (pair, round) => {
    const days = (round * INTERVAL_MS) / DAY_MS - FIRST
    return pair === 'ETH-USD' || (days >= 1.5 && days < 3.5) || days >= 8.5
  },
})

export function without(archive: Files, ...left: readonly string[]): Files {
  return new Map([...archive].filter(([path]) => !left.some((prefix) => path.startsWith(prefix))))
}

export function withIndex(archive: Files, edit: (text: string) => string): Files {
  return new Map([...archive, [DAY_INDEX_PATH, edit(String(archive.get(DAY_INDEX_PATH)))]])
}

/** The exit code, and the paths of invalid files. */
export async function verify(t: TestContext, archive: Files): Promise<readonly [number | null, readonly string[]]> {
  const directory = await temporaryDirectory(t)
  await writeFiles(directory, archive)
  const result = await runCli(['verify', directory, ...PIN], { directory })
  return [result.exitCode, findInvalidPaths(result, directory)]
}
