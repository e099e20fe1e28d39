import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Document, readRepositoryFile } from '../../helpers/documents.ts'

describe('the setup of a single node', () => {
  it('starts the systemd unit after the clock has been set', () => {
    assert.match(readRepositoryFile('systemd/gossip-price.service'), /^After=.*\btime-sync\.target\b/m)
  })

  it('has a Docker block that needs neither a placeholder nor a node that is already up', () => {
    assert.doesNotMatch(new Document('docs/service.md').getBlock('## With Docker'), /example\.com|docker exec/)
  })
})
