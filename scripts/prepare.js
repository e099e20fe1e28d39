/**
 * The `prepare` script: builds `dist/` after `npm ci`, before `npm pack`, and when npm installs from a git URL. It is plain
 * JavaScript because it may start on a Node.js version that cannot run TypeScript.
 */
import { spawnSync } from 'node:child_process'
import { lstatSync, mkdirSync, realpathSync, unlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = dirname(dirname(fileURLToPath(import.meta.url)))
const REQUIRED_NODE = 24
const { env } = process

/**
 * To install from a git URL, npm clones the repository, runs a second `npm install` in the clone, and packs the result. That
 * second npm inherits `--global`. So instead of installing the dependencies that the build needs, it links the temporary clone
 * into the global `node_modules`. Both effects are corrected below.
 *
 * The correction only works if the first npm is not unpacking our dependencies into the same directory meanwhile. That is why
 * package.json lists one small package in `bundleDependencies`: npm unpacks a package with a bundle before anything else.
 */
const isGlobal = env['npm_config_global'] === 'true' || env['npm_config_location'] === 'global'
const isGlobalInstallFromGit = isGlobal && env['_PACOTE_NO_PREPARE_'] !== undefined

if (isGlobalInstallFromGit) {
  requireNodeVersion()
  installBuildDependencies()
  removeLinkToClone()
}
await import('./require-node.js')
await import('./build.ts')
await recordCommit()

function requireNodeVersion() {
  if (Number.parseInt(process.versions.node, 10) >= REQUIRED_NODE) return
  process.stderr.write(
    `gossip-price needs Node ${REQUIRED_NODE} or newer for a global install, and this is ${process.version}. Upgrade Node (https://nodejs.org), or clone the repository and run npm ci, which works on Node 20.\n`,
  )
  process.exit(78)
}

function installBuildDependencies() {
  const args = [
    'ci',
    '--prefix',
    ROOT,
    '--omit=dev',
    '--include=optional',
    '--ignore-scripts',
    '--no-audit',
    '--no-fund',
  ]
  const localEnv = { ...env, npm_config_global: 'false', npm_config_location: 'project' }
  const { status } = spawnSync(process.execPath, [env['npm_execpath'] ?? 'npm', ...args], {
    env: localEnv,
    stdio: 'inherit',
  })
  if (status !== 0) process.exit(status ?? 1)
}

/** Restores the empty directory that the first npm has created, and is about to unpack the package into. */
function removeLinkToClone() {
  const prefix = env['npm_config_global_prefix'] ?? ''
  const link = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules', env['npm_package_name'] ?? '')
  const isLink = lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true
  if (!isLink || realpathSync(link) !== realpathSync(ROOT)) return
  unlinkSync(link)
  mkdirSync(link)
}

/** A package has no git repository, so `gossip-price version` reads the commit from a file. */
async function recordCommit() {
  const { COMMIT_FILE, readCommit } = await import('../src/lib/commit.ts')
  writeFileSync(join(ROOT, COMMIT_FILE), `${readCommit(ROOT) ?? ''}\n`)
}
