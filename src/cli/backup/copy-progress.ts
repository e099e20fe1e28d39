import { formatMegabytes } from '../../lib/text.ts'
import { createProgressBar } from '../output/progress-bar.ts'

/** The total is an estimate, and the files still have to be flushed after the last byte. */
const MAX_FRACTION = 0.99

/** Shows on a terminal how much has been copied, until it is disposed. */
export interface CopyProgress extends Disposable {
  /** Passes the chunks on, and counts them. */
  track(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer>
}

/** @param totalBytes - undefined if the size is unknown, for example when reading from a pipe */
export function showCopyProgress(totalBytes: number | undefined): CopyProgress {
  const bar = createProgressBar(process.stderr)
  let copiedBytes = 0
  return {
    async *track(chunks) {
      for await (const chunk of chunks) {
        yield chunk
        copiedBytes += chunk.length
        const fraction = totalBytes === undefined ? undefined : Math.min(MAX_FRACTION, copiedBytes / totalBytes)
        bar.update(fraction, () => `${formatMegabytes(copiedBytes)} copied`)
      }
    },
    [Symbol.dispose]: () => bar.clear(),
  }
}
