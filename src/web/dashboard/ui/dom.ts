/** Text is never markup, so that text of other nodes is safe. Nothing is shown for `false`, null and undefined. */
export type Content = Node | string | false | null | undefined | readonly Content[]

/**
 * `true` is an attribute without a value; `false` and undefined leave it out. A list has the names of classes, of which those that
 * are `false` are left out. Names with `--` are variables for the style sheet.
 */
type Attributes = Readonly<
  Record<string, string | number | boolean | undefined | readonly (string | false)[] | ClickHandler>
>

/** What a click does: the value of `onclick`. */
export type ClickHandler = (event: MouseEvent) => void

export function el<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Content[]
): HTMLElementTagNameMap[Tag] {
  return populateElement(document.createElement(tag), attributes, children)
}

export function svg(
  tag: keyof SVGElementTagNameMap,
  attributes: Attributes,
  ...children: readonly Content[]
): SVGElement {
  return populateElement(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children)
}

function populateElement<E extends HTMLElement | SVGElement>(element: E, attributes: Attributes, content: Content): E {
  setAttributes(element, attributes)
  element.append(...toNodes(content))
  return element
}

export function toNodes(content: Content): readonly Node[] {
  if (content instanceof Node) return [content]
  if (!content) return []
  return typeof content === 'string' ? [new Text(content)] : content.flatMap(toNodes)
}

export function setAttributes(element: HTMLElement | SVGElement, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === false) element.removeAttribute(name)
    else if (typeof value === 'function') Object.assign(element, { [name]: value })
    else if (typeof value === 'object') element.setAttribute(name, value.filter(Boolean).join(' '))
    else if (name.startsWith('--')) element.style.setProperty(name, String(value))
    else element.setAttribute(name, value === true ? '' : String(value))
  }
}

/**
 * Shows new content in an element. A node that is there already, by its tag and its `data-key` or `id`, is changed only where it
 * differs: the focus and selected text stay, and screen readers announce nothing else.
 */
export function patchChildren(parent: Node, ...content: readonly Content[]): void {
  const unused = Map.groupBy(Array.from(parent.childNodes), getNodeIdentity)
  const children = toNodes(content).map((next) => patchNode(unused.get(getNodeIdentity(next))?.shift(), next))
  for (const node of [...unused.values()].flat()) node.remove()
  children.forEach((child, at) => {
    if (parent.childNodes[at] !== child) parent.insertBefore(child, parent.childNodes[at] ?? null)
  })
}

const isElement = (node: Node): node is HTMLElement | SVGElement => node instanceof Element

function getNodeIdentity(node: Node): string {
  return isElement(node) ? `${node.tagName} ${node.getAttribute('data-key') ?? node.id}` : 'text'
}

function patchNode(present: Node | undefined, next: Node): Node {
  if (present === undefined) return next
  if (present.nodeValue !== next.nodeValue) present.nodeValue = next.nodeValue
  if (!isElement(present) || !isElement(next)) return present
  Object.assign(present, { onclick: next.onclick })
  // Most cells of a table stay the same. Elements inside would need their new actions.
  if (next.childElementCount === 0 && present.isEqualNode(next)) return present
  for (const name of [...present.getAttributeNames(), ...next.getAttributeNames()]) {
    if (present.getAttribute(name) === next.getAttribute(name)) continue
    // The content security policy forbids setting this attribute.
    if (name === 'style') present.style.cssText = next.style.cssText
    else setAttributes(present, { [name]: next.getAttribute(name) ?? undefined })
  }
  patchChildren(present, Array.from(next.childNodes))
  return present
}

/** Changes a text only when it differs: screen readers announce every change. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text
}

/** Shows a text in an element of the page, which is hidden without one. */
export function showText(id: string, text: string, attributes: Attributes = {}): void {
  setAttributes(getElement(id), { ...attributes, hidden: text === '' })
  setText(getElement(id), text)
}

/** @throws {Error} when the page has no such element */
export function getElement(id: string): HTMLElement
export function getElement<E extends Element>(id: string, kind: new () => E): E
export function getElement(id: string, kind: new () => Element = HTMLElement): Element {
  const found = document.getElementById(id)
  if (found instanceof kind) return found
  throw new Error(`the page has no ${id}`)
}

/** Announces a message to screen readers. */
export function announce(message: string): void {
  setText(getElement('announcer'), message)
}
