import { STATUS_CODES } from 'node:http'
import type { HttpProblem } from '../problem.ts'
import { html } from './html.ts'
import { renderPage } from './page-frame.ts'

/**
 * Whether a request comes from a browser that is about to display the response. All browsers then accept XHTML. It isn't enough to
 * look for `text/html`, which some HTTP libraries, such as Java's, accept by default.
 */
export function isPageRequest(acceptHeader = ''): boolean {
  return acceptHeader.includes('application/xhtml+xml')
}

/**
 * Renders an error response as a page for people.
 *
 * @param root - the URL of the dashboard, relative to the requested URL and with a trailing slash
 */
export function renderProblemPage({ status, message }: HttpProblem, root: string): string {
  const title = STATUS_CODES[status] ?? 'Error'
  const body = html`<main id="problem-page">
    <p class="soft">gossip-price · status ${String(status)}</p>
    <h1>${title}</h1>
    <p>${message}</p>
    <p><a class="button" href="${root}">Go to the dashboard</a></p>
  </main>`
  return renderPage(title, html`<link rel="stylesheet" href="${root}style.css" />`, body, root)
}
