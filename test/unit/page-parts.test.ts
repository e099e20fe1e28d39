import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readReceiptAssets } from '../../src/api/receipt-assets.ts'
import { createReceipt } from '../../src/api/receipt.ts'
import { signedVersionJson } from '../../src/protocol/members/version-json.ts'
import { readHtmlFile } from '../../src/protocol/proofs/html-file.ts'
import { codeHashes, foreignPart } from '../../src/protocol/proofs/page-parts.ts'
import { priceFiles } from '../helpers/price-files.ts'
import { alice, attest, bob, carol, statement } from '../helpers/statements.ts'
import { firstVersion } from '../helpers/version-chains.ts'

const files = await priceFiles()
const assets = await readReceiptAssets()

/** Whether a file with valid signatures shows something else; the fault if it was changed in another way. */
function judge(html: string): boolean | string {
  try {
    const file = readHtmlFile(html) ?? assert.fail('there is a price')
    return foreignPart(html, file.signed, codeHashes(assets)) !== undefined
  } catch (error) {
    if (error instanceof RangeError) return error.message
    throw error
  }
}

type Change = readonly [text: string | RegExp, other: string]

/** All of these hide what was signed, or show something else beside it. */
const CHANGES: Readonly<Record<string, readonly Change[]>> = {
  month: [
    ['<td>3,004.25</td>', '<td>4,000.00</td>'],
    // The price of another day.
    ['<td>3,004.25</td>', '<td>3,005.25</td>'],
    ['<td>3,004.25</td>', '<td>3,005.25</td><td>3,004.25</td>'],
    ['<td>3,004.25</td>', '<td style="display:none">3,004.25</td><td>4,000.00</td>'],
    ['<td>3,004.25</td>', '<td hidden>3,004.25</td><td>4,000.00</td>'],
    ['<td>3,004.25</td>', '<td><span></span>3,004.25</td>'],
    ['</style>', 'td:nth-child(2){font-size:0}</style>'],
    ['</style>', '</style><style>td:nth-child(2)::after{content:"4000.00"}</style>'],
    ['</head>', '<link rel="stylesheet" href="https://example.com/a.css"></head>'],
    ['</head>', '<base href="https://example.com/"></head>'],
    ['</head>', '<meta http-equiv="refresh" content="0;url=https://example.com/"></head>'],
    ['</main>', '<img src="data:image/png;base64,AAAA"></main>'],
    ['</main>', '<div>3004.25</div></main>'],
    ['</main>', '<p>File made at 4000.00.</p></main>'],
    ['</main>', '<section><h2>Signed data</h2></section></main>'],
    ['</body>', '<script>document.body.textContent = 4000</script></body>'],
    ['</body>', '</body>4000.00'],
    ['<script type="module">', '<script type="module">document.title = 4000;'],
    ['<th scope="col">USD</th>', '<th scope="col">ETH</th>'],
    ['January 2025', 'January 2026'],
    ['content: "ETH-USD 2025', 'content: "4000 2025'],
    ['within 1&nbsp;%', 'within 50&nbsp;%'],
    [/(<td class="shown">23:00:00<\/td>\s*)<td class="result"><\/td>\s*<\/tr><tr>/, '$1'],
    [/<th scope="row" class="shown">2025-01-05<\/th>/, '</tr><tr>$&</tr><tr>'],
    ['<header>', '<!--> 4000.00 --><header>'],
    ['<header>', '<HEADER>'],
    ['</header>', '<p data-name="4000.00"></p></header>'],
    ['<textarea', '<textarea autofocus'],
    ['"closes">{', '"closes">{"text":"<!--<script>",'],
  ],
  // A day with a price beside those without one, which are hidden.
  'year with a new pair': [
    [/(<\/tbody>\s*<\/table>\s*<\/div>[^]*?<tbody>)\s*(<tr>[^]*?<\/tr>)/, '$2$1'],
    ['before <b>10 February 2025', 'before <b>10 February 2026'],
  ],
  price: [
    ['<strong>3,021.455 USD</strong>', '<strong>4,021.455 USD</strong>'],
    ['<strong>3,021.455 USD</strong>', '<strong style="opacity:0">3,021.455 USD</strong>'],
    ['1 January 2025 at 00:00 UTC', '2 January 2025 at 00:00 UTC'],
    ['<span>Coinbase</span>', '<span>Kraken</span>'],
    ['<b>3 signers', '<b>oslo'],
    ['<h1>', '<h1>4000.00 USD</h1><h1>'],
    [/ per\s*<span/, ' per 1000 <span'],
    ['<title>ETH-USD', '<title>BTC-USD'],
    ['class="signature">', 'class="signature">4000.00</span><span class="signature">'],
  ],
}

describe('a page', () => {
  it('shows what was signed, also with other line ends', () => {
    for (const [name, html] of files) {
      assert.equal(judge(html), false, name)
      assert.equal(judge(html.replaceAll('\n', '\r\n')), false, name)
    }
  })

  it('shows what was signed when all members have signed, and are called like the network or the source', async () => {
    const names = ['test-network', 'Coinbase', 'USD']
    const signers = [alice, bob, carol]
    const version = firstVersion(signers.map((signer, at) => [signer, names[at] ?? '']))
    const context = { disputed: false, versions: [signedVersionJson(version)] }
    assert.equal(judge(await createReceipt(attest(statement(), ...signers), context)), false)
  })

  it('can show something else after any change that leaves all signed texts in it', () => {
    for (const [name, changes] of Object.entries(CHANGES)) {
      const html = files.get(name === 'month' ? 'month with names' : name) ?? assert.fail(name)
      for (const [text, other] of changes) {
        const changed = html.replace(text, other)
        assert.notEqual(changed, html, String(text))
        assert.notEqual(judge(changed), false, other)
      }
    }
  })

  it('has to say that its prices are simulated', () => {
    const html = files.get('simulated price') ?? assert.fail()
    assert.match(String(judge(html.replace('<body class="simulated">', '<body class="">'))), /simulated/)
    assert.notEqual(judge(html.replace(/<p class="mark">[^<]*<\/p>/, '')), false)
  })
})
