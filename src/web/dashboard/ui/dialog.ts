import { formatError } from '../state/api-client.ts'
import { type ClickHandler, type Content, getElement, el, toNodes, setText } from './dom.ts'
import type { Page } from '../state/page-state.ts'

/** What the dialog shows now. */
export interface DialogContent {
  readonly title: string
  /** Shown at once. */
  readonly body?: Content
  /** Loads what is shown below: when the dialog opens, and whenever `version` is another one. */
  readonly load?: () => Promise<Content>
  readonly version?: string
}

/**
 * The dialog of the page. It follows the state of the page while it is open.
 *
 * @param onClose - called after it was closed
 */
export function createDialog(currentPage: () => Page, onClose: () => void) {
  const dialog = getElement('dialog', HTMLDialogElement)
  const body = getElement('dialog-body')
  let contentOf: Parameters<Page['openDialog']>[0] | undefined
  let loaded: Content
  /** What had the focus before. */
  let opener: Element | null = null
  /** Of what was loaded last; undefined before. */
  let lastLoad: { readonly version: string | undefined } | undefined
  dialog.addEventListener('click', ({ target }) => {
    // The backdrop is a part of the dialog itself.
    if (target === dialog || target === getElement('dialog-close')) dialog.close()
  })
  dialog.addEventListener('close', () => {
    // Something else may have opened it again.
    if (dialog.open) return
    contentOf = undefined
    // The row that opened it may have left the table.
    if (opener?.isConnected !== true) document.querySelector<HTMLElement>('main:not([hidden])')?.focus()
    onClose()
  })

  const show: Page['openDialog'] = (nextContentOf) => {
    if (nextContentOf(currentPage()) === undefined) return
    contentOf = nextContentOf
    lastLoad = undefined
    loaded = createParagraph('Loading…')
    body.replaceChildren()
    update()
    if (!dialog.open) {
      opener = document.activeElement
      dialog.showModal()
    }
    // If the dialog was already open, the control that had the focus has just been removed.
    getElement('dialog-title').focus()
  }

  /** Replaces the parts that have changed. Unlike `patch`, it leaves what the reader has opened or selected in the others. */
  function update(): void {
    const content = contentOf?.(currentPage())
    if (content === undefined) return
    setText(getElement('dialog-title'), content.title)
    if (lastLoad === undefined || lastLoad.version !== content.version) void loadParts(content)
    const focusedId = body.contains(document.activeElement) ? document.activeElement?.id : undefined
    const shown = toNodes([content.body, loaded])
    shown.forEach((part, at) => {
      const present = body.children[at]
      if (present === undefined) body.append(part)
      else if (!present.isEqualNode(part)) present.replaceWith(part)
    })
    while (body.children.length > shown.length) body.lastElementChild?.remove()
    // A control with an id keeps the focus when the part that contains it is replaced.
    if (focusedId && !body.contains(document.activeElement)) document.getElementById(focusedId)?.focus()
  }

  async function loadParts({ load, version }: DialogContent): Promise<void> {
    const thisLoad = (lastLoad = { version })
    const parts = await load?.().catch((error: unknown) =>
      createParagraph(`The details could not be loaded: ${formatError(error)}.`),
    )
    if (lastLoad !== thisLoad) return
    loaded = parts
    update()
  }

  return { show, update, close: () => dialog.close() }
}

export function createParagraph(text: string, className?: string): HTMLElement {
  return el('p', { class: className }, text)
}

export function createList(items: readonly Content[], className?: string): HTMLElement {
  return el('ul', { class: className }, ...items.map((item) => el('li', {}, item)))
}

export function createButton(label: string, onclick: ClickHandler): HTMLButtonElement {
  return el('button', { type: 'button', onclick }, label)
}

/** Facts by their names; null for those that are not known. */
export type Facts = Readonly<Record<string, string | null>>

export function createFactList(facts: Facts): HTMLElement {
  const known = Object.entries(facts).filter(([, value]) => value !== null)
  return el('dl', { class: 'facts' }, ...known.map(([name, value]) => [el('dt', {}, name), el('dd', {}, value)]))
}

/** Links to the receipt of the price with this id. */
export function createReceiptLink(id: string, text = 'Save receipt'): HTMLElement {
  return el('a', { class: 'button', href: `v1/prices/${id}/receipt`, download: true }, text)
}

/** Text to be copied, such as code. */
export function createCopyBlock(title: string, content: string): HTMLElement {
  const text = el('pre', { tabindex: 0, 'aria-label': title }, content)
  const copy = createCopyButton(text, 'Copy')
  copy.ariaLabel = `Copy: ${title}`
  return el('section', { class: 'copy-block' }, el('h3', {}, title), copy, text)
}

/** A button that copies the text of an element. */
export function createCopyButton(text: HTMLElement, label: string): HTMLButtonElement {
  const copy = createButton(label, () => {
    getSelection()?.selectAllChildren(text)
    // Browsers have `navigator.clipboard` on secure pages only, and many nodes are opened by http and an IP address.
    const isCopied = document.execCommand('copy')
    setText(copy, isCopied ? 'Copied' : 'Press Ctrl+C')
    if (isCopied) getSelection()?.removeAllRanges()
  })
  return copy
}
