import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetchVersions } from '../../../../../src/addons/payments/commands/value-network.ts'
import { toSignedVersionJson } from '../../../../../src/protocol/members/version-json.ts'
import { firstVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { startCoinbaseMock } from '../../../../helpers/core/sources/coinbase-mock.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'

test("a valuation's proof gets only the versions in the fingerprint's chain", async (t) => {
  const genuine = firstVersion([[alice, 'oslo']], { minimum: 1 })
  const forged = firstVersion([[bob, 'oslo']], { minimum: 1 })
  const server = await startCoinbaseMock()
  t.after(() => server.close())
  server.always(({ response }) => void response.end(JSON.stringify([forged, genuine].map(toSignedVersionJson))))
  assert.deepEqual(await fetchVersions([server.url], genuine.id), [toSignedVersionJson(genuine)])
})
