import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeMerge } from '../../../../../src/cli/commands/maintain/run-merge.ts'

it("a merge's report mentions a dispute and a gap only if there is one", () => {
  const plain = {
    added: { prices: 1, signedDays: 0, versions: 0, timestamps: 0 },
    leftOut: [],
    unconfirmedNetworks: [],
    ignored: { omitted: 0, disputed: 0 },
    networksWithGap: [],
  }
  assert.equal(describeMerge(plain).length, 1)
  assert.match(describeMerge({ ...plain, ignored: { omitted: 0, disputed: 2 } })[1] ?? '', /2 prices/)
  assert.match(describeMerge({ ...plain, networksWithGap: ['acme'] })[1] ?? '', /acme/)
})
