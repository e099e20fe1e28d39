import type { NodeView } from '../node-view.ts'
import { type Endpoint, HTML_TYPE, type Routes } from '../route.ts'
import { DOCS_HEADERS } from '../server/access-control.ts'
import { type Html, html } from './html.ts'
import { renderPage } from './page-frame.ts'
import { renderSiteHeader } from './site-header.ts'

const SWAGGER_UI_SCRIPT = 'swagger-ui-bundle.js'

/**
 * Creates the page `/docs`, which shows the site's header above Swagger UI. `src/api/web/docs/main.ts` starts Swagger UI. All URLs
 * are relative, because a reverse proxy may serve the node below a path.
 *
 * @param fileRoutes - the static files of this installation, which may not include Swagger UI
 */
export function createDocsEndpoint(view: NodeView, fileRoutes: Routes<Endpoint>): Endpoint {
  const hasSwaggerUi = `/${SWAGGER_UI_SCRIPT}` in fileRoutes
  return {
    handle() {
      const { simulated, role } = view.describe()
      const header = renderSiteHeader({ page: 'api', isSimulated: simulated, isBootstrap: role === 'bootstrap' })
      const body = renderDocsPage(header, hasSwaggerUi)
      return { status: hasSwaggerUi ? 200 : 404, type: HTML_TYPE, body, headers: DOCS_HEADERS }
    },
  }
}

const SWAGGER_UI_FILES = html`<link rel="stylesheet" href="swagger-ui.css" />
  <script defer src="${SWAGGER_UI_SCRIPT}"></script>`

const SWAGGER_UI_CONTENT = html`<p>
    Open a route and choose Execute to send a request to this node. For other tools, use the
    <a href="openapi.json">OpenAPI document</a>.
  </p>
  <noscript><p class="problem">The interactive reference needs JavaScript.</p></noscript>
  <div id="swagger-ui"></div>`

const MISSING_CONTENT = html`<p class="problem">
    This installation doesn't include Swagger UI, which is left out of gossip-price.tgz to keep the download small.
  </p>
  <p>
    The API itself works, and the <a href="openapi.json">OpenAPI document</a> describes every route. To get the
    interactive reference, install gossip-price from its git repository or run its Docker image.
  </p>`

function renderDocsPage(header: Html, hasSwaggerUi: boolean): string {
  const files = html`<link rel="preload" href="inter-latin-wght-normal.woff2" as="font" type="font/woff2" crossorigin />
    ${hasSwaggerUi && SWAGGER_UI_FILES}
    <link rel="stylesheet" href="docs-style.css" />
    <script type="module" src="docs.js"></script>`
  const body = html`${header}
    <main>
      <h1>API reference</h1>
      ${hasSwaggerUi ? SWAGGER_UI_CONTENT : MISSING_CONTENT}
    </main>`
  return renderPage('API reference', files, body)
}
