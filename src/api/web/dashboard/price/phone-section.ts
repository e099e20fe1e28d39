import { encodeQR } from 'qr'
import { fetchJson } from '../../site/api-client.ts'
import { type Content, el, svg } from '../../site/ui/dom.ts'
import { createParagraph } from '../../site/ui/elements.ts'
import { buildPeerPageLink } from './peer-page-link.ts'

/** Scanners need a blank border around a QR code. It is measured in squares of the code. */
const QR_CODE_BORDER = 4

const LOCAL_ONLY_HINT =
  'This node only accepts connections from its own machine. Set GP_HTTPADDR=0.0.0.0:8080 to get a QR code for phones here.'
const SCAN_HINT =
  'Scan this code with a phone on the same network. Its browser then joins as a peer and verifies prices itself.'

/** Loads a link and a QR code for `/peer`, the page that joins the network from a browser. `pin` is the network's fingerprint. */
export async function loadPhoneSection(nodeUrl: string, pin: string): Promise<Content> {
  const { addresses } = await fetchJson<{ readonly addresses: readonly string[] }>('/v1/peers')
  const { link, isLocal } = buildPeerPageLink(nodeUrl, { addresses, pin })
  return [
    createParagraph(isLocal ? LOCAL_ONLY_HINT : SCAN_HINT),
    !isLocal && drawQrCode(link),
    el('p', {}, el('a', { href: link }, 'Follow prices as a peer in this browser')),
  ]
}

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
