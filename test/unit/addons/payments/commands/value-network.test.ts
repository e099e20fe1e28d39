import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetchVersions } from '../../../../../src/addons/payments/commands/value-network.ts'
import { toSignedVersionJson } from '../../../../../src/protocol/members/version-json.ts'
import {
  createExcessSuccessors,
  firstVersion,
  signVersion,
} from '../../../../helpers/agreements/members/version-chains.ts'
import { startCoinbaseMock } from '../../../../helpers/core/sources/coinbase-mock.ts'
import { HISTORIES } from '../../../../helpers/protocol/member-histories.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'

test("a valuation's proof gets only the versions in the fingerprint's chain", async (t) => {
  const genuine = firstVersion([[alice, 'oslo']], { minimum: 1 })
  const forged = firstVersion([[bob, 'oslo']], { minimum: 1 })
  const server = await startCoinbaseMock()
  t.after(() => server.close())
  server.always(({ response }) => void response.end(JSON.stringify([forged, genuine].map(toSignedVersionJson))))
  assert.deepEqual(await fetchVersions([server.url], genuine.id), [toSignedVersionJson(genuine)])
})

test("a valuation's proof gets the longest valid chain that any server has", async (t) => {
  const { versions } = HISTORIES['one member of four was replaced']
  const [first = assert.fail(), second] = versions.map(toSignedVersionJson)
  const behind = [first]
  const withoutSignatures = [{ ...first, signatures: [] }, second]
  const upToDate = [first, second]

  const urls: string[] = []
  for (const list of [behind, withoutSignatures, upToDate]) {
    const server = await startCoinbaseMock()
    t.after(() => server.close())
    server.always(({ response }) => void response.end(JSON.stringify(list)))
    urls.push(server.url)
  }
  assert.deepEqual(await fetchVersions(urls, versions[0].id), upToDate)
})

test("a valuation's proof gets only the members' signatures, because a server can add any number of others", async (t) => {
  const genuine = firstVersion([[alice, 'oslo']], { minimum: 1 })
  const server = await startCoinbaseMock()
  t.after(() => server.close())
  const padded = toSignedVersionJson(signVersion(genuine.version, [alice, bob]))
  server.always(({ response }) => void response.end(JSON.stringify([padded])))
  assert.deepEqual(await fetchVersions([server.url], genuine.id), [toSignedVersionJson(genuine)])
})

test("a valuation ignores a server's excess successors of a version", async (t) => {
  const server = await startCoinbaseMock()
  t.after(() => server.close())
  const { pin, versions } = createExcessSuccessors()
  server.always(({ response }) => void response.end(JSON.stringify(versions)))
  assert.equal((await fetchVersions([server.url], pin)).length, 1)
})
