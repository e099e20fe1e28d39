import { type Html, html } from './html.ts'

/**
 * Adds the head that the node's pages share.
 *
 * @param files - the page's own styles and scripts
 * @param root - the URL of the dashboard, relative to the page and with a trailing slash
 */
export function renderPage(title: string, files: Html, body: Html, root = ''): string {
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>${title} · gossip-price</title>
        <link rel="icon" href="${root}favicon.svg" type="image/svg+xml" />
        ${files}
        <script src="${root}early.js"></script>
      </head>
      <body>
        ${body}
      </body>
    </html> `.text
}
