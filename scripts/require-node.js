import { isInstalled } from './dependencies.js'

// Checks the Node.js version before any TypeScript is loaded, because an older Node.js can't parse it. Normally npm scripts run
// on the Node.js from the npm package `node`. That package is unusable after an install with NODE_ENV=production, or with
// install scripts disabled.
const REQUIRED_NODE = 24
/** EX_CONFIG in sysexits.h, which the commands also use for problems that a retry won't fix. */
const CONFIGURATION_EXIT_CODE = 78

if (Number.parseInt(process.versions.node, 10) < REQUIRED_NODE) {
  // If npm has installed the package `node` and we still run on an old Node.js, the package's install script was skipped, as a
  // company's .npmrc often requires. The file .package-lock.json shows that npm did the install, and not pnpm or yarn.
  const wasScriptSkipped = isInstalled('.package-lock.json') && isInstalled('node')
  const command = wasScriptSkipped ? 'npm rebuild node --ignore-scripts=false' : 'npm ci --include=dev'
  process.stderr.write(
    `gossip-price needs Node ${REQUIRED_NODE} or newer, and this is ${process.version}: run ${command}, which installs it here, or see https://nodejs.org\n`,
  )
  process.exit(CONFIGURATION_EXIT_CODE)
}

const hasNodeModules = isInstalled('')
if (!hasNodeModules) {
  process.stderr.write('gossip-price: the dependencies are not installed. Run npm ci in this directory first.\n')
  process.exit(CONFIGURATION_EXIT_CODE)
}
