import type { CommandOptions } from './child-process.ts'

/**
 * Returns options for `startCommand` with which files can't grow beyond one block. As on a full disk, the write that
 * reaches the limit is partial, and the next one fails. Unlike a small disk, this doesn't need root.
 *
 * @param redirection - in shell syntax, such as `> out.txt`
 */
export function limitFileSize(redirection = ''): Required<Pick<CommandOptions, 'through' | 'env'>> {
  return {
    through: ['sh', '-c', `ulimit -f 1 && exec "$@" ${redirection}`, 'sh'],
    // The limit would also truncate the cache that all tests share.
    env: { NODE_DISABLE_COMPILE_CACHE: '1' },
  }
}
