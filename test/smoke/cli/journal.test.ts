import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { type WriteStream, createWriteStream, statSync } from 'node:fs'
import { open, readFile } from 'node:fs/promises'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { ROOT } from '../../../scripts/build/files.ts'
import { createLogger } from '../../../src/node/monitoring/logging/logger.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

/** Returns the value that systemd would give JOURNAL_STREAM if this file were the journal. */
function identify(path: string): string {
  const { dev, ino } = statSync(path, { bigint: true })
  return `${dev}:${ino}`
}

/** Logs a line of each kind to a file, and returns the file's lines. */
async function writeLog(t: TestContext, getJournalStream: (path: string) => string): Promise<readonly string[]> {
  const path = join(await temporaryDirectory(t), 'log')
  const stream: WriteStream = createWriteStream(path)
  await once(stream, 'open')
  t.mock.property(process, 'env', { JOURNAL_STREAM: getJournalStream(path) })
  const logger = createLogger({ stream, clock: new ManualClock() }, { level: 'debug', format: 'text' })
  t.mock.restoreAll()

  logger.debug('detail')
  logger.info('news')
  logger.warn('warning')
  logger.print("a child's warning\n", 'warn')
  logger.bug('bug', { error: Object.assign(new Error('failed'), { stack: 'Error: failed\n    at main' }) })
  await once(stream.end(), 'close')
  return (await readFile(path, 'utf8')).trimEnd().split('\n')
}

describe("systemd's journal", () => {
  it('gets the priority of every line, while other logs stay the same', async (t) => {
    const plain = await writeLog(t, () => '')
    const expected = [7, 6, 4, 4, 3, 3].map((priority, index) => `<${priority}>${plain[index]}`)
    assert.deepEqual(await writeLog(t, identify), expected)
    assert.deepEqual(await writeLog(t, () => identify(ROOT)), plain)
  })

  it("gets the reason why a node doesn't start as an error", async (t) => {
    const directory = await temporaryDirectory(t)
    const path = join(directory, 'log')
    await using file = await open(path, 'w')
    const env = { JOURNAL_STREAM: identify(path), GP_MINIMUMSIGNERCOUNT: 'many' }
    const args = [join(ROOT, 'dist/main.js'), 'node']
    spawnSync(process.execPath, args, { cwd: directory, env, stdio: ['ignore', file.fd, file.fd] })
    assert.match(await readFile(path, 'utf8'), /^(?:<3>.+\n){2,}$/)
  })
})
