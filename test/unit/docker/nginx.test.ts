import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readRepositoryFile } from '../../helpers/documents.ts'

function listServerBlocks(): string[] {
  return readRepositoryFile('docker/nginx.conf').match(/^server \{.*?^\}/gms) ?? assert.fail('no server block')
}

describe('nginx.conf', () => {
  it('uses HTTP/1.1 to the node in every server block, so that nginx notices an interrupted download', () => {
    for (const server of listServerBlocks()) assert.match(server, /^ +proxy_http_version 1\.1;/m)
  })

  it("offers HTTP/2 in every server block, so that event streams don't use up a browser's connections", () => {
    for (const server of listServerBlocks()) assert.match(server, /^ +listen 443 ssl http2;/m)
  })
})
