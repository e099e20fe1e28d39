import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NODE_FLAGS, NODE_VARIABLES } from '../../../src/cli/cluster/node-process.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

describe("the V8 flags and malloc settings of a cluster's nodes", () => {
  for (const file of ['docker/entrypoint.sh', 'package.json', 'systemd/gossip-price.service']) {
    it(`are also used by ${file}`, () => {
      const text = readRepositoryFile(file)
      assert.ok(text.includes(`exec node ${NODE_FLAGS.join(' ')} `))
      assert.equal(
        /(?:export |^Environment=)GLIBC_TUNABLES=\S*?(glibc[\w.=:]+)/m.exec(text)?.[1],
        NODE_VARIABLES.GLIBC_TUNABLES,
      )
    })
  }
})
