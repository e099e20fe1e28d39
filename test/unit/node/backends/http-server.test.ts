import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeHttpAddress } from '../../../../src/node/backends/http-server.ts'

it('the log links to the dashboard unless the node listens on a wildcard address', () => {
  assert.ok(describeHttpAddress('http://127.0.0.1:8080').includes('http://127.0.0.1:8080/healthz'))
  for (const url of ['http://0.0.0.0:80', 'http://[::]:80']) assert.match(describeHttpAddress(url), /^[^/]* 80 [^/]*$/)
})
