/** Text that is HTML already. */
export class Html {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** False and undefined add nothing, so that `&&` can make a part depend on a condition. */
export type HtmlValue = string | Html | false | undefined | readonly HtmlValue[]

/** HTML from a template; all text that is put into it is escaped. */
export function html(template: TemplateStringsArray, ...values: readonly HtmlValue[]): Html {
  return new Html(String.raw({ raw: template }, ...values.map(renderValue)))
}

function renderValue(value: HtmlValue): string {
  if (value === false || value === undefined) return ''
  if (value instanceof Html) return value.text
  if (typeof value !== 'string') return value.map(renderValue).join('')
  return value.replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`)
}
