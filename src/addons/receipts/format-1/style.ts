/** The stylesheet of format 1. FROZEN: see `markup.ts`. */
export const STYLE = `
:root { --paper: #fff; --panel: #f4f3ef; --ink: #1d1c1a; --soft: #5f5c55; --rule: #d9d6ce; --mark: #fbeecb; --mark-ink: #533b00; }
@media screen and (prefers-color-scheme: dark) {
  :root { --paper: #141514; --panel: #222421; --ink: #eeebe4; --soft: #aaa69d; --rule: #3a3c37; --mark: #3b2f10; --mark-ink: #f3dfa8; color-scheme: dark; }
}
* { box-sizing: border-box; margin: 0; padding: 0; }
html { background: var(--paper); color: var(--ink); font: 100%/1.5 system-ui, sans-serif; -webkit-text-size-adjust: 100%; }
body { max-width: 52rem; margin: 0 auto; padding: 1.5rem 1.25rem 3rem; overflow-wrap: anywhere; }
header { display: flex; flex-wrap: wrap; justify-content: space-between; align-items: baseline; gap: 0 1rem; padding-bottom: 0.6rem; border-bottom: 2px solid; }
header b { font-weight: 600; }
main > * { margin-top: 1rem; }
h1 { margin: clamp(1.25rem, 4vw, 2.5rem) 0 1.25rem; font-size: clamp(1.35rem, 5.6vw, 2.1rem); font-weight: 400; line-height: 1.3; }
h1 > * { display: inline-block; }
h2, summary, caption { font-size: 1em; font-weight: 600; text-align: left; }
h2 { margin: 1.4rem 0 0.4rem; }
h2 ~ p { margin-top: 0.5rem; }
.soft, dt, thead th { color: var(--soft); }
.soft, details, .details { font-size: 0.875rem; }
.mark, .instruction, .printed { padding: 0.7rem 1rem; border-radius: 0.4rem; }
.mark { border-left: 0.35rem solid; background: var(--mark); color: var(--mark-ink); font-weight: 600; }
.instruction { background: var(--panel); font-size: 0.9375rem; }
.printed { display: none; border: 1px solid; }
.status bdi { display: inline-block; max-width: 100%; margin: 0.15rem 0; padding: 0 0.5rem; overflow: hidden; border: 1px solid var(--rule); border-radius: 0.3rem; font-weight: 600; vertical-align: middle; }
details { margin-top: 1.5rem; padding-top: 0.7rem; border-top: 1px solid var(--rule); }
summary { cursor: pointer; }
@media screen {
  details:not([open]) + .details { display: none; }
}
dl { display: grid; grid-template-columns: max-content minmax(0, 1fr); gap: 0.2rem 1.3rem; }
ol { list-style: none; }
ol li { padding: 0.4rem 0; border-bottom: 1px solid var(--rule); }
ol li > * { display: block; overflow: hidden; }
ol bdi { font-weight: 600; text-align: left; }
.signer, .signature, .address, #proposer, #id { font-family: ui-monospace, Menlo, Consolas, monospace; font-size: 0.92em; }
.signature { color: var(--soft); font-size: 0.8em; }
table { width: 100%; border-collapse: collapse; font-size: 0.875rem; font-variant-numeric: tabular-nums; }
th, td { padding: 0.15rem 0 0.15rem 0.6rem; border-bottom: 1px solid var(--rule); font-weight: 400; text-align: right; vertical-align: top; overflow-wrap: normal; }
th:first-of-type { padding-left: 0; text-align: left; }
.amount { overflow-wrap: anywhere; }
small { color: var(--soft); font-size: 0.85em; white-space: nowrap; }
.months { display: flex; flex-wrap: wrap; align-items: start; gap: 1.5rem; margin-top: 1.5rem; }
.months table { width: auto; min-width: calc(33.3% - 1rem); font-size: 0.8rem; }
.months tbody th { white-space: nowrap; }
@media screen and (max-width: 600px) {
  .months table { width: 100%; font-size: 0.875rem; }
  .times tr { display: grid; grid-template-columns: 11rem minmax(0, 1fr); padding: 0.3rem 0; border-bottom: 1px solid var(--rule); }
  .times th, .times td { padding: 0; border: 0; }
  .times .observed { text-align: left; }
  .times .observed, .times .price-id { color: var(--soft); font-size: 0.75rem; }
  .times small { display: block; }
}
@page { margin: 14mm 16mm; }
@media print {
  html { font-size: 9pt; print-color-adjust: exact; }
  body { max-width: none; padding: 0; }
  h1 { margin: 1.25rem 0; font-size: 1.8rem; }
  h2 { break-after: avoid; }
  li, tr, .months table { break-inside: avoid; }
  th, td { padding-block: 0.05rem; line-height: 1.25; }
  .printed { display: block; }
  .instruction, details { display: none; }
}
`

/** Puts the title and the page number at the bottom of each printed page. */
export function renderFooterStyle(title: string): string {
  const font = 'font: 7pt system-ui, sans-serif;'
  const left = `@bottom-left { ${font} content: "${title.replaceAll(/[^\w .,:-]/g, '')}"; }`
  const right = `@bottom-right { ${font} content: counter(page) " / " counter(pages); }`
  return `@page { ${left} ${right} }\n`
}
