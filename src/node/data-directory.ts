import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { ConfigError } from '../config/problem.ts'
import { NodeDisk } from '../db/disk/node-disk.ts'
import { NodeDiskError, lockFile } from '../db/disk/sqlite.ts'
import { findSigningKey, loadSigningKey } from '../keys/signing-key.ts'
import type { Components } from '../lib/components.ts'
import type { Logger } from '../lib/logger.ts'
import type { Address } from '../protocol/address.ts'

/** A node that was killed a moment ago may still be ending, milliseconds. */
const WAIT_MS = 2_000

/**
 * Keeps a data directory for one node. Two nodes on one directory, a bootstrap node and a signer for instance, would have
 * one peer id, and could connect neither to each other nor to the same peers.
 *
 * @returns releases the directory
 * @throws {ConfigError} when another node runs on it
 */
export function lockNodeDirectory({ logger }: { readonly logger: Logger }, directory: string): () => void {
  let release: (() => void) | undefined
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    release = lockFile(join(directory, 'node.lock'), { waitMs: WAIT_MS })
  } catch (error) {
    // A bootstrap node needs to read its directory, not to write there.
    logger.warn('GP_DATADIR cannot be locked: make sure that no other node uses it', { directory, error })
    return () => undefined
  }
  if (release !== undefined) return release
  const expected =
    'a directory of its own for each node, and another node is running on this one: stop that node, or set GP_DATADIR to another directory'
  throw new ConfigError([{ variable: 'GP_DATADIR', value: directory, expected }])
}

/**
 * Makes what a signing node needs in its data directory before its first start, unless it is there: a key, and with it
 * the memory of what the key has signed. Made together, they let the node sign at once; a key found without a memory
 * has to wait for a full round. A node that runs has both, and is left alone.
 *
 * @returns the signer's address
 */
export async function provisionSigner(
  components: Pick<Components, 'clock' | 'logger'>,
  { directory }: { readonly directory: string },
): Promise<Address> {
  const source = { kind: 'data-dir', directory } as const
  let disk: NodeDisk | undefined
  try {
    disk = new NodeDisk(components, { directory })
    const { address, isNew } = await loadSigningKey(source, components.logger)
    disk.openSigningHistory(address, { isNew })
    return address
  } catch (error) {
    const runs = error instanceof NodeDiskError && error.code === 'in-use'
    const key = runs ? await findSigningKey(source, components.logger) : undefined
    if (key === undefined) throw error
    return key.address
  } finally {
    disk?.close()
  }
}
