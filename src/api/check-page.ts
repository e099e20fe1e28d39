import { LAST_ROUND } from '../protocol/days/day-record.ts'
import { signedVersionJson } from '../protocol/members/version-json.ts'
import { isSimulatedNetwork } from '../protocol/network.ts'
import { codeHashes } from '../protocol/proofs/page-parts.ts'
import { readableSigners } from '../protocol/proofs/readable-text.ts'
import { reportedSignerSet } from '../protocol/signer-set.ts'
import { Html, html } from './html.ts'
import type { NodeView } from './node-view.ts'
import { readBuilt, readReceiptAssets } from './receipt-assets.ts'
import { dataElement, hashOf, newestVersion } from './receipt-page.ts'
import { type ApiResponse, HTML_TYPE } from './route.ts'
import type { ApiJson } from './schemas.ts'
import { type SiteHeaderOptions, renderSiteHeader } from './site-header.ts'

/** What the page knows: members of `/v1/network`, and `/v1/network/versions`. */
export type CheckedNetwork = Pick<ApiJson<'Network'>, 'network' | 'client'> & {
  /** Missing in responses from release 0.4. */
  readonly stampRoots?: readonly string[]

  readonly versions: readonly unknown[]
}

export interface CheckPageData extends CheckedNetwork {
  /** See `FileReader`. */
  readonly pageCode: readonly string[]
}

/**
 * The page that checks files with prices: one file, for a node or any other web server, which works without a connection. Its
 * script is `src/web/check/main.ts`.
 *
 * @param navigation - left out for the offline file, which has no other pages to link to
 * @returns its text, and its Content-Security-Policy, by which it cannot send anything
 */
export async function createCheckPage(
  network: CheckedNetwork,
  navigation: Pick<SiteHeaderOptions, 'page' | 'isBootstrap'> = {},
): Promise<{ readonly text: string; readonly policy: string }> {
  const [script, style] = [await readBuilt('check/check.js'), await readBuilt('check/style.css')]
  // Its typeface is in it, and need not be waited for.
  const css = style.replaceAll('font-display:optional', 'font-display:block')
  const policy = `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(css)}; font-src data:; base-uri 'none'; form-action 'none'`
  const data: CheckPageData = { ...network, pageCode: codeHashes(await readReceiptAssets()) }
  const fingerprint = network.client?.pin
  const logo = new Html(await readBuilt('dashboard/favicon.svg'))
  const header = renderSiteHeader({ ...navigation, isSimulated: isSimulatedNetwork(network.network), logo })
  const { text } = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta http-equiv="Content-Security-Policy" content="${policy}" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>Check a file with prices</title>
        ${new Html(`<style>${css}</style>`)}
      </head>
      <body>
        ${header}
        <main>
          <h1>Is this price genuine?</h1>
          <p class="soft">${describeSigners(network)}</p>
          <p id="broken">This page needs JavaScript and a current browser. If this text stays, use another browser.</p>
          <p id="summary" role="status" tabindex="-1"></p>
          <div id="results"></div>
          <label class="drop-zone" id="drop" hidden>
            <strong>Drop files here</strong>
            <span class="soft">A receipt, a list of daily prices or a proof of payments</span>
            <span class="button primary">Choose files</span>
            <input type="file" id="files" class="visually-hidden" multiple />
            <span class="soft">Files stay in your browser: this page cannot send anything.</span>
          </label>
        </main>
        ${fingerprint && html`<footer>Fingerprint of the network: <code>${fingerprint}</code></footer>`}
        ${dataElement('network', data)} ${new Html(`<script type="module">${script}</script>`)}
      </body>
    </html> `
  return { text, policy }
}

/** The page that checks files, as a node serves it. */
export async function checkPageResponse(view: NodeView): Promise<ApiResponse> {
  const { network, client, stampRoots, role } = view.describe()
  const versions = view.versions().map(signedVersionJson)
  const { text, policy } = await createCheckPage(
    { network, client, stampRoots, versions },
    { page: 'check', isBootstrap: role === 'bootstrap' },
  )
  return { type: HTML_TYPE, body: text, headers: { 'content-security-policy': `${policy}; frame-ancestors 'none'` } }
}

function describeSigners({ network, client, versions }: CheckedNetwork): string {
  if (client === null) return `This page does not know who signs prices of ${network}.`
  const members = newestVersion(versions)?.members.filter(({ toRound }) => toRound === 0) ?? []
  const listed = reportedSignerSet(client.signers ?? null).signersAt(LAST_ROUND)
  const signers = client.pin === undefined ? listed : members.map(({ signer }) => signer)
  return `This page checks files with prices of the network ${network}, which are signed by ${readableSigners(signers, members)}.`
}
