// The floor for the cost of a list: a bare server that has the items in memory, and only formats and sends them.
// Its argument is a node's URL. For each new path, it fetches the items from that node.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import process from 'node:process'

type Page = Readonly<Record<string, unknown>>

async function createRenderer(url: URL): Promise<() => string> {
  const fetchBody = async (): Promise<string> => (await fetch(url)).text()
  const isCsv = url.searchParams.get('format') === 'csv'
  const columns = isCsv ? ((await fetchBody()).split('\r\n')[0]?.split(',') ?? []) : []
  url.searchParams.delete('format')
  const page = JSON.parse(await fetchBody()) as Page
  if (!isCsv) return () => JSON.stringify(page)

  const items = (page['prices'] ?? page['rounds']) as readonly Page[]
  const formatLine = (item: Page): string => `${columns.map((column) => item[column]).join()}\r\n`
  return () => `${columns.join()}\r\n${items.map(formatLine).join('')}`
}

const renderers = new Map<string, Promise<() => string>>()
const server = createServer(({ url: path = '' }, response) => {
  const renderer = renderers.getOrInsertComputed(path, () => createRenderer(new URL(path, process.argv[2])))
  void renderer.then((render) => response.end(render()))
})
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))
