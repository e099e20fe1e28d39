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
      'host.docker.internal:8080',
      'node1.gossip-price_default:8080',
      'gossip-price-node1-1.gossip-price_default',
      'proxy.example.com',
    ]
    for (const host of local) assert.equal(accepts(host), true, host)
    const websites = [
      'evil.example:8080',
      'node1.evil.example.',
      'a_b.example',
      'a.xn--p1ai',
      'host.docker.internal.example',
    ]
    for (const host of [...websites, 'a:b:c']) assert.equal(accepts(host), false, host)
  })

  it('lets a container reach a node that runs on its machine', () => {
    const accepts = createHostCheck('127.0.0.1', undefined, [])
    assert.deepEqual([accepts('host.docker.internal:8080'), accepts('node1.gossip-price_default')], [true, false])
  })

  it('accepts every name once the port is published on another address', () => {
    assert.equal(createHostCheck('0.0.0.0', '0.0.0.0', [])('office.example:8080'), true)
  })
})
