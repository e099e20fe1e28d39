import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getInternal, replaceInternal } from '../../../src/p2p/internals.ts'

class RoutingTable {
  declare renamed: () => string

  ping(): string {
    return 'original'
  }
}

describe("libp2p's internals", () => {
  it('can be replaced on one object, even if they are inherited', () => {
    const table = new RoutingTable()
    replaceInternal(table, 'ping', () => 'replaced')
    assert.deepEqual([table.ping(), new RoutingTable().ping()], ['replaced', 'original'])
  })

  it('cause an error that names the class and the property if they are missing', () => {
    const table = new RoutingTable()
    assert.throws(() => getInternal(table, 'renamed'), /RoutingTable.*"renamed"/)
    assert.throws(() => replaceInternal(table, 'renamed', () => 'replaced'), /RoutingTable.*"renamed"/)
  })
})
