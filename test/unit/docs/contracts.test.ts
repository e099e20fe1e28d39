import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readCompiledContract } from '../../helpers/chain/compiled-contract.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

const MANUAL = readRepositoryFile('docs/feed-consumers.md')

function listFunctions(contract: Parameters<typeof readCompiledContract>[0]) {
  return readCompiledContract(contract).abi.flatMap((entry) => (entry.type === 'function' ? [entry.name] : []))
}

describe('docs/feed-consumers.md', () => {
  it('lists the Chainlink functions that only the adapter provides', () => {
    const feed = listFunctions('GossipPriceFeed')
    const adapterOnly = listFunctions('ChainlinkAdapter').filter((name) => name !== 'feed' && !feed.includes(name))
    const line = MANUAL.split('\n').find((text) => text.includes('Only the adapter has')) ?? ''
    const documented = Array.from(line.matchAll(/`(\w+)\(\)`/g), ([, name = '']) => name)
    assert.deepEqual(documented.toSorted(), adapterOnly.toSorted())
  })

  it('imports the feed in every example that uses it, from paths that the remapping resolves', () => {
    const examples = Array.from(MANUAL.matchAll(/```solidity\n([^`]*)```/g), ([, code = '']) => code)
    const usingFeed = examples.filter((code) => code.includes('feed.'))
    assert.ok(usingFeed.length > 0)
    for (const code of usingFeed) assert.match(code, /^import \{GossipPriceFeed\}/m)

    assert.match(MANUAL, /^gossip-price\/=node_modules\/gossip-price\/$/m)
    for (const [, name, path = ''] of MANUAL.matchAll(/^import \{(\w+)\} from "gossip-price\/(.*)";$/gm)) {
      assert.match(readRepositoryFile(path), new RegExp(`^(?:contract|library) ${name}\\b`, 'm'))
    }
  })
})
