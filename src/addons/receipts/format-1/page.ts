/** The layout that all files of format 1 share. FROZEN: see `markup.ts`. */
import type { Address } from '../../../protocol/address.ts'
import type { Member } from '../../../protocol/members/network-version.ts'
import type { ListedSignature } from '../../../protocol/statement.ts'
import { Markup, joinLines, markFact, markup } from './markup.ts'
import { STYLE, renderFooterStyle } from './style.ts'

/** What every template needs in addition to its prices. */
export interface TemplateContext {
  /** The members in the file's newest member list. Empty if the file has no list. */
  readonly members: readonly Member[]
  /** The JSON of each data block, by the id of its element. It must not contain `<`. */
  readonly blocks: ReadonlyMap<string, string>
}

interface Page extends TemplateContext {
  readonly title: string
  /** The kind of document, such as "Price receipt". */
  readonly heading: string
  readonly reference: string
  readonly isSimulated: boolean
  readonly headline: Markup
  readonly warnings: readonly (Markup | false)[]
  /** The signers that the status line counts and names. */
  readonly signers: readonly Address[]
  readonly content: Markup | false
  readonly detailsLabel: string
  /** They follow the `details` element instead of being inside it, because not all browsers can print a closed one. */
  readonly details: readonly (Markup | false)[]
}

/** The status line names at most this many signers. The details list all of them. */
const MAX_NAMES_IN_STATUS = 6

/** This block identifies the format. It goes in the head, so that a truncated file is still recognized. */
const INFO_BLOCK = 'file-info'

/** A reader may find the file in an archive years later, so it names the software that can check it. */
const HOW_TO_VERIFY = markup`<h2>How to verify</h2>
<p>This file was created with gossip-price. Members of the network serve the /check page on their nodes. You can also use a saved copy of that page, or the command <b>gossip-price verify</b>. Get the network's fingerprint or list of signers from a member that you know, never from this file or its sender.</p>`

export function renderPage(page: Page): string {
  const blockIds = [...page.blocks.keys()]
  const renderBlock = (id: string): Markup =>
    markup`<script type="application/json" id="${id}">${new Markup(page.blocks.get(id) ?? '')}</script>`
  return markup`<!doctype html>
<!-- Open this file in a browser. If the browser shows this text, rename the file so that its name ends in .html. -->
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="format-detection" content="telephone=no, date=no">
${renderBlock(INFO_BLOCK)}
<title data-fact="title">${page.title}</title>
<style>${new Markup(STYLE + renderFooterStyle(page.title))}</style>
</head>
<body class="${page.isSimulated ? 'simulated' : 'real'}">
<header>
<b>${page.heading}</b>
<span data-fact="reference" class="soft">${page.reference}</span>
</header>
<main>
<h1>${page.headline}</h1>
${joinLines([...page.warnings, renderStatus(page)])}
<p class="instruction"><b>To verify this file,</b> drop it on the <b>/check</b> page of an organization that you trust. Type the address yourself instead of following the sender's link.</p>
<p class="printed"><b>A printout or PDF can't be verified.</b> Only the original .html file can be checked. Ask the sender for it, and drop it on the <b>/check</b> page of an organization that you trust.</p>
${page.content}
<details><summary>${page.detailsLabel}</summary></details>
<div class="details">
${joinLines([...page.details, HOW_TO_VERIFY])}
</div>
</main>
${joinLines(blockIds.filter((id) => id !== INFO_BLOCK).map(renderBlock))}
</body>
</html>
`.html
}

/** Each name gets a frame, so that a name can't pass for a part of the sentence. */
function renderStatus({ signers, members }: Page): Markup {
  const count = markFact('number of signers', `${signers.length} ${signers.length === 1 ? 'signer' : 'signers'}`)
  const names = signers.flatMap((signer) => findName(signer, members) ?? []).slice(0, MAX_NAMES_IN_STATUS)
  if (names.length === 0) return markup`<p class="status">Signed by ${count}.</p>`
  const separator = names.length === signers.length ? ':' : ', including'
  return markup`<p class="status">Signed by ${count}${separator}\n${joinLines(names.map(renderName))}</p>`
}

/** Lists the signers of a price. Releases 0.2 to 0.5 read the classes `signer` and `signature`. */
export function renderSignatures(signatures: readonly ListedSignature[], members: readonly Member[]): Markup {
  const items = signatures.map(({ signer, signature }) => {
    const address = markup`<span data-fact="signer" class="signer">${signer}</span>`
    const value = markup`<span data-fact="signature" class="signature">${signature}</span>`
    return markup`<li>${renderOptionalName(signer, members)}${address} ${value}</li>`
  })
  return markup`<ol>\n${joinLines(items)}\n</ol>`
}

/** Lists the signers of daily records, whose signatures are only in the data blocks. */
export function renderSigners(signers: readonly Address[], members: readonly Member[]): Markup {
  const items = signers.map((signer) => {
    const address = markup`<span data-fact="signer" class="address">${signer}</span>`
    return markup`<li>${renderOptionalName(signer, members)}${address}</li>`
  })
  return markup`<ol>\n${joinLines(items)}\n</ol>`
}

export const LIMITS = markup`<p>Signers sign only prices that are close to what they observed at the source themselves. Signatures don't prove that the source reported the true market price.</p>
<p>Anyone can create signing keys and choose names for them. Until you have verified this file, its signers and their names are unconfirmed.</p>`

function renderOptionalName(signer: Address, members: readonly Member[]): Markup | false {
  const name = findName(signer, members)
  return name !== undefined && markup`${renderName(name)} `
}

function renderName(name: string): Markup {
  return markup`<bdi data-fact="signer name">${name}</bdi>`
}

function findName(signer: Address, members: readonly Member[]): string | undefined {
  const name = members.findLast((member) => member.signer === signer)?.name
  return name === '' ? undefined : name
}
