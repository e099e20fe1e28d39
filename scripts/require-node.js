import { existsSync } from 'node:fs'

// Loaded before TypeScript sources, which an older Node cannot read at all. The package `node` brings one that can, unless
// it was left out, as with NODE_ENV=production, or install scripts were switched off.
const NEEDED = 24

/** @param {string} file */
function isInstalled(file) {
  return existsSync(new URL(`../node_modules/${file}`, import.meta.url))
}

if (Number.parseInt(process.versions.node, 10) < NEEDED) {
  // Other package managers have no such lock file.
  const isWithoutScript = isInstalled('.package-lock.json') && isInstalled('node')
  // In companies, .npmrc often switches install scripts off.
  const command = isWithoutScript ? 'npm rebuild node --ignore-scripts=false' : 'npm ci --include=dev'
  process.stderr.write(
    `gossip-price needs Node ${NEEDED} or newer, and this is ${process.version}: run ${command}, which installs it here, or see https://nodejs.org\n`,
  )
  process.exit(78)
}

if (!isInstalled('')) {
  process.stderr.write('gossip-price: the dependencies are not installed. Run npm ci in this directory first.\n')
  process.exit(78)
}
