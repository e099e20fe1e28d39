import { keccak_256 } from '@noble/hashes/sha3.js'
import { type IHasher, createKeccak } from 'hash-wasm'

/** Some browser polyfills define a `process` that has no `versions`. */
interface NodeProcess {
  readonly versions?: { readonly node?: string }
}

/**
 * The WebAssembly implementation, once it has loaded. It is three times as fast as JavaScript, which matters because verifying
 * a year of prices takes half a million hashes.
 */
let wasmHasher: IHasher | undefined

// Browsers always use JavaScript, because many pages have a content security policy that blocks and reports WebAssembly.
// The condition has to stay inline, so that esbuild can remove hash-wasm from the bundles for browsers.
// oxlint-disable-next-line no-restricted-globals -- both implementations return the same hashes, so this stays deterministic
if ((globalThis as { readonly process?: NodeProcess }).process?.versions?.node !== undefined) void loadWasmHasher()

async function loadWasmHasher(): Promise<void> {
  try {
    wasmHasher = await createKeccak(256)
  } catch {
    // Some serverless platforms forbid compiling code at run time. The JavaScript implementation is used there.
  }
}

/** Computes Ethereum's hash function. */
export function keccak256(data: Uint8Array): Uint8Array {
  if (wasmHasher === undefined) return keccak_256(data)
  return wasmHasher.init().update(data).digest('binary')
}
