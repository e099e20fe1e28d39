import { describe, it } from 'node:test'
import { reachQuorumBehindNat } from '../helpers/cluster/nat-quorum.ts'

describe('signers behind NAT routers with a public bootstrap node', { timeout: 300_000 }, () => {
  it('reach a quorum that requires all three signers', (t) => reachQuorumBehindNat(t, { family: 4 }))
})
