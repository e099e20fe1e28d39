/** The pages use no framework. Views build elements with `el` and `svg`, and `patchChildren` applies them to the page. */

/**
 * Anything that can be a child of an element. Strings become text nodes and are never parsed as HTML, so it is safe to
 * display text from other nodes. `false`, null and undefined are skipped, which allows `condition && el(…)`.
 */
export type Content = Node | string | false | null | undefined | readonly Content[]

export type ClickHandler = (event: MouseEvent) => void

/**
 * The attributes of an element:
 * - `true` sets an attribute without a value, while `false` and undefined remove it
 * - an array is a list of class names, in which `false` is skipped
 * - a function is the handler for `onclick`
 * - a name that starts with `--` sets a CSS variable
 */
type Attributes = Readonly<
  Record<string, string | number | boolean | undefined | readonly (string | false)[] | ClickHandler>
>

/** Creates an HTML element. */
export function el<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Content[]
): HTMLElementTagNameMap[Tag] {
  return populateElement(document.createElement(tag), attributes, children)
}

/** Creates an SVG element. */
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

/** Flattens content into a list of DOM nodes. */
export function toNodes(content: Content): readonly Node[] {
  if (content instanceof Node) return [content]
  if (!content) return []
  if (typeof content === 'string') return [new Text(content)]
  return content.flatMap(toNodes)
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
 * Updates the children of `parent` to match `content`. An existing child with the same tag and the same `data-key` or `id`
 * is reused, and changed only where it differs. This preserves the focus and the text selection, and screen readers
 * announce only what has changed.
 */
export function patchChildren(parent: Node, ...content: readonly Content[]): void {
  const reusable = Map.groupBy(Array.from(parent.childNodes), getNodeIdentity)
  const children: Node[] = []
  for (const desired of toNodes(content)) {
    const existing = reusable.get(getNodeIdentity(desired))?.shift()
    if (existing !== undefined) patchNode(existing, desired)
    children.push(existing ?? desired)
  }

  for (const leftover of [...reusable.values()].flat()) leftover.remove()

  for (const [index, child] of children.entries()) {
    const occupant = parent.childNodes[index] ?? null
    if (occupant !== child) parent.insertBefore(child, occupant)
  }
}

function isElement(node: Node): node is HTMLElement | SVGElement {
  return node instanceof Element
}

function getNodeIdentity(node: Node): string {
  if (!isElement(node)) return 'text'
  return `${node.tagName} ${node.getAttribute('data-key') ?? node.id}`
}

function patchNode(existing: Node, desired: Node): void {
  if (existing.nodeValue !== desired.nodeValue) existing.nodeValue = desired.nodeValue
  if (!isElement(existing) || !isElement(desired)) return

  Object.assign(existing, { onclick: desired.onclick })
  // Skip an element that has not changed, like most table cells. An element with child elements is never skipped, because
  // `isEqualNode` doesn't notice if their click handlers have changed.
  if (desired.childElementCount === 0 && existing.isEqualNode(desired)) return

  for (const name of [...existing.getAttributeNames(), ...desired.getAttributeNames()]) {
    if (existing.getAttribute(name) === desired.getAttribute(name)) continue
    // The content security policy forbids setting the `style` attribute, but allows setting the property.
    if (name === 'style') existing.style.cssText = desired.style.cssText
    else setAttributes(existing, { [name]: desired.getAttribute(name) ?? undefined })
  }
  patchChildren(existing, Array.from(desired.childNodes))
}

/** Sets an element's text only if it differs, because screen readers announce every assignment to a live region. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text
}

/** Sets the text of the element with this id, and hides the element if the text is empty. */
export function showText(id: string, text: string, attributes: Attributes = {}): void {
  const element = getElement(id)
  setAttributes(element, { ...attributes, hidden: text === '' })
  setText(element, text)
}

/**
 * Returns the element with this id.
 *
 * @throws {Error} if the page has no such element, or if it is not of the expected type
 */
export function getElement(id: string): HTMLElement
export function getElement<E extends Element>(id: string, type: new () => E): E
export function getElement(id: string, type: new () => Element = HTMLElement): Element {
  const element = document.getElementById(id)
  if (element instanceof type) return element
  throw new Error(`the page is missing the element #${id}`)
}

/** Announces a message to screen readers. */
export function announce(message: string): void {
  setText(getElement('announcer'), message)
}
