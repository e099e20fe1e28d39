/**
 * The templates of format 1. FROZEN: the checker renders a file's data again and compares the result with the file, so any
 * change to the output of this folder makes existing files fail. For new wording or a new look, add a format.
 *
 * For the same reason, this folder uses no `Intl`, and no wording, formatting or stylesheet from other folders.
 */

/** A string that is already HTML. */
export class Markup {
  readonly html: string

  constructor(html: string) {
    this.html = html
  }
}

/** `false` renders nothing, so that `&&` can make content conditional. */
export type Content = string | Markup | false | readonly Content[]

/** Builds HTML and escapes all interpolated strings. It is not called `html`, because formatters rewrite such templates. */
export function markup(template: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return new Markup(String.raw({ raw: template }, ...values.map(renderContent)))
}

function renderContent(content: Content): string {
  if (content === false) return ''
  if (content instanceof Markup) return content.html
  if (typeof content !== 'string') return content.map(renderContent).join('')
  return content.replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`)
}

/** Marks a value that follows from the signed data. A file in which such a value differs is invalid. */
export function markFact(name: string, value: string): Markup {
  return markup`<span data-fact="${name}">${value}</span>`
}

/** Puts each item on a line of its own. */
export function joinLines(items: readonly (Markup | false)[]): Markup {
  return new Markup(items.flatMap((item) => (item === false ? [] : item.html)).join('\n'))
}
