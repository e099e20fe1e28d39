import { dirname } from 'node:path'
import manifest from '../package.json' with { type: 'json' }

/** The version of this package. */
export const VERSION = manifest.version

/** Where package.json is, whether this runs from `src/` or from `dist/`. */
export const PACKAGE_DIRECTORY = dirname(import.meta.dirname)

/** The agent version that libp2p sends to peers. */
export const AGENT_VERSION = `gossip-price/${VERSION}`

/** That of a bootstrap node, which sends no status. */
export const BOOTSTRAP_AGENT = `${AGENT_VERSION} bootstrap`

/** That of a page that is a peer. */
export const BROWSER_AGENT = `${AGENT_VERSION} browser`

/** Whether an agent version is that of this software, of whatever version. */
export function isGossipPriceAgent(agent: string | undefined): boolean {
  return agent?.startsWith('gossip-price/') === true
}

/** Whether the agent version of a peer is that of a bootstrap node. */
export function isBootstrapAgent(agent: string | undefined): boolean {
  return agent !== undefined && /^gossip-price\/\S+ bootstrap$/.test(agent)
}

/** Whether the agent version of a peer is that of a page in a browser. */
export function isBrowserAgent(agent: string | undefined): boolean {
  return agent !== undefined && /^gossip-price\/\S+ browser$/.test(agent)
}
