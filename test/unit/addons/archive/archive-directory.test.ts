import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ArchiveDirectory } from '../../../../src/addons/archive/archive-directory.ts'
import { DAYS_DIRECTORY, getDayFilePath } from '../../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { writeFiles } from '../../../helpers/db/verify/archive-files.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it('an archive may contain the files that macOS and Windows add, but no others', async (t) => {
  const directory = await temporaryDirectory(t)
  const dayPath = getDayFilePath('ETH-USD', 20_000 as DayNumber, 'test-network')
  const strayPath = `${DAYS_DIRECTORY}/ETH-USD/prices.ini`
  const ignoredPaths = [
    `${DAYS_DIRECTORY}/.DS_Store`,
    `${DAYS_DIRECTORY}/desktop.ini`,
    `${DAYS_DIRECTORY}/ETH-USD/Desktop.ini`,
    `${DAYS_DIRECTORY}/ETH-USD/Thumbs.db`,
    `${dayPath}:Zone.Identifier`,
    `${dayPath}\uF03AZone.Identifier`,
  ]
  await writeFiles(directory, new Map([dayPath, strayPath, ...ignoredPaths].map((path) => [path, ''])))

  const { dayFiles, unexpectedPaths } = await new ArchiveDirectory(directory).listDayFiles('test-network')
  assert.deepEqual([dayFiles.map(({ path }) => path), unexpectedPaths], [[dayPath], [strayPath]])
})
