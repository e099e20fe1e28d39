import { encodeQR } from 'qr'
import { fetchJson } from '../state/api-client.ts'
import type { Network } from '../state/api-types.ts'
import { type Content, el, svg } from '../ui/dom.ts'
import { createCopyBlock, createParagraph } from '../ui/elements.ts'
import { buildPeerPageLink } from './peer-page-link.ts'

/** The programs from `examples/` that the dialog shows, in order. The build copies their code to `examples.json`. */
const EXAMPLES = [
  { file: 'invoice.js', title: 'JavaScript', requiredPair: 'ETH-USD' },
  { file: 'prices.ipynb', title: 'Python' },
  { file: 'receipt.sh', title: 'Shell' },
  { file: 'feed.test.js', title: 'Smart contracts' },
]

/** Scanners need a blank border around a QR code. It is measured in squares of the code. */
const QR_CODE_BORDER = 4

/** Loads the content of the "Use this price" dialog: examples that read prices from this node, ready to be copied. */
export async function loadUsageExamples(network: Network, pair: string): Promise<Content> {
  const nodeUrl = new URL('.', location.href).href
  const sqlCondition = `network = ${quoteSqlString(network.network)} AND pair = ${quoteSqlString(pair)}`
  return [
    network.simulated && createParagraph('These prices are simulated. Use them only for testing.'),
    createParagraph('Prices are exact decimal strings. Parse them as decimals, not as floating-point numbers.'),
    createCopyBlock('curl', `curl '${nodeUrl}v1/prices/latest?pair=${encodeURIComponent(pair)}'`),
    createCopyBlock('SQL', `SELECT price, time FROM current_price\nWHERE ${sqlCondition};`),
    await loadPhoneSection(nodeUrl, network),
    await loadVerifyingExamples(nodeUrl, network, pair),
    el('p', {}, 'For all routes, events and proof formats, see the ', el('a', { href: 'docs' }, 'API reference'), '.'),
  ]
}

function quoteSqlString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/** Loads the example programs that verify signatures. */
async function loadVerifyingExamples(
  nodeUrl: string,
  { network, signers, constants, client: trustOptions }: Network,
  pair: string,
): Promise<Content> {
  // An open network has no list of signers to verify against.
  if (!signers || trustOptions === null) return []
  const codeByFile = await fetchJson<Readonly<Record<string, string>>>('/examples.json')
  const { intervalMs = 0, minimumSigners = 0, pairs = [] } = constants ?? {}

  const clientOptions = JSON.stringify({ nodes: [nodeUrl], ...trustOptions }, undefined, 2)
  const clientSnippet = [
    '// To install this package, see "JavaScript and TypeScript" in docs/clients.md.',
    "import { latestPrice } from 'gossip-price-client'",
    '',
    `const { price } = await latestPrice(${JSON.stringify(pair)}, ${clientOptions})`,
  ]
  const variables = [
    `export NODES='${nodeUrl.replace(/\/$/, '')}' NETWORK='${network}'`,
    `export PAIR='${pair}' INTERVAL=${intervalMs / 1_000} MINIMUM=${minimumSigners}`,
    `export SIGNERS='${signers.join(',')}'`,
  ]

  const programs: HTMLElement[] = []
  for (const { file, title, requiredPair } of EXAMPLES) {
    if (requiredPair !== undefined && !pairs.includes(requiredPair)) continue
    // The build has turned the notebook's code cells into a script.
    const displayedName = file.replace('.ipynb', '.py')
    programs.push(createCopyBlock(`${title}: ${displayedName}`, codeByFile[file]?.trim() ?? ''))
  }

  return [
    el('h3', {}, 'Programs that verify the signatures'),
    createCopyBlock('Verified price in JavaScript', clientSnippet.join('\n')),
    createParagraph(
      'Save a program in an empty directory, and set these variables in a terminal there. The first lines of the program say what to install. ' +
        'The list of signers comes from this node, so compare it with one that you trust.',
    ),
    createCopyBlock('Variables', variables.join('\n')),
    programs,
  ]
}

/** Loads a link and a QR code for `/peer`, the page that joins the network from a browser. It requires the network's fingerprint (`pin`). */
async function loadPhoneSection(nodeUrl: string, { pin }: Network): Promise<Content> {
  if (typeof pin !== 'string') return []
  const { addresses } = await fetchJson<{ readonly addresses: readonly string[] }>('/v1/peers')
  const { link, isLocal } = buildPeerPageLink(nodeUrl, { addresses, pin })
  return [
    el('h3', {}, 'Follow prices on a phone'),
    createParagraph(isLocal ? LOCAL_ONLY_HINT : SCAN_HINT),
    !isLocal && drawQrCode(link),
    el('p', {}, el('a', { href: link }, 'Open it in this browser')),
  ]
}

const LOCAL_ONLY_HINT =
  'This node only accepts connections from its own machine. Set GP_HTTPADDR=0.0.0.0:8080 to get a QR code for phones here.'
const SCAN_HINT =
  'Scan this code with a phone on the same network. Its browser then joins as a peer and verifies prices itself.'

function drawQrCode(link: string): SVGElement {
  const rows = encodeQR(link, 'raw', { ecc: 'low', border: QR_CODE_BORDER })
  let darkSquares = ''
  for (const [y, row] of rows.entries()) {
    for (const [x, isDark] of row.entries()) {
      if (isDark) darkSquares += `M${x} ${y}h1v1h-1z`
    }
  }

  const viewBox = `0 0 ${rows.length} ${rows.length}`
  const attributes = { class: 'qr-code', viewBox, role: 'img', 'aria-label': 'QR code of the link below' }
  return svg('svg', attributes, svg('path', { d: darkSquares }))
}
