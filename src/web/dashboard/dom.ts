const SVG = 'http://www.w3.org/2000/svg'

type Attributes = Readonly<Record<string, string | number | boolean | undefined>>

/**
 * Creates an element. Children that are text become text nodes, never markup, so that text of other nodes is safe.
 * `true` is an attribute without a value; `false` and undefined leave it out.
 */
export function el<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Content[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag)
  setAttributes(element, attributes)
  element.append(...children)
  return element
}

/** Creates an SVG element. */
export function svg<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Content[]
): SVGElementTagNameMap[Tag] {
  const element = document.createElementNS(SVG, tag)
  setAttributes(element, attributes)
  element.append(...children)
  return element
}

export type Content = Node | string

/** A table that does not change. */
export function table(headings: readonly string[], rows: readonly (readonly Content[])[]): HTMLTableElement {
  const head = el('tr', {}, ...headings.map((text) => el('th', { scope: 'col' }, text)))
  const lines = rows.map((cells) => el('tr', {}, ...cells.map((cell) => el('td', {}, cell))))
  return el('table', {}, el('thead', {}, head), el('tbody', {}, ...lines))
}

export function setAttributes(element: Element, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === false) element.removeAttribute(name)
    else element.setAttribute(name, value === true ? '' : String(value))
  }
}

/** Changes a text only when it differs: screen readers announce every change. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text
}

/** Shows a text in an element of the page, which is hidden without one. */
export function showText(id: string, text: string): HTMLElement {
  const element = byId(id, HTMLElement)
  element.hidden = text === ''
  setText(element, text)
  return element
}

/** @throws {Error} when index.html has no such element */
export function byId<E extends Element>(id: string, kind: new () => E): E {
  const found = document.getElementById(id)
  if (found instanceof kind) return found
  throw new Error(`the page has no ${id}`)
}

/** Announces a message to screen readers. */
export function announce(message: string): void {
  setText(byId('announcer', HTMLElement), message)
}
