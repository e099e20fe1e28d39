/** Saves a receipt that this version writes as a test vector, so that the tests check that later versions still accept it. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { PACKAGE_DIRECTORY, VERSION } from '../src/version.ts'
import { priceFiles } from '../test/helpers/price-files.ts'

await import('./build.ts')
const receipt = (await priceFiles()).get('price')
if (receipt === undefined) throw new Error('test/helpers/price-files.ts has no file named "price"')
const path = `test/vectors/files/${VERSION}-price.html.gz`
writeFileSync(join(PACKAGE_DIRECTORY, path), gzipSync(receipt))
console.log(path)
