import { describe, it } from 'node:test'
import { reachQuorumBehindNat } from '../helpers/cluster/nat-quorum.ts'

describe('signers behind IPv6 routers with a public bootstrap node', { timeout: 300_000 }, () => {
  it('reach a quorum of all three in a private network', (t) =>
    reachQuorumBehindNat(t, { family: 6, env: { GP_NETWORKKEY: '11'.repeat(32) } }))
})
