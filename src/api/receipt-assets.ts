import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { PageCode } from '../protocol/proofs/page-parts.ts'
import { PACKAGE_DIRECTORY } from '../version.ts'

/** Reads the script and styles of files that verify themselves. */
export async function readReceiptAssets(): Promise<PageCode> {
  return { script: await readBuilt('dashboard/receipt.js'), css: await readBuilt('dashboard/receipt-style.css') }
}

/** Reads a file that scripts/build.ts has made. */
export async function readBuilt(name: string): Promise<string> {
  return readFile(join(PACKAGE_DIRECTORY, 'dist', name), 'utf8')
}
