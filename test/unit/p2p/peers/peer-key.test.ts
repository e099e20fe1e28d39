import assert from 'node:assert/strict'
import { chmod, mkdir, mkdtemp, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { generateKeyPair, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { loadPeerKey } from '../../../../src/p2p/peers/peer-key.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

describe('loadPeerKey', () => {
  let dataDir = ''
  let logger = new RecordingLogger()

  beforeEach(async () => {
    dataDir = await mkdtemp(join(tmpdir(), 'peer-key-'))
    logger = new RecordingLogger()
  })
  afterEach(() => rm(dataDir, { recursive: true }))

  const assertRejects = (message: RegExp) => assert.rejects(loadPeerKey(dataDir, logger), message)

  it('creates the key once and loads the same key afterwards', async () => {
    const first = await loadPeerKey(dataDir, logger)
    const second = await loadPeerKey(dataDir, logger)
    assert.ok(second.equals(first))
    assert.deepEqual(logger.lines, [])
  })

  it('creates the data directory if it does not exist', async () => {
    await loadPeerKey(join(dataDir, 'a', 'b'), logger)
    assert.deepEqual(await readdir(join(dataDir, 'a', 'b')), ['peer-key'])
  })

  it('creates the key file with mode 0600', async () => {
    await loadPeerKey(dataDir, logger)
    assert.equal((await stat(join(dataDir, 'peer-key'))).mode & 0o777, 0o600)
  })

  it('logs a warning when other users can read the key file', async () => {
    await loadPeerKey(dataDir, logger)
    await chmod(join(dataDir, 'peer-key'), 0o644)
    await loadPeerKey(dataDir, logger)
    assert.equal(logger.at('warn').length, 1)
    assert.match(logger.at('warn')[0] ?? '', /chmod 600 .*peer-key$/)
  })

  it('rejects a file that does not contain a key, explains how to fix it and leaves the file unchanged', async () => {
    for (const bytes of [Buffer.from('not a key'), Buffer.alloc(0), Buffer.alloc(68, 0xff)]) {
      await writeFile(join(dataDir, 'peer-key'), bytes)
      await assertRejects(/peer-key .* backup, or move it/)
      assert.deepEqual(await readFile(join(dataDir, 'peer-key')), bytes)
    }
  })

  it('rejects a file in which the private or the public key is damaged', async () => {
    const intact = privateKeyToProtobuf(await loadPeerKey(dataDir, logger))
    for (const position of [10, 50]) {
      await writeFile(
        join(dataDir, 'peer-key'),
        intact.map((byte, index) => (index === position ? byte ^ 1 : byte)),
      )
      await assertRejects(/peer-key is damaged.* backup, or move it/)
    }
  })

  it('rejects a key that is not of type Ed25519', async () => {
    await writeFile(join(dataDir, 'peer-key'), privateKeyToProtobuf(await generateKeyPair('secp256k1')))
    await assertRejects(/peer-key .* secp256k1, not Ed25519/)
  })

  it('reports a key file that cannot be read', async () => {
    await mkdir(join(dataDir, 'peer-key'))
    await assertRejects(/^KeyError: cannot read .*peer-key /)
  })
})
