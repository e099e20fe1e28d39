import { existsSync } from 'node:fs'
import { readFile, readdir } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { BROWSER_PEER_HEADERS } from '../api/server/access-control.ts'
import { GZIP_HEADERS, type StaticFile, createStaticFile } from '../api/server/static-files.ts'
import { PACKAGE_DIRECTORY } from '../version.ts'

/** Made by scripts/build.ts from `page/`, `dashboard/` and `value/`. */
const DASHBOARD_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/dashboard')
/** Made by scripts/build.ts from `peer/`; the largest file is compressed. */
const PEER_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/peer')
const SWAGGER_UI_DIRECTORY = join(PACKAGE_DIRECTORY, 'dist/swagger-ui')
/** What the programs under "Use this price" need. */
const PACKAGE_ARCHIVE = 'gossip-price.tgz'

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
 * All files of the dashboard, in memory. They refer to each other by relative paths, so that a reverse proxy may serve them
 * below any path.
 */
export async function loadAssets(): Promise<ReadonlyMap<string, StaticFile>> {
  const files = new Map<string, StaticFile>()
  for (const name of await readdir(DASHBOARD_DIRECTORY)) {
    files.set(`/${name}`, createStaticFile(getMediaType(name), await readFile(join(DASHBOARD_DIRECTORY, name))))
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

/** Lists a directory's files by URL path, which has no `.gz` or `.html`. A directory that doesn't exist has no files. */
async function listFiles(directory: string, headers: StaticFile['headers'] = {}): Promise<[string, ReadFile][]> {
  // The package archive includes neither the browser peer page nor Swagger UI.
  if (!existsSync(directory)) return []
  return (await readdir(directory)).map((file) => {
    const name = file.replace('.gz', '')
    const allHeaders = name === file ? headers : { ...headers, ...GZIP_HEADERS }
    const read: ReadFile = async () =>
      createStaticFile(getMediaType(name), await readFile(join(directory, file)), allHeaders)
    return [`/${name.replace('.html', '')}`, read]
  })
}

function getMediaType(name: string): string {
  const type = MEDIA_TYPES[extname(name)]
  if (type === undefined) throw new Error(`the dashboard has no media type for ${name}`)
  return type
}
