import { dirname } from 'node:path'
import manifest from '../package.json' with { type: 'json' }

/** The version of this package. */
export const VERSION = manifest.version

/** The directory that contains package.json, whether the code runs from `src/` or from `dist/`. */
export const PACKAGE_DIRECTORY = dirname(import.meta.dirname)

/** Whether a package manager has installed this program. Otherwise, it runs from a clone or in our image. */
export const IS_INSTALLED = /[\\/]node_modules$/.test(dirname(PACKAGE_DIRECTORY))

/** The agent string with which a signing node identifies itself to its peers, in libp2p's identify protocol. */
export const AGENT_VERSION = `gossip-price/${VERSION}`

/** The agent string of a bootstrap node. Bootstrap nodes send no status messages, so this is how peers recognize them. */
export const BOOTSTRAP_AGENT = `${AGENT_VERSION} bootstrap`

/** The agent string of a web page that joins the network as a peer. */
export const BROWSER_AGENT = `${AGENT_VERSION} browser`

/** Whether a peer runs any release of gossip-price. */
export function isGossipPriceAgent(agent: string | undefined): boolean {
  return agent?.startsWith('gossip-price/') === true
}

export function isBootstrapAgent(agent: string | undefined): boolean {
  return agent !== undefined && /^gossip-price\/\S+ bootstrap$/.test(agent)
}

export function isBrowserAgent(agent: string | undefined): boolean {
  return agent !== undefined && /^gossip-price\/\S+ browser$/.test(agent)
}
