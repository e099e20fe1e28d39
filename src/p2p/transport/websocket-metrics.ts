// The metrics of the WebSocket transport. They have the names and labels of `@libp2p/websockets`, which dashboards expect.

import type { Server } from 'node:net'
import type { CounterGroup, Metrics } from '@libp2p/interface'

export interface ListenerMetrics {
  readonly events: CounterGroup
  readonly errors: CounterGroup
  /** Counts the sockets on a listener's own port, and their events. */
  trackServer(listenAddress: string, server: Server): void
}

export function registerDialerEvents(metrics: Metrics): CounterGroup {
  return metrics.registerCounterGroup('libp2p_websockets_dialer_events_total', {
    label: 'event',
    help: 'Total count of WebSockets dialer events by type',
  })
}

export function registerListenerMetrics(metrics: Metrics): ListenerMetrics {
  const label = 'address'
  const openSockets = metrics.registerMetricGroup('libp2p_websockets_inbound_connections_total', {
    label,
    help: 'Current active connections in WebSocket listener',
  })
  const events = metrics.registerMetricGroup('libp2p_websockets_listener_events_total', {
    label,
    help: 'Total count of WebSocket listener events by type',
  })
  const errors = metrics.registerMetricGroup('libp2p_websockets_listener_errors_total', {
    label,
    help: 'Total count of WebSocket listener errors by type',
  })

  function trackServer(listenAddress: string, server: Server): void {
    const countEvent = (name: string): void => events.increment({ [`${listenAddress} ${name}`]: true })
    openSockets.update({ [listenAddress]: 0 })
    server.on('connection', (socket) => {
      countEvent('connection')
      for (const name of ['end', 'error', 'close']) socket.on(name, () => countEvent(name))
      openSockets.increment({ [listenAddress]: true })
      socket.on('close', () => openSockets.decrement({ [listenAddress]: true }))
    })
  }
  return { events, errors, trackServer }
}
