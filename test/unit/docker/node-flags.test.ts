import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NODE_FLAGS } from '../../../src/cli/cluster/node-process.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

describe("the V8 flags of a cluster's nodes", () => {
  for (const file of ['docker/entrypoint.sh', 'package.json', 'systemd/gossip-price.service']) {
    it(`are also used by ${file}`, () => {
      assert.ok(readRepositoryFile(file).includes(`exec node ${NODE_FLAGS.join(' ')} `))
    })
  }
})
