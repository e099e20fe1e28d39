import { isErr } from '../../lib/result.ts'
import { toSentence, formatCount } from '../../lib/text.ts'
import type { Membership } from '../../members/membership.ts'
import { type NamedSigner, formatAddCommand, getInvitationReachWarning } from '../../members/network-descriptions.ts'
import { type Address, toChecksumAddress } from '../../protocol/address.ts'
import { parseInvitation } from '../../protocol/members/invitation.ts'
import { isSimulatedNetwork } from '../../protocol/network.ts'
import { type Html, type HtmlValue, html } from './html.ts'
import { renderSiteHeader } from './site-header.ts'

/**
 * The page of a node whose network has no members yet: how others join, who asks to, and how the founder adds them. Its
 * script, `src/web/dashboard/waiting-room.ts`, keeps it up to date until it becomes the dashboard.
 */
export function renderWaitingRoomPage(membership: Membership): string {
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
          <p>${describeNextStep(membership)} This page then becomes the dashboard by itself.</p>
          <h2>Invitation</h2>
          ${renderInvitation(invitation)}
          ${named.length > 0 && [html`<h2>First members</h2>`, renderNodeTable(named, signature)]}
          <h2>Who asks to join</h2>
          ${asking.length === 0 ? html`<p>Nobody ${named.length === 0 ? 'yet' : 'else'}.</p>` : renderNodeTable(asking, presence)}
          ${renderAddCommand(membership, asking)}
          <p class="soft">This node: <span class="address">${toChecksumAddress(own)}</span></p>
        </main>
      </body>
    </html> `.text
}

/** What has to happen next, a sentence. */
function describeNextStep({ current, pending, online }: Membership): string {
  if (pending.length > 0) return 'It begins when the nodes of all its first members have signed that.'
  if (current !== undefined) return 'Invite them, and add them once they ask to join.'
  return online.length === 0
    ? 'This node asks to join, and has not reached the founder yet: the node of the founder must run, and accept connections from here.'
    : 'This node asks to join. The founder sees that, and has to add it.'
}

function renderInvitation(text: string): HtmlValue {
  const invitation = parseInvitation(text)
  if (isErr(invitation) || invitation.networkKey !== undefined) {
    const secret = 'The invitation contains the key of the network, so no page shows it. This command prints it:'
    return renderCommand(secret, 'gossip-price network invite')
  }
  const limit = getInvitationReachWarning(invitation)
  return [
    renderCommand(
      'Others join with this command, and can add --name with what to call them.',
      `gossip-price join ${text}`,
    ),
    limit && html`<p class="notice">${toSentence(limit)}</p>`,
  ]
}

/** The script adds a button that copies it. */
function renderCommand(explanation: string, text: string): Html {
  return html`<section class="copy-block">
    <p>${explanation}</p>
    <pre tabindex="0" aria-label="Command">${text}</pre>
  </section>`
}

/** The command by which the founder adds those who are connected, once they are enough. */
function renderAddCommand({ current, online }: Membership, asking: readonly NamedSigner[]): HtmlValue {
  if (current === undefined || asking.length === 0) return []
  const connected = asking.filter(({ signer }) => online.includes(signer))
  const missing = current.minimum - current.members.length - connected.length
  return missing > 0
    ? html`<p>
        A price needs ${formatCount(current.minimum, 'signature')}: ${formatCount(missing, 'more member')} must ask
        first.
      </p>`
    : html`<h2>Add them</h2>
        ${renderCommand('When all first members are in the list, run this on the machine of this node:', formatAddCommand(current, connected))}`
}

function renderNodeTable(nodes: readonly NamedSigner[], stateOf: (signer: Address) => string): Html {
  const rows = nodes.map(
    ({ signer, name }) =>
      html`<tr>
        <th scope="row">
          <bdi>${name || 'without a name'}</bdi> <span class="address">${toChecksumAddress(signer)}</span>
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
