import { sha256 } from '@noble/hashes/sha2.js'
import { encodeUtf8 } from '../lib/text.ts'
import type { Address } from '../protocol/address.ts'
import { type NetworkVersion, versionId } from '../protocol/members/network-version.ts'
import { type SignedVersionJson, readVersion } from '../protocol/members/version-json.ts'
import type { PageCode } from '../protocol/proofs/page-parts.ts'
import { readableMembers, readableSigners } from '../protocol/proofs/readable-text.ts'
import type { ListedSignature } from '../protocol/statement.ts'
import { Html, type HtmlValue, html } from './html.ts'

/** Those that do not apply are false. */
type Sentences = readonly (string | false)[]

export interface ReceiptPage {
  /** What a ledger can cite. It also stands below each printed page. */
  readonly title: string
  /** What the file is, as "Price receipt". */
  readonly kind: string
  /** Its network, and its id or pair. */
  readonly reference: string
  /** Classes of the body. */
  readonly marks: readonly string[]
  /** Begins with what the file says, as a whole sentence. */
  readonly head: Html
  /** Who has signed it. */
  readonly signers: readonly ListedSignature[]
  /** Who has signed records that contain it. */
  readonly recordSigners: Iterable<Address>
  /** What everybody has to know who relies on it. */
  readonly warnings: Sentences
  /** What the file proves, and what not, apart from what holds for all. */
  readonly proves: Sentences
  readonly provesNot: Sentences
  /** Several prices. */
  readonly content?: Html
  /** What only experts need, beside the signers. */
  readonly details: HtmlValue
  /** Data that the page does not show, by the id of its element. */
  readonly data: Readonly<Record<string, unknown>>
  /** The signed versions of the network, oldest first, as the HTTP API has them; none if it has none. */
  readonly versions: readonly unknown[]
  readonly assets: PageCode
}

/**
 * An HTML file that verifies itself without a connection, and compares its signers with a list of the reader. Its script is
 * `src/web/receipt/receipt.ts`.
 */
export function createReceiptPage(page: ReceiptPage): string {
  const { script, css } = page.assets
  const style = `${css}${footerStyle(page.title)}`
  const newest = newestVersion(page.versions)
  const recordSigners = Array.from(page.recordSigners, (signer) => ({ signer }))
  const named = page.signers.length > 0 ? page.signers : recordSigners
  const names = readableSigners(
    named.map(({ signer }) => signer),
    newest?.members,
  )
  const policy = `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(style)}; base-uri 'none'; form-action 'none'`
  return html`<!doctype html>
    <!-- Open this file in a browser. If you see this text there, rename the file so that its name ends with .html. -->
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta http-equiv="Content-Security-Policy" content="${policy}" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>${page.title}</title>
        ${new Html(`<style>${style}</style>`)}
      </head>
      <body class="${page.marks.join(' ')}">
        <header>
          <p>${page.kind}</p>
          <p>${page.reference}</p>
        </header>
        <main>
          ${page.head}
          <p>Signed by <b>${names}</b><span id="claim">, according to this file</span>.</p>
          <section class="verdict" id="verdict">
            ${page.warnings.map((text) => text && html`<p class="mark">${text}</p>`)}
            <div aria-live="polite">
              <h2 id="verdict-title">Not checked yet</h2>
              <p id="verdict-text">
                Open this file in a browser with JavaScript: it checks its signatures itself, without a connection. If
                this text remains there, the file is incomplete: ask for it again.
              </p>
            </div>
            <p id="stamps"></p>
            <p class="step">
              Check this file on the web site of an organisation that you know. Type its address yourself: do not take
              it from this file, or from whoever sent it.
            </p>
            <details id="trust" hidden>
              <summary>Or compare its signers here</summary>
              ${trustField(newest)}
            </details>
            <p id="verdict-time"></p>
          </section>
          <div class="scope">
            <section>
              <h3>If it is genuine, it proves</h3>
              <ul>
                ${page.proves.map((text) => text && html`<li>${text}</li>`)}
                <li>Each signer has agreed only to what was close to its own price: by default, within 1&nbsp;%.</li>
              </ul>
            </section>
            <section>
              <h3>It does not prove</h3>
              <ul>
                ${page.provesNot.map((text) => text && html`<li>${text}</li>`)}
                <li>Who the signers are. Anybody can sign, under any name.</li>
              </ul>
            </section>
          </div>
          ${page.content}
          <details class="expert">
            <summary>Signatures and technical data</summary>
            ${signersSection('signers', page.signers, newest)}
            ${signersSection('record-signers', recordSigners, newest)} ${page.details}
          </details>
        </main>
        ${Object.entries(newest === undefined ? page.data : { ...page.data, versions: page.versions }).map(([id, data]) => dataElement(id, data))}
        <!-- With @noble/secp256k1 and @noble/hashes: MIT License, (c) Paul Miller, https://paulmillr.com -->
        ${new Html(`<script type="module">${script}</script>`)}
      </body>
    </html> `.text
}

export function newestVersion(items: readonly unknown[]): NetworkVersion | undefined {
  const version = readVersion((items.at(-1) as Partial<SignedVersionJson> | undefined)?.version)
  return 'fault' in version ? undefined : version
}

/** By whom the reader knows the signers: a list, or in a network with signed versions one hash, from which all members follow. */
function trustField(newest: NetworkVersion | undefined): Html {
  const field = html`<textarea id="list" spellcheck="false" placeholder="0x…" aria-describedby="list-help"></textarea>`
  if (newest === undefined) {
    return html`
      <label for="list">Signers that you trust</label>
      <p id="list-help">
        Ask the organisations that sign for the addresses of their signers, and paste them here. Do not take them from
        this file or its sender.
      </p>
      ${field}
      <label for="minimum">Signatures needed</label>
      <input id="minimum" type="number" min="1" max="999" value="3" />
    `
  }
  return html`
    <label for="list">Fingerprint of the network ${newest.network}</label>
    <p id="list-help">
      Ask one of its members for it, at an address or telephone number that you know, and paste it here. They are
      <b>${readableMembers(newest)}</b>, and find it on the page of their node, under “Network”. On the telephone,
      compare it with <span class="hash">${versionId(newest)}</span>
    </p>
    ${field}
  `
}

const HEADINGS = { signers: 'Signers', 'record-signers': 'Signers of the whole day' } as const

/** The script shows which of them the reader trusts. */
function signersSection(
  id: keyof typeof HEADINGS,
  signers: readonly { readonly signer: Address; readonly signature?: string }[],
  newest: NetworkVersion | undefined,
): Html | '' {
  if (signers.length === 0) return ''
  const names = new Map(newest?.members.map(({ signer, name }) => [signer, name]))
  return html`<section>
    <h3>${HEADINGS[id]}</h3>
    <ol id="${id}" class="signers">
      ${signers.map(({ signer, signature }) => {
        // Released programs take all others of the class for signers of a price.
        const kind = signature === undefined ? 'signer confirmed' : 'signer'
        return html`<li>
          <span class="name">${names.get(signer)}</span>
          <span class="${kind}">${signer}</span>
          <span class="result"></span>
          ${signature && html`<span class="signature">${signature}</span>`}
        </li>`
      })}
    </ol>
  </section>`
}

function footerStyle(text: string): string {
  const font = 'font: 7pt system-ui, sans-serif'
  const left = `@bottom-left { ${font}; content: "${text.replaceAll(/[^\w .,:-]/g, '')}" }`
  return `@page { ${left} @bottom-right { ${font}; content: counter(page) " / " counter(pages) } }`
}

export function dataElement(id: string, data: unknown): Html {
  // Nothing in it can end the element.
  const text = JSON.stringify(data).replaceAll('<', String.raw`\u003c`)
  return new Html(`<script type="application/json" id="${id}">${text}</script>`)
}

export function hashOf(text: string): string {
  return `'sha256-${btoa(String.fromCharCode(...sha256(encodeUtf8(text))))}'`
}
