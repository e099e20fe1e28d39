/// <reference lib="webworker" />

/** A service worker that caches the files of the browser peer page, so that the page opens even if its node is unreachable. */

const CACHE_NAME = 'gossip-price-peer'
const CACHED_FILES = [
  'peer',
  'peer.js',
  'peer-style.css',
  'style.css',
  'early.js',
  'favicon.svg',
  'inter-latin-wght-normal.woff2',
]
/** If the node's machine is down, a request may hang instead of failing. */
const TIMEOUT_MS = 3_000

const worker = globalThis as unknown as ServiceWorkerGlobalScope
const cachedUrls = new Set(CACHED_FILES.map((file) => new URL(file, worker.location.href).href))

worker.addEventListener('install', (event) => {
  event.waitUntil(caches.open(CACHE_NAME).then((cache) => cache.addAll([...cachedUrls])))
})

worker.addEventListener('activate', (event) => event.waitUntil(worker.clients.claim()))

worker.addEventListener('fetch', (event) => {
  const { request } = event
  const urlWithoutQuery = request.url.replace(/[?#].*$/, '')
  if (request.method === 'GET' && cachedUrls.has(urlWithoutQuery)) event.respondWith(loadFile(urlWithoutQuery))
})

/**
 * Loads a file from the node if possible, so that all files come from the same release, and from the cache otherwise.
 *
 * In both cases, the page receives the cached copy. If it received the node's response directly, the timeout could abort that
 * response while the page was still reading it.
 */
async function loadFile(url: string): Promise<Response> {
  const cache = await caches.open(CACHE_NAME)
  try {
    await cache.add(new Request(url, { signal: AbortSignal.timeout(TIMEOUT_MS) }))
  } catch {
    // The node is unreachable, so use the copy from an earlier visit.
  }
  return (await cache.match(url)) ?? fetch(url)
}
