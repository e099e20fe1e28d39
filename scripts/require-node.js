import { existsSync } from 'node:fs'

// Checks the Node.js version before any TypeScript is loaded, because an older Node.js can't parse it. Normally npm scripts run
// on the Node.js from the npm package `node`. That package is unusable after an install with NODE_ENV=production, or with
// install scripts disabled.
const REQUIRED_NODE = 24

/** @param {string} file */
function isInstalled(file) {
  return existsSync(new URL(`../node_modules/${file}`, import.meta.url))
}

if (Number.parseInt(process.versions.node, 10) < REQUIRED_NODE) {
  // If npm has installed the package `node`, then its install script didn't run. A company's .npmrc often disables such
  // scripts. Only npm writes this lock file, so its absence means that another package manager was used.
  const wasScriptSkipped = isInstalled('.package-lock.json') && isInstalled('node')
  const command = wasScriptSkipped ? 'npm rebuild node --ignore-scripts=false' : 'npm ci --include=dev'
  process.stderr.write(
    `gossip-price needs Node ${REQUIRED_NODE} or newer, and this is ${process.version}: run ${command}, which installs it here, or see https://nodejs.org\n`,
  )
  process.exit(78)
}

if (!isInstalled('')) {
  process.stderr.write('gossip-price: the dependencies are not installed. Run npm ci in this directory first.\n')
  process.exit(78)
}
