import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it } from 'node:test'

describe('nginx.conf', () => {
  it('uses HTTP/1.1 in every server block, so that nginx notices an interrupted download', async () => {
    const config = await readFile(new URL('../../../docker/nginx.conf', import.meta.url), 'utf8')
    const servers = config.match(/^server \{.*?^\}/gms) ?? assert.fail('no server block')
    for (const server of servers) assert.match(server, /^ +proxy_http_version 1\.1;/m)
  })
})
