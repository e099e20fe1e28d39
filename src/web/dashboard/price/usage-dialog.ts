import { fetchJson } from '../state/api-client.ts'
import type { Network } from '../state/api-types.ts'
import { createCopyBlock, createParagraph } from '../ui/dialog.ts'
import { type Content, el, svg } from '../ui/dom.ts'
import { encodeQR } from 'qr'
import { buildPeerPageLink } from './peer-page-link.ts'

/** The programs in `examples/`, in the order in which they are shown. */
const EXAMPLES = [
  ['invoice.js', 'JavaScript'],
  ['prices.ipynb', 'Python'],
  ['receipt.sh', 'Shell'],
  ['feed.test.js', 'Smart contracts'],
] as const

/** How to read the newest price, ready to be copied. */
export async function loadUsageExamples(network: Network, pair: string): Promise<Content> {
  const node = new URL('.', location.href).href
  const isPair = `network = ${quoteSqlString(network.network)} AND pair = ${quoteSqlString(pair)}`
  return [
    network.simulated && createParagraph('These prices are simulated. Use them only for testing.'),
    createParagraph('Prices are exact decimal strings. Parse them as decimals, not as floating-point numbers.'),
    createCopyBlock('curl', `curl '${node}v1/prices/latest?pair=${encodeURIComponent(pair)}'`),
    createCopyBlock('SQL', `SELECT price, time FROM current_price\nWHERE ${isPair};`),
    await loadPhoneSection(node, network),
    await loadVerifyingExamples(node, network, pair),
    el('p', {}, 'For all routes, events and proof formats, see the ', el('a', { href: 'docs' }, 'API reference'), '.'),
  ]
}

/** Programs that verify the signatures. In an open network there is no list of signers to verify them with. */
async function loadVerifyingExamples(
  node: string,
  { network, signers, constants, client }: Network,
  pair: string,
): Promise<Content> {
  if (!signers || client === null) return []
  const code = await fetchJson<Readonly<Record<string, string>>>('/examples.json')
  const { intervalMs = 0, minimumSigners = 0, pairs = [] } = constants ?? {}
  const options = JSON.stringify({ nodes: [node], ...client }, undefined, 2)
  const variables = [
    `export NODES='${node.replace(/\/$/, '')}' NETWORK='${network}'`,
    `export PAIR='${pair}' INTERVAL=${intervalMs / 1_000} MINIMUM=${minimumSigners}`,
    `export SIGNERS='${signers.join(',')}'`,
  ]
  return [
    el('h3', {}, 'Programs that verify the signatures'),
    createCopyBlock(
      'Verified price in JavaScript',
      `import { latestPrice } from 'gossip-price/client'\n\nconst { price } = await latestPrice(${JSON.stringify(pair)}, ${options})`,
    ),
    createParagraph(
      'Save a program in an empty directory, and set these variables in a terminal there. The first lines of the program say what to install. ' +
        'The list of signers comes from this node, so compare it with one that you trust.',
    ),
    createCopyBlock('Variables', variables.join('\n')),
    ...EXAMPLES.filter(([name]) => name !== 'invoice.js' || pairs.includes('ETH-USD')).map(([name, title]) =>
      createCopyBlock(`${title}: ${name.replace('.ipynb', '.py')}`, code[name]?.trim() ?? ''),
    ),
  ]
}

function quoteSqlString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

const QR_CODE_BORDER = 4

/** A link and a QR code for the page of browser peers; none while the hash of the network is unknown. */
async function loadPhoneSection(node: string, { pin }: Network): Promise<Content> {
  if (typeof pin !== 'string') return []
  const { addresses } = await fetchJson<{ readonly addresses: readonly string[] }>('/v1/peers')
  const { link, isLocal } = buildPeerPageLink(node, { addresses, pin })
  const text = isLocal
    ? 'This node only accepts connections from its own machine. Set GP_HTTPADDR=0.0.0.0:8080 to get a QR code for phones here.'
    : 'Scan this code with a phone on the same network. Its browser then joins as a peer and verifies prices itself.'
  return [
    el('h3', {}, 'Follow prices on a phone'),
    createParagraph(text),
    !isLocal && drawQrCode(link),
    el('p', {}, el('a', { href: link }, 'Open it in this browser')),
  ]
}

function drawQrCode(text: string): SVGElement {
  const rows = encodeQR(text, 'raw', { ecc: 'low', border: QR_CODE_BORDER })
  const d = rows.flatMap((row, y) => row.flatMap((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : []))).join('')
  const viewBox = `0 0 ${rows.length} ${rows.length}`
  const attributes = { class: 'qr-code', viewBox, role: 'img', 'aria-label': 'QR code of the link below' }
  return svg('svg', attributes, svg('path', { d }))
}
