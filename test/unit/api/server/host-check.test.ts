import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createHostCheck } from '../../../../src/api/server/access-control.ts'

describe("a container's check of the Host header", () => {
  it("refuses a website's name while the port is published on a loopback address", () => {
    const accepts = createHostCheck('0.0.0.0', '127.0.0.1', ['proxy.example.com'])
    const local = [
      'localhost:8080',
      '0.0.0.0:8080',
      '10.0.0.5:8080',
      'node1:8080',
      'gossip-price-node1-1',
      'proxy.example.com',
    ]
    for (const host of local) assert.equal(accepts(host), true, host)
    for (const host of ['evil.example:8080', 'node1.evil.example.', 'a:b:c']) assert.equal(accepts(host), false, host)
  })

  it('accepts every name once the port is published on another address', () => {
    assert.equal(createHostCheck('0.0.0.0', '0.0.0.0', [])('office.example:8080'), true)
  })
})
