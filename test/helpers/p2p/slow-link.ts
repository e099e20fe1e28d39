/**
 * Load this with `node --import` to simulate a machine with a slow link and no IPv6 route: `localhost` has an IPv4 and an
 * IPv6 address, every IPv4 handshake takes 600 ms, and IPv6 fails immediately. Node's own address selection is untouched.
 */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { constants } from 'node:os'

const HANDSHAKE_MS = 600
const ADDRESSES = [
  { address: '127.0.0.1', family: 4 },
  { address: '::1', family: 6 },
]

const { lookup } = dns
dns.lookup = ((hostname: string, options: dns.LookupOptions, callback: () => void) => {
  if (hostname === 'localhost' && options.all) process.nextTick(callback, null, ADDRESSES)
  else lookup(hostname, options, callback)
}) as typeof lookup

// Node doesn't export the class of its TCP handles.
const server = createServer().listen(0, '127.0.0.1')
await once(server, 'listening')
const tcp = Object.getPrototypeOf(Reflect.get(server, '_handle'))
server.close()

const { connect } = tcp
tcp.connect = function (...args: unknown[]) {
  // On a handle that Node has closed in the meantime, this does nothing.
  setTimeout(() => connect.apply(this, args), HANDSHAKE_MS)
  return 0
}
tcp.connect6 = () => -constants.errno.ENETUNREACH
