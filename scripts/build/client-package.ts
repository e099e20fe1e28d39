import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, readManifest, writeDistFile } from './files.ts'

/** The files of the package, in `dist/client`. */
export const CLIENT_FILES: readonly string[] = [
  'browser.cjs',
  'browser.js',
  'index.cjs',
  'index.d.cts',
  'index.d.ts',
  'index.js',
  'licenses.txt',
  'package.json',
]

/**
 * Adds the files that turn the client's bundles in `dist/client` into the npm package `gossip-price-client`.
 *
 * @param licenses - the licenses of the packages that are bundled into the client
 */
export function writeClientPackage(licenses: string): void {
  const { version, license } = readManifest()
  const manifest = {
    name: 'gossip-price-client',
    version,
    description: 'Reads prices from a gossip-price network, and verifies their signatures',
    license,
    files: CLIENT_FILES,
    type: 'module',
    exports: {
      require: { types: './index.d.cts', browser: './browser.cjs', default: './index.cjs' },
      browser: { types: './index.d.ts', default: './browser.js' },
      default: { types: './index.d.ts', default: './index.js' },
    },
    main: './index.cjs',
    types: './index.d.ts',
    sideEffects: false,
    engines: { node: '>=26' },
  }
  writeDistFile('client/package.json', `${JSON.stringify(manifest, undefined, 2)}\n`)

  const types = readFileSync(join(ROOT, 'src/client/client.d.ts'))
  writeDistFile('client/index.d.ts', types)
  writeDistFile('client/index.d.cts', types)
  writeDistFile('client/licenses.txt', licenses)
}
