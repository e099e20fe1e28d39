import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VERSION } from '../../../src/version.ts'
import { createClone } from '../../helpers/cli/checkout.ts'
import { Document } from '../../helpers/documents.ts'

const INSTALL = new Document('docs/install.md').getBlock('Run this in a clone')

it("the manual installs only the checked-out release, even if the clone has another release's tarball", async (t) => {
  const { run } = await createClone(t)
  await run(['touch', 'gossip-price-99.0.0.tgz'])
  const { stdout, stderr } = await run(['sh', '-c', `sudo() { echo "$@"; }; ${INSTALL}`])
  assert.equal(stdout.trim().split('\n').at(-1), `npm install --global ./gossip-price-${VERSION}.tgz`, stderr)
})
