import type { TestNode } from './libp2p-network.ts'
import { until } from '../until.ts'

/** Every node publishes a message, and receives the messages of all others. */
export async function exchangeMessages(nodes: readonly TestNode[], text: string): Promise<void> {
  await Promise.all(nodes.map((node) => node.publish(`${text} ${node.peerId}`)))
  const hasReceivedAll = ({ received, peerId }: TestNode): boolean => {
    return nodes.every((other) => other.peerId === peerId || received.includes(`${text} ${other.peerId}`))
  }
  await until(() => nodes.every(hasReceivedAll), `all nodes receive "${text}"`)
}
