// Handles the verified price of every final round, in order, and resumes where it stopped. It needs the package
// gossip-price-client (see docs/clients.md), and a file with the client's options:
//   echo '{"nodes": ["https://a.example", "https://b.example", "https://c.example"], "pin": "0x9c41…"}' > client.json
//   echo LAST_ROUND_TO_SKIP > ETH-USD.round
//   node verified-prices.js client.json ETH-USD
//
// Signatures prove each price, but not that a node has listed all of them. The program therefore reads each node
// separately, and uses a price once more than half of the listed nodes have it in a final round.

// Unlike import statements, these calls work in both CommonJS and ES modules.
const { existsSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule('node:fs')
const { setTimeout: sleep } = process.getBuiltinModule('node:timers/promises')

const [optionsFile = 'client.json', pair = 'ETH-USD'] = process.argv.slice(2)
const POSITION_FILE = `${pair}.round`
const POLL_MS = 30_000
const TIMEOUT_MS = 60_000 // for all requests of one read, because a node could send endless pages
const OVERDUE_MS = 32 * 60_000 // three rounds, plus two minutes
const ROUNDS_PER_READ = 100

const options = JSON.parse(readFileSync(optionsFile, 'utf8'))
// A node that is listed twice still has only one vote.
const nodes = [...new Set(options.nodes.map((url) => new URL(url).href.replace(/\/+$/, '')))]

let nextRound = readPosition() + 1
let lastPriceAtMs = Date.now()

function readPosition() {
  const text = existsSync(POSITION_FILE) ? readFileSync(POSITION_FILE, 'utf8').trim() : ''
  if (!/^\d+$/.test(text)) throw new Error(`write the number of the last round to skip into ${POSITION_FILE}`)
  return Number(text)
}

function savePosition(round) {
  writeFileSync(`${POSITION_FILE}.new`, String(round), { flush: true })
  renameSync(`${POSITION_FILE}.new`, POSITION_FILE)
}

// Returns a node's cursor. All rounds before it are final on that node.
async function fetchCursor(node, signal) {
  const response = await fetch(`${node}/v1/prices/finality`, { signal })
  if (!response.ok) throw new Error(`/v1/prices/finality responded with HTTP ${response.status}`)
  const { firstOpenRound } = await response.json()
  if (!Number.isSafeInteger(firstOpenRound)) throw new Error('/v1/prices/finality returned no round')
  return firstOpenRound
}

// Returns a period that covers the rounds. Their length comes from a signed price, because the length that a node reports
// isn't signed. One price can fit several lengths if rounds last half a day or more, and the period allows for all of them.
function findPeriod({ time, round }, firstRound, endRound) {
  const seconds = time.getTime() / 1_000
  const shortestSeconds = Math.floor(seconds / (round + 1)) + 1
  const longestSeconds = Math.floor(seconds / round)
  return { start: new Date(firstRound * shortestSeconds * 1_000), end: new Date(endRound * longestSeconds * 1_000) }
}

// Returns one node's verified prices from `nextRound` up to `endRound`, which is not included.
async function readFinalRounds(client, node) {
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  // Use this node's own cursor. It may still be missing rows of a round that is final on other nodes.
  const endRound = Math.min(await fetchCursor(node, signal), nextRound + ROUNDS_PER_READ)
  if (endRound <= nextRound) return { node, endRound, prices: [] }

  const problems = []
  const nodeOptions = {
    ...options,
    nodes: [node],
    maxAgeMs: Infinity, // The remaining final rounds must be readable even if the network has stopped.
    onProblem: (problem) => problems.push(problem),
    signal,
  }
  const { start, end } = findPeriod(await client.latestPrice(pair, nodeOptions), nextRound, endRound)
  const prices = await client.prices(pair, start, end, nodeOptions)

  // The client can report a problem and still return prices, which may then be based on only some of the rows.
  if (problems.length > 0) throw new Error(problems[0].message)
  return { node, endRound, prices }
}

async function readAllNodes(client) {
  const reads = nodes.map((node) =>
    readFinalRounds(client, node).catch((error) => {
      console.error(`cannot read ${node}: ${error.cause?.message || error.message}`)
      return { node, endRound: 0, prices: [] }
    }),
  )
  return Promise.all(reads)
}

// A node votes on each round that is final there. The vote's `price` is undefined if the node has no price for the round.
function collectVotes(results, round) {
  return results
    .filter(({ endRound }) => round < endRound)
    .map(({ node, prices }) => ({ node, price: prices.find((price) => price.round === round) }))
}

// Returns a vote that decides the round, or undefined if the round has to wait.
function findDecidingVote(votes) {
  const hasMajority = (vote) => votes.filter(({ price }) => price?.id === vote.price?.id).length > nodes.length / 2
  // A round is skipped only if no node has a price for it, because even a majority may have deleted its old rows.
  const votesWithPrice = votes.filter(({ price }) => price !== undefined)
  const candidates = votesWithPrice.length > 0 ? votesWithPrice : votes
  return candidates.find(hasMajority)
}

function reportDisagreement(votes) {
  const ids = new Set(votes.map(({ price }) => price?.id))
  if (ids.size <= 1) return
  const details = votes.map(({ node, price }) => `${node} has ${price ? `${price.price} (${price.id})` : 'no price'}`)
  console.error(`nodes disagree on round ${nextRound}: ${details.join(', ')}`)
}

function handleFinalRounds(results) {
  while (true) {
    const votes = collectVotes(results, nextRound)
    reportDisagreement(votes)
    const decidingVote = findDecidingVote(votes)
    if (decidingVote === undefined) return

    if (decidingVote.price !== undefined) {
      const { round, price, time } = decidingVote.price
      console.log(round, price, time.toISOString()) // Use the price here.
      savePosition(round)
      lastPriceAtMs = Date.now()
    }
    nextRound += 1
  }
}

async function main() {
  const client = await import('gossip-price-client')

  while (true) {
    const firstRound = nextRound
    handleFinalRounds(await readAllNodes(client))
    if (nextRound > firstRound) continue // More rounds may be waiting.

    const isOverdue = Date.now() - lastPriceAtMs >= OVERDUE_MS
    if (isOverdue) console.error(`overdue: no majority of the nodes has a final ${pair} price for round ${nextRound}`)
    await sleep(POLL_MS)
  }
}

main()
