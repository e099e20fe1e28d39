/**
 * Prints the hashes of the script and the stylesheet that this version embeds in receipts. A release adds them to
 * `src/protocol/proofs/known-parts.ts`, so that later versions still accept its receipts.
 */
import { readReceiptAssets } from '../src/api/receipt-assets.ts'
import { codeHashes } from '../src/protocol/proofs/page-parts.ts'

await import('./build.ts')
console.log(codeHashes(await readReceiptAssets()).join(' '))
