import assert from 'node:assert/strict'
import { join, relative } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { DAY_INDEX_PATH, getDayFilePath } from '../../../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../../../src/protocol/days/day-record.ts'
import { listSignatures } from '../../../../../src/protocol/statement.ts'
import { getTimestampPaths } from '../../../../../src/protocol/timestamps/day-timestamps.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { writeFiles } from '../../../../helpers/db/verify/archive-files.ts'
import { type SampleDays, createArchiveFiles, createSampleDays } from '../../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

type Files = ReadonlyMap<string, string>

const FIRST = 20_000
const SIGNERS = [alice, bob, carol].map(({ address }) => address).join()
const DAY_PATHS = [FIRST, FIRST + 1].map((day) => getDayFilePath('ETH-USD', day as DayNumber, 'test-network'))

/** The first two days are old enough that the index lists only the ids of their records. */
function createDays(proposer = alice): SampleDays {
  return createSampleDays({
    first: FIRST,
    count: 10,
    proposers: [proposer],
    hasPair: (_pair, round) => round % 72 === 0,
  })
}

const DAYS = createDays()
const INTACT = createArchiveFiles(DAYS)
const OTHER_HISTORY = createArchiveFiles(createDays(bob))

/** Returns saved timestamp files for the first day. Its signed record counts as evidence even without a valid token. */
function createSavedRecord(): Files {
  const { record, signatures } = DAYS.days[0] ?? assert.fail()
  const [textPath, tokenPath] = getTimestampPaths(record.day, record.network)
  return new Map([
    [textPath, JSON.stringify({ record, signatures: listSignatures(signatures) })],
    [tokenPath, ''],
  ])
}

function swapFirstIds(files: Files): Files {
  const index = JSON.parse(files.get(DAY_INDEX_PATH) ?? '')
  const days = { ...index.days, [FIRST]: index.days[FIRST + 1], [FIRST + 1]: index.days[FIRST] }
  return new Map([...files, [DAY_INDEX_PATH, JSON.stringify({ ...index, days })]])
}

/** Verifies an archive against the saved record. Returns the paths of its invalid files, and the number of conflicts. */
async function verify(t: TestContext, files: Files) {
  const directory = await temporaryDirectory(t)
  const archive = join(directory, 'archive')
  await writeFiles(archive, files)
  await writeFiles(join(directory, 'saved'), createSavedRecord())
  const flags = ['--stamps', 'saved', '--signers', SIGNERS, '--json']
  const { stdout } = await runCli(['verify', archive, ...flags], { directory })

  const lines = stdout.trim().split('\n')
  const failures = lines.map((line) => JSON.parse(line)).filter(({ valid }) => !valid)
  return {
    invalidPaths: failures.flatMap(({ file }) => (file === undefined ? [] : relative(archive, file))),
    conflictCount: failures.filter(({ kind }) => kind === 'another-past').length,
  }
}

describe('gossip-price verify with an archive', () => {
  it('blames only the index if two of its ids were swapped', async (t) => {
    assert.deepEqual(await verify(t, swapFirstIds(INTACT)), { invalidPaths: [DAY_INDEX_PATH], conflictCount: 0 })
  })

  it("doesn't accuse the signers if the files that would expose the swap are missing", async (t) => {
    const files = new Map([...swapFirstIds(INTACT)].filter(([path]) => !DAY_PATHS.includes(path)))
    assert.deepEqual(await verify(t, files), { invalidPaths: DAY_PATHS, conflictCount: 0 })
  })

  it('blames a day file from another history', async (t) => {
    const [path = ''] = DAY_PATHS
    const files = new Map([...INTACT, [path, OTHER_HISTORY.get(path) ?? '']])
    assert.deepEqual(await verify(t, files), { invalidPaths: [path], conflictCount: 0 })
  })

  it('reports another history that the signers have signed', async (t) => {
    assert.deepEqual(await verify(t, OTHER_HISTORY), { invalidPaths: [], conflictCount: 1 })
  })
})
