import { toProvisionalFields } from '../../../src/api/formats/price-json.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { NodeRequestError } from '../../../src/addons/push/node-requests.ts'

/** The signed prices that a node has, oldest first. */
export interface NodeRows {
  readonly written: readonly Attestation[]
  readonly provisional: readonly Attestation[]
}

/** The price lists of a node's HTTP API, without a server, so that they can follow a virtual clock. */
export class VirtualNode {
  isDown = false
  /** Changes what the node serves, to make it lag or lie. */
  edit: (rows: NodeRows) => NodeRows = (rows) => rows
  /** The signatures with which it serves any single price. */
  getSignatures: ((priceId: string) => unknown) | undefined
  readonly #getRows: () => NodeRows

  constructor(getRows: () => NodeRows) {
    this.#getRows = getRows
  }

  respond(path: string): unknown {
    if (this.isDown) throw new NodeRequestError('request-failed', 'the node is down')
    const { pathname, searchParams } = new URL(path, 'http://node.invalid')
    if (pathname.startsWith('/v1/prices/0x')) return { signatures: this.getSignatures?.(pathname.slice(-66)) }
    const { written, provisional } = this.edit(this.#getRows())
    if (pathname === '/v1/prices/provisional') return formatList(provisional)
    const fromMs = Date.parse(searchParams.get('from') ?? '2000-01-01')
    const toMs = Date.parse(searchParams.get('to') ?? '2100-01-01')
    const inRange = written.filter(({ statement }) => statement.observedAt >= fromMs && statement.observedAt < toMs)
    return formatList(inRange.toReversed().slice(0, Number(searchParams.get('limit'))))
  }
}

function formatList(rows: readonly Attestation[]): unknown {
  return { prices: rows.map((row) => ({ proof: toProvisionalFields(row).proof })) }
}
