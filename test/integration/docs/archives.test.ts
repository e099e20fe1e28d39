import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { DAY_MS } from '../../../src/lib/time.ts'
import { formatDayName, getDayFilePath } from '../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { listSignatures } from '../../../src/protocol/statement.ts'
import { TIMESTAMP_LIST_PATH, getTimestampPaths } from '../../../src/protocol/timestamps/day-timestamps.ts'
import { readFiles } from '../../helpers/cli/node-files.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { writeFiles } from '../../helpers/db/verify/archive-files.ts'
import { createArchiveFiles, createSampleDays, serveFiles } from '../../helpers/db/verify/sample-archive.ts'
import { Document } from '../../helpers/documents.ts'
import { alice, bob, carol } from '../../helpers/protocol/statements.ts'
import { WITHOUT_OPENSSL, createAuthority } from '../../helpers/protocol/timestamp-authority.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const NETWORK = 'test-network'
const TODAY = Math.floor(Date.now() / DAY_MS)
const FIRST = (TODAY - 20) as DayNumber
/** The backup was missing both days. Only the first is void so far. */
const LOST = [TODAY - 9, TODAY - 8] as DayNumber[]
const SIGNERS = ['--signers', [alice, bob, carol].map(({ address }) => address).join()]
const RECIPE = new Document('docs/archives.md').getIndentedBlock('## If the node has lost a published day')

describe("the manual's commands for a lost day", { skip: WITHOUT_OPENSSL }, () => {
  it('keep the old archive, and let publish and verify succeed although the node has deleted old days', async (t) => {
    const directory = await temporaryDirectory(t)
    const before = createSampleDays({ first: FIRST, count: 13 })
    const { record, signatures } = before.days.at(-1) ?? assert.fail()
    const authority = await createAuthority(t, { curve: 'P-256' })
    const { text, token } = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
    const [textPath, tokenPath] = getTimestampPaths(record.day, NETWORK)
    const published = new Map<string, string | Buffer>(createArchiveFiles(before))
      .set(textPath, text)
      .set(tokenPath, Buffer.from(token, 'base64'))
      .set(TIMESTAMP_LIST_PATH, JSON.stringify([formatDayName(record.day, NETWORK)]))
    await writeFiles(join(directory, 'archive'), published)
    const oldFiles = await readFiles(join(directory, 'archive'))

    const served = createArchiveFiles(createSampleDays({ first: FIRST, count: 20, unsigned: LOST }))
    served.delete(getDayFilePath('ETH-USD', FIRST, NETWORK))
    const { url } = await serveFiles(t, served)
    const publish = (archive: string) => runCli(['publish', archive, '--url', url, ...SIGNERS], { directory })
    assert.equal((await publish('empty')).exitCode, 1)

    const refusal = await publish('archive')
    assert.equal(refusal.exitCode, 1)
    assert.deepEqual(await readFiles(join(directory, 'archive')), oldFiles)

    const [days] = /(?<=: )[\d -]+$/m.exec(refusal.stderr) ?? assert.fail(refusal.stderr)
    const runRecipe = () => promisify(execFile)('sh', ['-c', RECIPE.replace('DAYS', days)], { cwd: directory })
    await runRecipe()
    const continued = await publish('archive')
    assert.deepEqual([continued.exitCode, continued.stderr], [0, ''])

    await assert.rejects(runRecipe(), 'a second run must not overwrite the copy')
    assert.deepEqual(await readFiles(join(directory, 'archive-old')), oldFiles)
    for (const archive of ['archive', 'archive-old']) {
      const { exitCode, stdout } = await runCli(['verify', archive, ...SIGNERS], { directory })
      assert.equal(exitCode, 0, stdout)
    }
  })
})
