import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createFakeEngine, createVolumes } from '../../helpers/docker/fake-engine.ts'
import { Document } from '../../helpers/documents.ts'

const RETIRE = 'sh clone/docker/retire-keys.sh'

const withMembers = (offline: number): Record<string, string> => ({
  'engine/members': JSON.stringify({ state: 'agreed', faultTolerance: { offline } }),
})

describe('docker/retire-keys.sh', () => {
  it('stops all nodes of a statically configured network, and keeps the old key', async (t) => {
    const { succeed, read, list, addProgram } = await createFakeEngine(t, {
      'engine/members': '{"state":"configured"}',
    })
    addProgram('gossip-price', '')
    assert.deepEqual((await succeed(`${RETIRE} node2`)).match(/^\w+(?= keeps its key)/gm), ['node1'])
    assert.match(read('engine/calls'), /^compose stop bootstrap node1 node2$/m)
    assert.deepEqual(list('engine/data/*/signing-key.json'), ['engine/data/node1/signing-key.json'])
    assert.equal(read('engine/data/node2/replaced-*/signing-key.password'), 'b')
  })

  for (const { name, nodes = 'node2', offline = 1, failing = '' } of [
    { name: 'an unknown node', nodes: 'node9' },
    { name: 'a node that does not respond', failing: 'members' },
    { name: 'several keys after a signed change', nodes: 'node1 node2' },
    { name: 'a key that the quorum needs', offline: 0 },
    { name: "a member's key while another node is not signing", failing: 'node1 gossip-price health' },
  ]) {
    it(`refuses ${name}, and stops nothing`, async (t) => {
      const { run, read } = await createFakeEngine(t, withMembers(offline))
      assert.equal((await run(`${RETIRE} ${nodes}`, failing)).exitCode, 1)
      assert.doesNotMatch(read('engine/calls'), /compose stop|retire-keys/)
    })
  }
})

describe('the recipes for a stolen key, with five signers', () => {
  const recipes = new Document('docs/compose-recipes.md')
  const fiveSigners = {
    ...createVolumes('a', 'b', 'c', 'd', 'e'),
    'engine/more-services': 'node3\nnode4\nnode5\nnode-exporter\n',
  }

  it('move every key', async (t) => {
    const { succeed, list, addProgram, write } = await createFakeEngine(t, fiveSigners)
    write({ 'engine/members': '{"state":"configured"}', 'clone/docker/backup.sh': '' })
    addProgram('gossip-price', '')
    await succeed(`cd clone && ${recipes.getIndentedBlock('## Replace a stolen key')}`)
    assert.deepEqual(list('engine/data/*/signing-key.json'), [])
    assert.equal(list('engine/data/*/replaced-*/signing-key.json').length, 5)
  })

  it('approve a new key on all other nodes after a signed change', async (t) => {
    const { succeed, read, addProgram } = await createFakeEngine(t, { ...fiveSigners, ...withMembers(1) })
    addProgram('gossip-price', '')
    await succeed(`cd clone && ${recipes.getBlock('### After a signed change')}`)
    const approvers = read('engine/calls').match(/node\d(?= gossip-price members replace)/g)
    assert.deepEqual(approvers, ['node1', 'node2', 'node3', 'node5'])
  })
})
