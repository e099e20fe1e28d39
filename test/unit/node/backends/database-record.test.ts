import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { markAsEmbedded } from '../../../../src/db/embedded/embedded-url.ts'
import { openDatabaseRecord } from '../../../../src/node/backends/database-record.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const EXTERNAL_URL = 'postgres://writer:secret@db.example.com/prices'
const EXTERNAL_NAME = 'writer@db.example.com:5432/prices'
const EMBEDDED_URL = 'postgres://postgres:secret@127.0.0.1:5431/prices'
const EMBEDDED_NAME = 'postgres@127.0.0.1:5431/prices'

/** Does what a node does when it starts with this GP_DATABASEURL and its database responds. */
async function start(dataDir: string, configuredUrl?: string) {
  const logger = new RecordingLogger()
  const record = await openDatabaseRecord(logger, { dataDir, configuredUrl, url: configuredUrl ?? EMBEDDED_URL })
  await record.save()
  return { record, logger }
}

describe('the record of an external database', () => {
  it('reports a switch to the embedded Postgres at every start, until the record is deleted', async (t) => {
    const dataDir = await temporaryDirectory(t)
    const file = join(dataDir, 'external-database')
    await start(dataDir, EXTERNAL_URL)
    await start(dataDir)

    const { record } = await start(dataDir)
    const problem = record.getProblem() ?? ''
    for (const expected of [EXTERNAL_NAME, EMBEDDED_NAME, file]) assert.ok(problem.includes(expected), problem)
    assert.doesNotMatch(problem, /secret/)

    await rm(file)
    assert.equal(record.getProblem(), undefined)
    assert.equal((await start(dataDir)).record.getProblem(), undefined)
  })

  it('reports nothing when the variable is set again, or names another server', async (t) => {
    const dataDir = await temporaryDirectory(t)
    await start(dataDir, EXTERNAL_URL)
    await start(dataDir)
    for (const url of [EXTERNAL_URL, 'postgres://writer@new.example.com/prices']) {
      const { record, logger } = await start(dataDir, url)
      assert.deepEqual([record.getProblem(), logger.at('warn')], [undefined, []])
    }
    assert.match((await start(dataDir)).record.getProblem() ?? '', /new\.example\.com/)
  })

  it('can be flushed, so that a stopped node writes nothing more', async (t) => {
    const dataDir = await temporaryDirectory(t)
    const options = { dataDir, configuredUrl: EXTERNAL_URL, url: EXTERNAL_URL }
    const record = await openDatabaseRecord(new RecordingLogger(), options)
    void record.save()
    await record.flush()
    assert.deepEqual(readdirSync(dataDir), ['external-database'])
  })

  it('contains no password, in any form of connection string', async (t) => {
    const urls = [
      EXTERNAL_URL,
      'postgres://writer@db.example.com/prices?password=secret&sslpassword=secret',
      "host=db.example.com user=writer password='a secret' dbname=prices",
    ]
    for (const url of urls) {
      const dataDir = await temporaryDirectory(t)
      await start(dataDir, url)
      assert.equal(await readFile(join(dataDir, 'external-database'), 'utf8'), `${EXTERNAL_NAME}\n`)
    }
  })

  it('is not written for a database that has never responded', async (t) => {
    const dataDir = await temporaryDirectory(t)
    await openDatabaseRecord(new RecordingLogger(), { dataDir, configuredUrl: EXTERNAL_URL, url: EXTERNAL_URL })
    assert.deepEqual(await readdir(dataDir), [])
  })

  it("treats a cluster's Postgres as embedded", async (t) => {
    const dataDir = await temporaryDirectory(t)
    const clusterUrl = markAsEmbedded(EMBEDDED_URL)
    await start(dataDir, clusterUrl)
    assert.deepEqual(await readdir(dataDir), [])

    await start(dataDir, EXTERNAL_URL)
    assert.notEqual((await start(dataDir, clusterUrl)).record.getProblem(), undefined)
  })

  it('still reports the switch if the record is empty or unreadable', async (t) => {
    const dataDir = await temporaryDirectory(t)
    const file = join(dataDir, 'external-database')
    await writeFile(file, '')
    assert.notEqual((await start(dataDir)).record.getProblem(), undefined)

    await rm(file)
    await mkdir(file)
    assert.notEqual((await start(dataDir)).record.getProblem(), undefined)
  })

  it('warns if it cannot be written', async (t) => {
    const missingDirectory = join(await temporaryDirectory(t), 'missing')
    const { logger } = await start(missingDirectory, EXTERNAL_URL)
    assert.equal(logger.at('warn').length, 1)
  })
})
