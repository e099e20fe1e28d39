import { existsSync } from 'node:fs'
import { readFile, readdir } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { PACKAGE_DIRECTORY } from '../../version.ts'
import { BROWSER_PEER_HEADERS } from '../server/access-control.ts'
import { GZIP_HEADERS, type StaticFile, createStaticFile } from '../server/static-files.ts'

/** `scripts/build.ts` builds this directory from `page/`, `dashboard/`, `docs/` and the page of the payments add-on. */
const DASHBOARD_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/dashboard')
/** `scripts/build.ts` builds this directory from the browser peer add-on, and compresses its largest file. */
const PEER_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/peer')
const SWAGGER_UI_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/swagger-ui')
/** The package that the example programs in the dashboard's "Use this price" dialog install. */
const PACKAGE_ARCHIVE = 'gossip-price.tgz'

/** The files in those three directories that a node serves. Any other file there is not ours, and may be private. */
const PUBLIC_FILES: ReadonlySet<string> = new Set([
  'docs-style.css',
  'docs.js',
  'early.js',
  'examples.json',
  'favicon.svg',
  'index.html',
  'inter-latin-wght-normal.woff2',
  'main.js',
  'peer-style.css',
  'peer-worker.js',
  'peer.html',
  'peer.js.gz',
  'stream-worker.js',
  'style.css',
  'swagger-ui-bundle.js.gz',
  'swagger-ui.css.gz',
  'value-style.css',
  'value.html',
  'value.js',
  'verify-worker.js',
  'waiting-room.js',
])

const MEDIA_TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.tgz': 'application/gzip',
  '.woff2': 'font/woff2',
}

/**
 * Loads the dashboard's static files into memory, keyed by URL path. The files refer to each other with relative URLs, so a
 * reverse proxy can serve them under any path prefix.
 */
export async function loadAssets(): Promise<ReadonlyMap<string, StaticFile>> {
  const files = new Map<string, StaticFile>()
  for (const name of await listPublicFiles(DASHBOARD_DIRECTORY)) {
    const content = await readFile(join(DASHBOARD_DIRECTORY, name))
    files.set(`/${name}`, createStaticFile(getMediaType(name), content))
  }

  const index = files.get('/index.html')
  if (index !== undefined) files.set('/', index)
  return files
}

type ReadFile = () => Promise<StaticFile>

/**
 * Lists the large files that few visitors need: the browser peer page, Swagger UI and the package archive. They are read from
 * disk for each request, so that a node doesn't keep them in memory.
 */
export async function listLargeFiles(): Promise<ReadonlyMap<string, ReadFile>> {
  const readArchive: ReadFile = async () =>
    createStaticFile(getMediaType(PACKAGE_ARCHIVE), await readFile(join(PACKAGE_DIRECTORY, 'dist', PACKAGE_ARCHIVE)))
  return new Map([
    [`/${PACKAGE_ARCHIVE}`, readArchive],
    ...(await listFiles(PEER_DIRECTORY, BROWSER_PEER_HEADERS)),
    ...(await listFiles(SWAGGER_UI_DIRECTORY)),
  ])
}

/** Lists a directory's files by URL path, which is the file name without `.gz` and `.html`. */
async function listFiles(directory: string, headers: StaticFile['headers'] = {}): Promise<[string, ReadFile][]> {
  // The package archive includes neither the browser peer page nor Swagger UI, so the directory may be missing.
  if (!existsSync(directory)) return []

  const fileNames = await listPublicFiles(directory)
  return fileNames.map((fileName) => {
    const name = fileName.replace('.gz', '')
    const isCompressed = name !== fileName
    const fileHeaders = isCompressed ? { ...headers, ...GZIP_HEADERS } : headers
    const read: ReadFile = async () =>
      createStaticFile(getMediaType(name), await readFile(join(directory, fileName)), fileHeaders)
    return [`/${name.replace('.html', '')}`, read]
  })
}

async function listPublicFiles(directory: string): Promise<string[]> {
  const names = await readdir(directory)
  return names.filter((name) => PUBLIC_FILES.has(name))
}

function getMediaType(name: string): string {
  const type = MEDIA_TYPES[extname(name)]
  if (type === undefined) throw new Error(`unknown media type for the dashboard file ${name}`)
  return type
}
