/** The entry point of `/docs`, the API reference. It starts Swagger UI. */

import { fetchJson } from '../site/api-client.ts'
import { confirmNetwork } from '../site/confirm-network.ts'
import { initThemeButton } from '../site/header.ts'
import { initPin } from '../site/pin.ts'
import { type OpenApiDocument, adaptDocument } from './displayed-document.ts'
import { findExampleValues } from './example-values.ts'
import { createSitePlugin } from './swagger-plugin.ts'

/** The page loads this global from `swagger-ui-bundle.js`. */
declare const SwaggerUIBundle: (options: object) => unknown

async function fetchDocument(): Promise<OpenApiDocument> {
  const response = await fetch('openapi.json')
  if (!response.ok) throw new Error(`the node returned status ${response.status} for openapi.json`)
  return (await response.json()) as OpenApiDocument
}

/**
 * Rewrites a link such as `#pricesLatest` to Swagger UI's own form, `#/Prices/pricesLatest`.
 *
 * @returns whether the URL was rewritten
 */
function translateOperationLink({ paths }: OpenApiDocument): boolean {
  const operations = Object.values(paths).map((path) => path.get)
  const operation = operations.find(({ operationId }) => location.hash === `#${operationId}`)
  if (operation === undefined) return false
  history.replaceState(null, '', `#/${operation.tags[0]}/${operation.operationId}`)
  return true
}

async function startSwaggerUi(container: HTMLElement): Promise<void> {
  const [openApiDocument, examples] = await Promise.all([fetchDocument(), findExampleValues()])
  translateOperationLink(openApiDocument)
  addEventListener('hashchange', () => {
    // Swagger UI reads the operation from the URL only at startup, so a rewritten link needs a reload.
    const wasRewritten = translateOperationLink(openApiDocument)
    if (wasRewritten) location.reload()
  })

  SwaggerUIBundle({
    domNode: container,
    spec: adaptDocument(openApiDocument, new URL('.', location.href).href, examples),
    // By default, Swagger UI sends the document's URL to validator.swagger.io.
    validatorUrl: null,
    deepLinking: true,
    tryItOutEnabled: true,
    // Show each response's schema, which explains its fields, instead of a generated example full of random strings.
    defaultModelRendering: 'model',
    plugins: [createSitePlugin],
  })
}

function showFailure(container: HTMLElement, error: unknown): void {
  const reason = error instanceof Error ? error.message : String(error)
  container.className = 'problem'
  container.role = 'alert'
  container.textContent = `Cannot load the API reference: ${reason}. Reload the page to try again.`
}

const pin = initPin()
if (pin !== null) void confirmNetwork(pin, fetchJson('/v1/network'))
initThemeButton((isDark) => document.documentElement.classList.toggle('dark-mode', isDark))
// If Swagger UI isn't installed, the page has no container and shows an explanation instead.
const container = document.getElementById('swagger-ui')
if (container !== null) await startSwaggerUi(container).catch((error: unknown) => showFailure(container, error))
