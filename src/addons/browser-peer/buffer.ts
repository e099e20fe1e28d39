import { concatBytes } from '../../lib/bytes.ts'

/**
 * A minimal replacement for Node's global `Buffer`. The browser peer reuses code that was written for Node, so `scripts/build.ts`
 * injects this object into its bundle. It implements only what that code calls.
 */
export const Buffer = {
  from(data: string | Uint8Array): Uint8Array {
    const bytes = typeof data === 'string' ? new TextEncoder().encode(data) : Uint8Array.from(data)
    return Object.assign(bytes, {
      toString(encoding: 'base64' | 'hex' | 'latin1'): string {
        if (encoding === 'hex') return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
        const latin1 = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')
        return encoding === 'latin1' ? latin1 : btoa(latin1)
      },
    })
  },

  concat: concatBytes,
}
