import { isErr } from '../lib/result.ts'
import { asSentence, counted } from '../lib/text.ts'
import type { Membership } from '../members/membership.ts'
import { type Named, addCommand, reachText } from '../members/network-text.ts'
import { type Address, checksumAddress } from '../protocol/address.ts'
import { parseInvitation } from '../protocol/members/invitation.ts'
import { isSimulatedNetwork } from '../protocol/network.ts'
import { type Html, type HtmlValue, html } from './html.ts'
import { renderSiteHeader } from './site-header.ts'

/**
 * The page of a node whose network has no members yet: how others join, who asks to, and how the founder adds them. Its
 * script, `src/web/dashboard/waiting-room.ts`, keeps it up to date until it becomes the dashboard.
 */
export function waitingRoomPage(membership: Membership): string {
  const { network, own, requests, pending, invitation } = membership
  const [founding] = pending
  const named = founding?.change.members ?? []
  const asking = requests.filter(({ signer }) => !named.some((member) => member.signer === signer))
  const presence = (signer: Address): string =>
    signer === own ? 'this node' : membership.online.includes(signer) ? 'connected' : 'not connected'
  const signature = (signer: Address): string =>
    founding?.signedBy?.includes(signer) === true ? '✓ signed' : `not signed yet, ${presence(signer)}`
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>${network} · gossip-price</title>
        <link rel="icon" href="favicon.svg" type="image/svg+xml" />
        <link rel="preload" href="inter-latin-wght-normal.woff2" as="font" type="font/woff2" crossorigin />
        <link rel="stylesheet" href="style.css" />
        <script src="early.js"></script>
        <script type="module" src="waiting-room.js"></script>
        <noscript><meta http-equiv="refresh" content="5" /></noscript>
      </head>
      <body>
        ${renderSiteHeader({ isSimulated: isSimulatedNetwork(network) })}
        <main id="waiting-room">
          <h1>${network} waits for its first members</h1>
          <p>${nextStep(membership)} This page then becomes the dashboard by itself.</p>
          <h2>Invitation</h2>
          ${invitationParts(invitation)}
          ${named.length > 0 && [html`<h2>First members</h2>`, nodeTable(named, signature)]}
          <h2>Who asks to join</h2>
          ${asking.length === 0 ? html`<p>Nobody ${named.length === 0 ? 'yet' : 'else'}.</p>` : nodeTable(asking, presence)}
          ${commandParts(membership, asking)}
          <p class="soft">This node: <span class="address">${checksumAddress(own)}</span></p>
        </main>
      </body>
    </html> `.text
}

/** What has to happen next, a sentence. */
function nextStep({ current, pending, online }: Membership): string {
  if (pending.length > 0) return 'It begins when the nodes of all its first members have signed that.'
  if (current !== undefined) return 'Invite them, and add them once they ask to join.'
  return online.length === 0
    ? 'This node asks to join, and has not reached the founder yet: the node of the founder must run, and accept connections from here.'
    : 'This node asks to join. The founder sees that, and has to add it.'
}

function invitationParts(text: string): HtmlValue {
  const invitation = parseInvitation(text)
  if (isErr(invitation) || invitation.networkKey !== undefined) {
    const secret = 'The invitation contains the key of the network, so no page shows it. This command prints it:'
    return command(secret, 'gossip-price network invite')
  }
  const limit = reachText(invitation)
  return [
    command('Others join with this command, and can add --name with what to call them.', `gossip-price join ${text}`),
    limit && html`<p class="notice">${asSentence(limit)}</p>`,
  ]
}

/** The script adds a button that copies it. */
function command(explanation: string, text: string): Html {
  return html`<section class="copy-block">
    <p>${explanation}</p>
    <pre tabindex="0" aria-label="Command">${text}</pre>
  </section>`
}

/** The command by which the founder adds those who are connected, once they are enough. */
function commandParts({ current, online }: Membership, asking: readonly Named[]): HtmlValue {
  if (current === undefined || asking.length === 0) return []
  const connected = asking.filter(({ signer }) => online.includes(signer))
  const missing = current.minimum - current.members.length - connected.length
  return missing > 0
    ? html`<p>
        A price needs ${counted(current.minimum, 'signature')}: ${counted(missing, 'more member')} must ask first.
      </p>`
    : html`<h2>Add them</h2>
        ${command('When all first members are in the list, run this on the machine of this node:', addCommand(current, connected))}`
}

function nodeTable(nodes: readonly Named[], stateOf: (signer: Address) => string): Html {
  const rows = nodes.map(
    ({ signer, name }) =>
      html`<tr>
        <th scope="row">
          <bdi>${name || 'without a name'}</bdi> <span class="address">${checksumAddress(signer)}</span>
        </th>
        <td>${stateOf(signer)}</td>
      </tr>`,
  )
  return html`<table>
    <thead>
      <tr>
        <th scope="col">Node</th>
        <th scope="col">State</th>
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}
