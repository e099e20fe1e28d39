import { type Command, InvalidArgumentError } from 'commander'
import { parseHttpAddress } from '../../../config/parse-url.ts'
import { type ExchangeName, EXCHANGE_NAMES, isExchange } from '../../../core/sources/exchanges.ts'
import {
  type SimulatedFailure,
  SIMULATED_FAILURES,
  startSimulatedPriceServer,
} from '../../../core/sources/simulated/simulated-price-server.ts'
import { systemClock } from '../../../lib/clock.ts'
import { CommandError } from '../../errors.ts'
import { createProcessLogger, readVariables, runUntilStopped } from '../../runtime.ts'

export const HELP = `
Serves made-up prices over HTTP, in the formats of all supported exchanges. "gossip-price cluster --simulate" starts such a server
for you.

To point a node at it, set GP_PRICEURL to its URL, GP_SOURCE to simulated, and GP_NETWORK to a name that ends in -simulated. To
test several exchanges, list them in GP_SOURCE instead, and use a GP_NETWORK that has no real prices.

Examples:
  gossip-price simulate-prices
  gossip-price simulate-prices --listen 127.0.0.1:9000 --fail kraken=stale`

type ExchangeFailures = ReadonlyMap<ExchangeName, SimulatedFailure>

interface SimulatePricesFlags {
  readonly listen: string
  readonly seed: string
  readonly fail?: ExchangeFailures
}

/** `gossip-price simulate-prices` runs the simulated price server as a standalone process. */
export function register(command: Command): void {
  command
    .option('--listen <host:port>', 'address to listen on; port 0 picks a free port', '127.0.0.1:8090')
    .option('--seed <text>', 'servers with the same seed return the same prices at the same time', 'gossip-price')
    .option(
      '--fail <exchange=failure>',
      `make an exchange fail in one of these ways: ${SIMULATED_FAILURES.join(', ')} (can be repeated)`,
      collectFailure,
    )
    .action(runPriceServer)
}

async function runPriceServer({ listen, seed, fail: failures = new Map() }: SimulatePricesFlags): Promise<void> {
  const address = parseHttpAddress(listen)
  if (!('value' in address) || address.value.kind === 'off') {
    throw new CommandError(`--listen ${listen}: expected HOST:PORT, for example 127.0.0.1:8090`)
  }
  const { host, port } = address.value
  const { logLevel, logFormat } = readVariables('logLevel', 'logFormat')
  const logger = createProcessLogger({ level: logLevel, format: logFormat })

  await runUntilStopped(logger, async () => {
    const server = await startSimulatedPriceServer({ clock: systemClock, logger }, { seed, host, port, failures })
    logger.info(`Simulated prices are served at ${server.url}`, { url: server.url, seed })
    return { stop: () => server.close() }
  })
}

/** Parses one `--fail` value, such as `kraken=stale`, and adds it to the previous ones. */
function collectFailure(text: string, previous: ExchangeFailures = new Map()): ExchangeFailures {
  const [exchange = '', failureName] = text.split('=')
  const failure = SIMULATED_FAILURES.find((name) => name === failureName)
  if (isExchange(exchange) && failure !== undefined) return new Map([...previous, [exchange, failure]])

  const expected = `one of ${EXCHANGE_NAMES.join(', ')}, then = and one of ${SIMULATED_FAILURES.join(', ')}`
  throw new InvalidArgumentError(`It should be ${expected}.`)
}
