import { formatError } from '../../site/api-client.ts'
import { type Content, getElement, setText, toNodes } from '../../site/ui/dom.ts'
import { createParagraph } from '../../site/ui/elements.ts'
import { DialogLoader, type LoadDetails } from './dialog-loader.ts'

export interface DialogContent {
  readonly title: string
  /** The content that is available immediately. */
  readonly body?: Content
  /** Loads the content that follows `body`. It is called when the dialog opens, whenever `version` changes, and after a failure. */
  readonly load?: LoadDetails<Content>
  /** Any string that changes whenever the loaded content becomes outdated. */
  readonly version?: string
}

/** Derives the dialog's content from the state. If it returns undefined, the dialog keeps its previous content. */
export type DialogView<State> = (state: State) => DialogContent | undefined

/**
 * Controls the page's single modal dialog. `show` opens it with a view, and `update` runs that view again on every render,
 * so that an open dialog stays up to date.
 */
export function createDialog<State>(getState: () => State, onClose: () => void) {
  const dialog = getElement('dialog', HTMLDialogElement)
  const body = getElement('dialog-body')
  let currentView: DialogView<State> | undefined
  let loadedContent: Content
  let previouslyFocused: Element | null = null
  const loader = new DialogLoader<Content>((result) => {
    loadedContent =
      'details' in result
        ? result.details
        : createParagraph(`The details could not be loaded: ${formatError(result.error)}. This dialog keeps trying.`)
    update()
  })

  dialog.addEventListener('click', ({ target }) => {
    // The target of a click on the backdrop is the dialog element itself.
    if (target === dialog || target === getElement('dialog-close')) dialog.close()
  })
  dialog.addEventListener('close', () => {
    // The event is asynchronous, so the dialog may have been reopened in the meantime.
    if (dialog.open) return
    currentView = undefined
    // The browser can't restore the focus if the element that opened the dialog, such as a table row, has since been removed.
    if (previouslyFocused?.isConnected !== true) document.querySelector<HTMLElement>('main:not([hidden])')?.focus()
    onClose()
  })

  function show(view: DialogView<State>): void {
    if (view(getState()) === undefined) return
    currentView = view
    loader.reset()
    loadedContent = createParagraph('Loading…')
    body.replaceChildren()
    update()

    if (!dialog.open) {
      previouslyFocused = document.activeElement
      dialog.showModal()
    }
    // If the dialog was already open, the control that had the focus has just been removed.
    getElement('dialog-title').focus()
  }

  function update(): void {
    const content = currentView?.(getState())
    if (content === undefined) return
    setText(getElement('dialog-title'), content.title)
    void loader.loadIfDue(content.load ?? loadNothing, content.version)
    replaceChangedChildren(body, toNodes([content.body, loadedContent]))
  }

  function close(): void {
    // Until the `close` event, a render would run the view again, and a price's view changes the URL.
    currentView = undefined
    dialog.close()
  }

  return { show, update, close, isOpen: (): boolean => dialog.open }
}

async function loadNothing(): Promise<Content> {
  return undefined
}

/**
 * Replaces the children that have changed. Unlike `patchChildren`, this never looks inside a child, so whatever the user
 * has expanded or selected in the other children stays as it is.
 */
function replaceChangedChildren(parent: HTMLElement, children: readonly Node[]): void {
  const focusedId = parent.contains(document.activeElement) ? document.activeElement?.id : undefined

  for (const [index, child] of children.entries()) {
    const existing = parent.children[index]
    if (existing === undefined) parent.append(child)
    else if (!existing.isEqualNode(child)) existing.replaceWith(child)
  }
  while (parent.children.length > children.length) parent.lastElementChild?.remove()

  // A control with an id gets the focus back if the child that contained it was replaced.
  if (focusedId && !parent.contains(document.activeElement)) document.getElementById(focusedId)?.focus()
}
