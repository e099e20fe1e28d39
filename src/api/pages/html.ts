/** A string that already is HTML, and that must not be escaped again. */
export class Html {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** False and undefined render as nothing, so that `condition && fragment` works in a template. */
export type HtmlValue = string | Html | false | undefined | readonly HtmlValue[]

/** A template tag that builds HTML. It escapes every string that is interpolated. */
export function html(template: TemplateStringsArray, ...values: readonly HtmlValue[]): Html {
  // `String.raw` is only used to interleave the template's strings with the values. Escape sequences still work as usual.
  return new Html(String.raw({ raw: template }, ...values.map(renderValue)))
}

function renderValue(value: HtmlValue): string {
  if (value === false || value === undefined) return ''
  if (value instanceof Html) return value.text
  if (typeof value !== 'string') return value.map(renderValue).join('')
  return value.replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`)
}
