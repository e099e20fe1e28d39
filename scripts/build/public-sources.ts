// The source files that every node serves to anybody. They are listed by name, because users keep private files in the same
// directories, such as the `.env` of a Foundry project.

/** The files in `examples/` that the dashboard shows. `.dockerignore` lists them too. */
export const DASHBOARD_EXAMPLES: readonly string[] = ['feed.test.js', 'invoice.js', 'prices.ipynb', 'receipt.sh']

/** The files in `contracts/`. */
export const CONTRACT_FILES: readonly string[] = [
  'AggregatorV3Interface.sol',
  'ChainlinkAdapter.json',
  'ChainlinkAdapter.sol',
  'GossipPrice.sol',
  'GossipPriceFeed.json',
  'GossipPriceFeed.sol',
  'SignerList.sol',
  'TestPrices.sol',
  'compiler.json',
]

const PYTHON_FILES: readonly string[] = [
  '__init__.py',
  '_day_files.py',
  '_day_records.py',
  '_deleted_days.py',
  '_eip712.py',
  '_errors.py',
  '_event_stream.py',
  '_final_round_checker.py',
  '_keccak.py',
  '_known_rounds.py',
  '_latest_price.py',
  '_median.py',
  '_merkle_tree.py',
  '_next_address.py',
  '_node_cursors.py',
  '_old_round_events.py',
  '_past_prices.py',
  '_pinned_trust.py',
  '_poll_limit.py',
  '_price_pages.py',
  '_proven_days.py',
  '_query_nodes.py',
  '_request.py',
  '_round_prices.py',
  '_settings.py',
  '_signatures.py',
  '_stall_warning.py',
  '_stop_event.py',
  '_thread_pool.py',
  '_time.py',
  '_types.py',
  '_verify_results.py',
  '_verify_statement.py',
  '_version_encoding.py',
  '_versions.py',
  '_watch_prices.py',
  'py.typed',
]

/** The files that go into `gossip-price.tgz` unchanged, relative to the root of the repository. */
export const ARCHIVED_SOURCES: readonly string[] = [
  ...CONTRACT_FILES.map((name) => `contracts/${name}`),
  'clients/python/pyproject.toml',
  ...PYTHON_FILES.map((name) => `clients/python/gossip_price/${name}`),
]
