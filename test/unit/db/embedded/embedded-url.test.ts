import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { getServerPaths } from '../../../../src/db/embedded/data-directory.ts'
import { isEmbeddedUrl, markAsEmbedded } from '../../../../src/db/embedded/embedded-url.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it("a URL is embedded if it is marked, or has the local server's password", async (t) => {
  const dataDir = await temporaryDirectory(t)
  const url = 'postgres://postgres:0a1b@127.0.0.1:5431/prices'
  assert.equal(await isEmbeddedUrl(url, dataDir), false)
  assert.equal(await isEmbeddedUrl(markAsEmbedded(url), dataDir), true)

  const paths = getServerPaths(join(dataDir, 'postgres'))
  await mkdir(paths.directory)
  await writeFile(paths.password, '0a1b\n')
  assert.equal(await isEmbeddedUrl(url, dataDir), true)
  assert.equal(await isEmbeddedUrl(url.replace('0a1b', 'other'), dataDir), false)
  assert.equal(await isEmbeddedUrl(url.replace('127.0.0.1', 'db.example.com'), dataDir), false)
})
