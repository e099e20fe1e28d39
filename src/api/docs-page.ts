import { EXPENSIVE } from './access-control.ts'
import { type Example, findExamples } from './docs-examples.ts'
import { type Html, type HtmlValue, html } from './html.ts'
import type { JsonSchema } from './json-schema.ts'
import { openApiDocument, type operation } from './openapi.ts'
import { type ApiResponse, type Endpoint, HTML_TYPE, JSON_TYPE, type Routes } from './route.ts'
import { SCHEMAS, type SchemaName } from './schemas.ts'
import { staticFile } from './static-files.ts'

/** `routes`, the OpenAPI document of them and of itself, and the same as a page for people. */
export function withDocumentation(routes: Routes): Routes<Endpoint> {
  let file: ApiResponse | undefined
  const described: Routes = {
    ...routes,
    '/openapi.json': {
      summary: 'This reference as an OpenAPI document',
      content: { type: 'application/json' },
      allowsOtherOrigins: true,
      hasEtag: true,
      handle: () => (file ??= staticFile(JSON_TYPE, JSON.stringify(openApiDocument(described)))),
    },
  }
  const page = async (): Promise<string> => docsPage(described, await findExamples(routes))
  return {
    ...described,
    '/docs': { cost: 10 * EXPENSIVE, handle: async () => ({ type: HTML_TYPE, body: await page() }) },
  }
}

/** The API reference for people. Its links are relative: a proxy may serve the node below a path. */
function docsPage(routes: Routes, examples: ReadonlyMap<string, Example>): string {
  const { info, paths } = openApiDocument(routes)
  const operations = Object.entries(paths)
  const contents = operations.map(
    ([path, { get }]) =>
      html`<li>
        <a href="#${get.operationId}"><code>${path}</code></a> ${prose(get.summary)}
      </li>`,
  )
  const errors = new Map(operations.flatMap(([, { get }]) => Object.entries(get.responses)))
  errors.delete('200')
  errors.delete('304')
  const statuses = Array.from(errors, ([status, { description }]) => html`<li>${status} ${description}</li>`)
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width" />
        <title>${info.title} API</title>
        <meta name="color-scheme" content="light dark" />
        <link rel="icon" href="favicon.svg" />
        <link rel="stylesheet" href="docs.css" />
        <script src="early.js"></script>
      </head>
      <body>
        <main>
          <h1>${info.title} API</h1>
          <p>${info.summary}. ${info.description}</p>
          <p>
            <a href="./">Dashboard</a> · <a href="openapi.json">OpenAPI document</a> · version ${info.version},
            ${info.license.name} license
          </p>
          <nav>
            <ul>
              ${contents}
            </ul>
          </nav>
          ${operations.map(([path, { get }]) => operationSection(path, get, examples.get(path)))}
          <section id="errors">
            <h2>Errors</h2>
            <ul>
              ${statuses}
            </ul>
            ${members(SCHEMAS.Problem.json)}
          </section>
        </main>
      </body>
    </html> `.text
}

function operationSection(path: string, get: ReturnType<typeof operation>, example: Example | undefined): Html {
  const { operationId, summary, description, parameters, responses, 'x-events': events = {} } = get
  const content = Object.entries(responses['200']?.content ?? {})
  const rows = parameters.map((each) => memberRow(each.name, each.schema, each.description))
  return html`<section id="${operationId}">
    <h2>GET ${path}</h2>
    <p>${prose(summary)}${description && prose(`. ${description}`)}</p>
    ${example && exampleParts(example)} ${rows.length > 0 && [html`<h3>Parameters</h3>`, table(rows)]}
    <h3>Response: ${content.map(([type]) => type).join(' or ')}</h3>
    ${content.map(([, { schema }]) => members(schema, { isOpen: true }))}
    ${Object.entries(events).map(([name, schema]) => details(name, schema))}
  </section> `
}

function exampleParts({ url, answer }: Example): Html {
  const text = html`<pre tabindex="0" aria-label="Response to ${url}">${answer}</pre>`
  return html`<h3>Example</h3>
    <p>
      <a href="${url}"><code>${url}</code></a>
    </p>
    ${answer !== undefined && text}`
}

/** The members of an object, or of the objects in a list, with theirs. */
function members(schema: JsonSchema, { isOpen = false }: { readonly isOpen?: boolean } = {}): Html {
  const { properties, items } = resolve(schema)
  if (items !== undefined) return members(items)
  if (properties === undefined) return html``
  const rows = Object.entries(properties).map(([name, each]) => {
    const inner = members(each)
    const row = memberRow(name, each, resolve(each).description)
    if (inner.text === '') return row
    const summary = html`<summary>Fields of <code>${name}</code></summary>`
    return html`${row}
      <tr>
        <td colspan="3">
          ${isOpen ? html`<details open>${summary}${inner}</details>` : html`<details>${summary}${inner}</details>`}
        </td>
      </tr>`
  })
  return table(rows)
}

function table(rows: readonly Html[]): Html {
  return html`<table>
    ${rows}
  </table>`
}

function details(event: string, schema: JsonSchema): Html {
  return html`<details>
    <summary>Event <code>${event}</code></summary>
    <p>${resolve(schema).description}</p>
    ${members(schema)}
  </details>`
}

function memberRow(name: string, schema: JsonSchema, description = ''): Html {
  return html`<tr>
    <th><code>${name}</code></th>
    <td>${typeText(schema)}</td>
    <td>${prose(description)}</td>
  </tr>`
}

/** The schema that a reference names. */
function resolve(schema: JsonSchema): JsonSchema {
  return schema.$ref === undefined ? schema : SCHEMAS[schema.$ref.split('/').at(-1) as SchemaName].json
}

const TYPES: Readonly<Record<string, string>> = {
  string: 'text',
  boolean: 'true or false',
  array: 'list',
  undefined: 'object',
}

function typeText({ type, const: value, enum: values, default: initial }: JsonSchema): string {
  const types = value === undefined ? (values ?? type) : value
  const text = [types].flat().map((each) => TYPES[String(each)] ?? String(each))
  return `${text.join(' or ')}${initial === undefined ? '' : `; default ${initial as string | number | boolean}`}`
}

/** Text in which backticks mark code. */
function prose(text: string): HtmlValue {
  return text.split('`').map((part, index) => (index % 2 === 0 ? part : html`<code>${part}</code>`))
}
