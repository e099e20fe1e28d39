import { sha256 } from '@noble/hashes/sha2.js'

/**
 * What the code of a node uses of Node's modules, for the page of browser peers: scripts/build.ts puts this file in their
 * place.
 */

/** node:crypto, where SHA-256 is all that is used. */
export function hash(_algorithm: 'sha256', data: Uint8Array): Uint8Array {
  return sha256(data)
}

/** node:path, for the directory of the package: a page has none. */
export function dirname(path: string): string {
  return path
}

/** node:os. Pages cannot know the networks of their machine… */
export function networkInterfaces(): Readonly<Record<string, never>> {
  return {}
}

/** …so that the list of these, of node:net, stays empty. */
export class BlockList {
  check(): boolean {
    return false
  }
}

/** node:net */
export function isIP(host: string): number {
  return host.includes(':') ? 6 : /^\d+(?:\.\d+){3}$/.test(host) ? 4 : 0
}

/** node:net: nothing is one. */
export const Socket: { readonly [Symbol.hasInstance]: (value: unknown) => boolean } = {
  [Symbol.hasInstance]: () => false,
}
