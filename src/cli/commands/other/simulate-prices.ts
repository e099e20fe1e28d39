import { type Command, InvalidArgumentError } from 'commander'
import { parseHttpAddress } from '../../../config/parse-url.ts'
import {
  SIMULATED_FAILURES,
  type SimulatedFailure,
  startSimulatedPriceServer,
} from '../../../sources/simulated-price-server.ts'
import { systemClock } from '../../../lib/clock.ts'
import { EXCHANGE_NAMES, type ExchangeName, isExchange } from '../../../sources/exchanges.ts'
import { CommandError } from '../../errors.ts'
import { createProcessLogger, readSettings, runUntilStopped } from '../../runtime.ts'

export const HELP = `
Serves made-up prices over HTTP, in the formats of all supported exchanges. "gossip-price cluster --simulate" starts such a server
for you.

To point a node at it, set GP_PRICEURL to its URL, GP_SOURCE to simulated, and GP_NETWORK to a name that ends in -simulated. To
test several exchanges, list them in GP_SOURCE instead, and use a GP_NETWORK that has no real prices.

Examples:
  gossip-price simulate-prices
  gossip-price simulate-prices --listen 127.0.0.1:9000 --fail kraken=stale`

interface Flags {
  readonly listen: string
  readonly seed: string
  readonly fail?: ReadonlyMap<ExchangeName, SimulatedFailure>
}

/** `gossip-price simulate-prices`: the server of simulated prices in a process of its own. */
export function register(command: Command): void {
  command
    .option('--listen <host:port>', 'address to listen on; port 0 picks a free port', '127.0.0.1:8090')
    .option('--seed <text>', 'servers with the same seed return the same prices at the same time', 'gossip-price')
    .option(
      '--fail <exchange=failure>',
      `make an exchange fail in one of these ways: ${SIMULATED_FAILURES.join(', ')} (can be repeated)`,
      readFailure,
    )
    .action(async ({ listen, seed, fail }: Flags) => {
      const address = parseHttpAddress(listen)
      if (!('value' in address) || address.value.kind === 'off') {
        throw new CommandError(`--listen ${listen}: expected HOST:PORT, as 127.0.0.1:8090`)
      }
      const { host, port } = address.value
      const { logLevel, logFormat } = readSettings('logLevel', 'logFormat')
      const logger = createProcessLogger({ level: logLevel, format: logFormat })
      await runUntilStopped(logger, async () => {
        const server = await startSimulatedPriceServer(
          { clock: systemClock, logger },
          { seed, host, port, ...(fail && { failures: fail }) },
        )
        logger.info(`Simulated prices are served at ${server.url}`, { url: server.url, seed })
        return { stop: () => server.close() }
      })
    })
}

function readFailure(
  text: string,
  earlier: ReadonlyMap<ExchangeName, SimulatedFailure> = new Map(),
): ReadonlyMap<ExchangeName, SimulatedFailure> {
  const [name = '', kind] = text.split('=')
  const failure = SIMULATED_FAILURES.find((each) => each === kind)
  if (isExchange(name) && failure !== undefined) return new Map([...earlier, [name, failure]])
  const expected = `one of ${EXCHANGE_NAMES.join(', ')}, then = and one of ${SIMULATED_FAILURES.join(', ')}`
  throw new InvalidArgumentError(`It should be ${expected}.`)
}
