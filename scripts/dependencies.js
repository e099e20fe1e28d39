// Checks and installs a checkout's dependencies. This runs before anything is installed, possibly on Node.js 20, so it is plain
// JavaScript and imports only built-in modules.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = dirname(dirname(fileURLToPath(import.meta.url)))

/** npm writes this file as the last step of an install. */
const NPM_MARKER = '.package-lock.json'
/** The files that pnpm and Yarn leave in node_modules. They ignore our lock file, so their installs are left alone. */
const OTHER_MARKERS = ['.modules.yaml', '.yarn-integrity', '.yarn-state.yml']
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP']

/** @param {string} file - a path within node_modules */
export function isInstalled(file) {
  return existsSync(join(ROOT, 'node_modules', file))
}

/** @param {string} path - relative to the root of the repository */
function readJson(path) {
  return JSON.parse(readFileSync(join(ROOT, path), 'utf8'))
}

function listDirectDependencies() {
  const { dependencies, devDependencies } = readJson('package.json')
  return Object.keys({ ...dependencies, ...devDependencies })
}

export function isAnyDependencyMissing() {
  return listDirectDependencies().some((name) => !isInstalled(`${name}/package.json`))
}

/** Whether an install has run to its end, and every direct dependency still has the version that the lock file specifies. */
export function isInstallComplete() {
  if (OTHER_MARKERS.some(isInstalled)) return true
  if (!isInstalled(NPM_MARKER) || isAnyDependencyMissing()) return false

  const { packages } = readJson('package-lock.json')
  return listDirectDependencies().every((name) => {
    const lockedVersion = packages[`node_modules/${name}`]?.version
    return lockedVersion === undefined || lockedVersion === readJson(`node_modules/${name}/package.json`).version
  })
}

/**
 * Runs `npm ci` from within an npm script, with its output on standard error. If this process is told to stop, it still waits for
 * npm, which needs a moment to clean up.
 *
 * @param {readonly string[]} extraArgs
 * @returns {Promise<boolean>} whether the install succeeded without being interrupted
 */
export async function runNpmCi(extraArgs = []) {
  const { env } = process
  // These options override what the outer npm passes down, such as --global, --omit=dev or --silent.
  const args = [
    'ci',
    '--prefix',
    ROOT,
    '--include=dev',
    '--include=optional',
    '--loglevel=error',
    '--no-audit',
    '--no-fund',
  ]
  const localEnv = { ...env, npm_config_global: 'false', npm_config_location: 'project' }
  // This script may be running on the Node.js in node_modules, which `npm ci` deletes, so we use the one that runs npm.
  const node = env['npm_node_execpath'] ?? process.execPath
  const npm = spawn(node, [env['npm_execpath'] ?? 'npm', ...args, ...extraArgs], {
    env: localEnv,
    stdio: ['ignore', process.stderr, 'inherit'],
  })

  for (const signal of STOP_SIGNALS) process.on(signal, () => npm.kill('SIGTERM'))
  const [exitCode] = await once(npm, 'exit')
  for (const signal of STOP_SIGNALS) process.removeAllListeners(signal)
  return exitCode === 0 && !npm.killed
}
