import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readPinnedVersions } from '../../../../src/cli/connect/pinned-versions.ts'
import { createExcessSuccessors } from '../../../helpers/agreements/members/version-chains.ts'
import { startCoinbaseMock } from '../../../helpers/core/sources/coinbase-mock.ts'

test("--pin ignores a node's excess successors of a version", async (t) => {
  const server = await startCoinbaseMock()
  t.after(() => server.close())
  const { pin, versions } = createExcessSuccessors()
  server.always(({ response }) => void response.end(JSON.stringify(versions)))
  const trusted = await readPinnedVersions(pin, { url: server.url })
  assert.equal(trusted.versions?.length, 1)
})
