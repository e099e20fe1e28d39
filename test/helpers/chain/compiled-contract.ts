import { createHash } from 'node:crypto'
import type { CompiledContract } from '../../../scripts/compile-contracts.ts'
import { readRepositoryFile } from '../documents.ts'

/** Reads a contract's published artifact. */
export function readCompiledContract(name: 'GossipPriceFeed' | 'ChainlinkAdapter'): CompiledContract {
  return JSON.parse(readRepositoryFile(`contracts/${name}.json`)) as CompiledContract
}

/**
 * Computes the metadata hash that the compiler appends to bytecode. It is the IPFS hash of the metadata file, which
 * lists the sources, the settings and the compiler version.
 */
export function computeMetadataHash(metadata: string): string {
  const bytes = Buffer.from(metadata)
  const length = encodeVarint(bytes.length)
  // A file (type 2) with its content and length, as the data of a node without links.
  const file = Buffer.concat([Buffer.of(0x08, 2, 0x12), length, bytes, Buffer.of(0x18), length])
  const node = Buffer.concat([Buffer.of(0x0a), encodeVarint(file.length), file])
  return createHash('sha256').update(node).digest('hex')
}

function encodeVarint(value: number): Buffer {
  return value < 0x80 ? Buffer.of(value) : Buffer.concat([Buffer.of((value & 0x7f) | 0x80), encodeVarint(value >>> 7)])
}
