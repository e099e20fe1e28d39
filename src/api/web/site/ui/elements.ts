/** Small building blocks that the views and dialogs share. */

import { type ClickHandler, type Content, el, setText } from './dom.ts'

export function createParagraph(text: string, className?: string): HTMLElement {
  return el('p', { class: className }, text)
}

export function createList(items: readonly Content[], className?: string): HTMLElement {
  return el('ul', { class: className }, ...items.map((item) => el('li', {}, item)))
}

export function createButton(label: string, onclick: ClickHandler): HTMLButtonElement {
  return el('button', { type: 'button', onclick }, label)
}

/** Values to display, keyed by their labels. Null means that a value is unknown or doesn't apply. */
export type Facts = Readonly<Record<string, string | null>>

/** Creates a description list of the facts that have a value. */
export function createFactList(facts: Facts): HTMLElement {
  const knownFacts = Object.entries(facts).filter(([, value]) => value !== null)
  const items = knownFacts.map(([label, value]) => [el('dt', {}, label), el('dd', {}, value)])
  return el('dl', { class: 'facts' }, items)
}

/** Creates a link that downloads the receipt for a statement. */
export function createReceiptLink(statementId: string, label = 'Save receipt'): HTMLElement {
  return el('a', { class: 'button', href: `v1/prices/${statementId}/receipt`, download: true }, label)
}

/** Creates a block of code with a title and a copy button. */
export function createCopyBlock(title: string, code: string): HTMLElement {
  const codeElement = el('pre', { tabindex: 0, 'aria-label': title }, code)
  const button = createCopyButton(codeElement, 'Copy')
  button.ariaLabel = `Copy: ${title}`
  return el('section', { class: 'copy-block' }, el('h3', {}, title), button, codeElement)
}

/** Creates a button that copies the text of `source` to the clipboard. */
export function createCopyButton(source: HTMLElement, label: string): HTMLButtonElement {
  const button = createButton(label, () => {
    getSelection()?.selectAllChildren(source)
    // `navigator.clipboard` exists only in secure contexts, and many nodes are reached over plain HTTP by IP address.
    const isCopied = document.execCommand('copy')
    setText(button, isCopied ? 'Copied' : 'Press Ctrl+C')
    if (isCopied) getSelection()?.removeAllRanges()
  })
  return button
}
