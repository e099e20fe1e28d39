import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { ArchiveDirectory } from '../../../../src/addons/archive/archive-directory.ts'
import { publishArchive } from '../../../../src/addons/archive/publish-archive.ts'
import { parseTrustFlags } from '../../../../src/cli/options/trust-flags.ts'
import { DAY_INDEX_PATH, formatDayName, getDayFilePath } from '../../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { TIMESTAMP_LIST_PATH, getTimestampPaths } from '../../../../src/protocol/timestamps/day-timestamps.ts'
import { readFiles } from '../../../helpers/cli/node-files.ts'
import { writeFiles } from '../../../helpers/db/verify/archive-files.ts'
import { createArchiveFiles, createSampleDays } from '../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

type Files = ReadonlyMap<string, string>

const NETWORK = 'test-network'
const FIRST = 20_000
const LOST = (FIRST + 1) as DayNumber
const LOST_NAME = formatDayName(LOST, NETWORK)

const hasPair = (_pair: string, round: number): boolean => round % 144 === 0

/** Days with one price each. */
function createFiles(count: number, options: Partial<Parameters<typeof createSampleDays>[0]> = {}): Files {
  return createArchiveFiles(createSampleDays({ first: FIRST, count, hasPair, ...options }))
}

function editIndex(files: Files, edit: (text: string) => string): Files {
  return new Map([...files, [DAY_INDEX_PATH, edit(files.get(DAY_INDEX_PATH) ?? '')]])
}

const without = (files: Files, removed: string): Files => new Map([...files].filter(([path]) => path !== removed))
const truncate = (text: string): string => text.slice(0, -1)
const unlistLostDay = (text: string): string => text.replace(new RegExp(`,"${LOST}":"0x\\w+"`), '')

async function createArchive(t: TestContext, files: Files) {
  const directory = await temporaryDirectory(t)
  await writeFiles(directory, files)
  const trust = parseTrustFlags({ signers: [alice, bob, carol].map(({ address }) => address).join() })
  return {
    read: async (): Promise<Files> => new Map(Object.entries(await readFiles(directory))),
    publish: (source: Files, beforeDownload?: (path: string) => Promise<unknown>) =>
      publishArchive({
        archive: new ArchiveDirectory(directory),
        sourceUrl: 'source',
        async download(path) {
          await beforeDownload?.(path)
          const text = source.get(path)
          return text === undefined ? undefined : Buffer.from(text)
        },
        resolveTrust: () => trust,
        onProgress: () => {},
      }),
  }
}

describe('a signed record that only the archive has', () => {
  const published = createFiles(2)
  const whileRecent = createFiles(3, { unsigned: [LOST] })
  const onceVoid = createFiles(10, { unsigned: [LOST] })
  const signedAgain = createFiles(2, { proposers: [bob] })

  const refusals: Record<string, readonly [archive: Files, source: Files]> = {
    'its day has become void': [published, onceVoid],
    'its day has become void, and the list of days omits it': [editIndex(published, unlistLostDay), onceVoid],
    'its day was signed again': [published, signedAgain],
    'its day was signed again, and the index is corrupt': [editIndex(published, truncate), signedAgain],
    'its day was signed again, and the index is missing': [without(published, DAY_INDEX_PATH), signedAgain],
    'only its day file shows that a corrupt index has it': [
      editIndex(published, (text) => text.replaceAll('"day"', '"dax"')),
      whileRecent,
    ],
    'only a corrupt index has it': [
      without(editIndex(published, truncate), getDayFilePath('ETH-USD', LOST, NETWORK)),
      whileRecent,
    ],
  }
  for (const [situation, [files, source]] of Object.entries(refusals)) {
    it(`stops the update if ${situation}`, async (t) => {
      const archive = await createArchive(t, files)
      await assert.rejects(archive.publish(source), new RegExp(`docs/archives\\.md.* ${LOST_NAME}$`))
      assert.deepEqual(await archive.read(), files)
    })
  }

  it('stays in the index while it is recent, even if the list of days omits it', async (t) => {
    const archive = await createArchive(t, editIndex(published, unlistLostDay))
    await archive.publish(whileRecent)
    assert.deepEqual(await archive.read(), createFiles(3))
  })

  it('stays in the index if another run adds it during the downloads', async (t) => {
    const archive = await createArchive(t, createFiles(1))
    await archive.publish(whileRecent, async (path) => path.includes('ETH-USD') && archive.publish(published))
    assert.deepEqual(await archive.read(), createFiles(3))
  })

  it('stays in a timestamp whose token is lost', async (t) => {
    const [textPath] = getTimestampPaths(LOST, NETWORK)
    const text = JSON.stringify(JSON.parse(signedAgain.get(DAY_INDEX_PATH) ?? '').signed[0])
    const archive = await createArchive(t, new Map([...published, [textPath, text]]))
    const requested: string[] = []
    const source = new Map([...published, [TIMESTAMP_LIST_PATH, JSON.stringify([LOST_NAME])]])
    const { repairs } = await archive.publish(source, async (path) => requested.push(path))
    assert.ok(!requested.includes(textPath), 'no replacement is downloaded')
    assert.ok(repairs.join().includes(textPath))
  })

  for (const [state, files] of [
    ['missing', without(published, DAY_INDEX_PATH)],
    ['empty', editIndex(published, () => '')],
  ] as const) {
    it(`stays in its day file if the index is ${state}, and the node is behind`, async (t) => {
      const archive = await createArchive(t, files)
      await archive.publish(createFiles(1))
      const path = getDayFilePath('ETH-USD', LOST, NETWORK)
      assert.deepEqual(await archive.read(), new Map([...createFiles(1), [path, published.get(path)]]))
    })
  }

  it('is not suspected if the node has all days of a corrupt index', async (t) => {
    const archive = await createArchive(t, editIndex(published, truncate))
    await archive.publish(published)
    assert.deepEqual(await archive.read(), published)
  })
})
