/** What a name of ours stands for; what is not declared here is not counted. */
export interface DeclaredMetric {
  readonly kind: 'counter' | 'gauge' | 'histogram'
  /** One sentence without a full stop. */
  readonly help: string
  readonly labels: readonly string[]
  /** Upper bounds, ascending; of histograms. */
  readonly buckets?: readonly number[]
}

// A node answers within a second or not at all; a statement may take a whole round.
const SHORT_SECONDS = [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]
const LONG_SECONDS = [0.1, 0.25, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200]

const counter = (help: string, ...labels: readonly string[]): DeclaredMetric => ({ kind: 'counter', help, labels })
const gauge = (help: string, ...labels: readonly string[]): DeclaredMetric => ({ kind: 'gauge', help, labels })
const histogram = (help: string, buckets: readonly number[], ...labels: readonly string[]): DeclaredMetric => ({
  kind: 'histogram',
  help,
  labels,
  buckets,
})

/** Every metric of ours, by name. */
export const METRICS: Readonly<Record<string, DeclaredMetric>> = {
  gp_build_info: gauge('Always 1, with the version of the software', 'version'),
  gp_secp256k1_loaded_total: counter('Starts, by the library that verifies signatures', 'implementation'),
  gp_ready: gauge('1 if the node is ready, otherwise 0; /readyz has the reasons'),
  gp_interval_seconds: gauge('Length of a round'),

  gp_statements_proposed_total: counter('Statements that this node proposed', 'pair'),
  gp_statements_co_signed_total: counter('Statements of other signers that this node co-signed', 'pair'),
  gp_statements_moved_total: counter('Phases that statements reached', 'to'),
  gp_statements: gauge('Current statements, by phase', 'phase'),
  gp_rounds_missed_total: counter('Rounds that ended without a price from the source', 'pair'),
  gp_observations_late_total: counter('Prices that arrived after the end of their round', 'pair'),
  gp_quorum_seconds: histogram('Time from receiving or making a statement until its quorum', LONG_SECONDS, 'pair'),
  gp_last_quorum_timestamp_seconds: gauge('Time of the last quorum; initially, the start of the node', 'pair'),
  gp_last_committed_timestamp_seconds: gauge('Time at which the price of the newest known row was observed', 'pair'),
  gp_last_price_timestamp_seconds: gauge(
    'Time of the last price from the source; initially, the start of the node',
    'pair',
  ),

  gp_minimum_signers: gauge('Signatures that a quorum needs'),
  gp_signers: gauge('Signers in the signer set in this round; 0 in an open network'),
  gp_signer_info: gauge('Always 1, with what the network calls each signer', 'signer', 'name'),
  gp_reachable_signers: gauge('Signers that this node can exchange messages with, including itself'),
  gp_signatures_total: counter('Signatures of statements that were committed or expired', 'signer'),
  gp_signatures_missing_total: counter(
    'Signatures that were missing when statements were committed or expired',
    'signer',
  ),
  gp_late_signatures_total: counter(
    'Signatures that arrived after a statement took no more, by the signer whose node sent them; not verified',
    'signer',
  ),
  gp_remote_signer_seconds: histogram(
    'Duration of requests to the remote signer, by what was to be signed and the outcome',
    SHORT_SECONDS,
    'type',
    'outcome',
  ),
  gp_refusals_total: counter('Statements that this node did not co-sign, by reason', 'code'),
  gp_refusals_received_total: counter('Refusals of other signers, by reason', 'signer', 'reason'),
  gp_equivocations_total: counter('Signers that signed two statements of one slot'),
  gp_evidence_dropped_total: counter('Proofs of equivocations that could not be stored'),
  gp_foreign_signatures_total: counter('Signatures with the key of this node that it did not make'),
  gp_shared_key_total: counter('Status messages of other processes with the key of this node'),
  gp_other_constants_total: counter('Status messages with different constants'),

  gp_open_decisions: gauge(
    'Requests to join and changes of the network that the operator of this node has not decided on',
    'kind',
  ),
  gp_missing_day_records: gauge('Days without a signed record an hour after they could have one; for a week'),
  gp_incomplete_rounds: gauge('Rounds of signed days of which the database lacks prices'),

  gp_messages_received_total: counter('Messages by topic, validation result and code', 'topic', 'verdict', 'code'),
  gp_topic_faults_total: counter('Messages whose validation failed because of a bug'),
  gp_messages_published_total: counter('Price messages that were published'),
  gp_attestations_published_total: counter('Attestations that were published'),
  gp_published_bytes_total: counter('Size of the published price messages'),
  gp_refusals_published_total: counter('Refusals that were published'),
  gp_statuses_published_total: counter('Status messages that were published'),

  gp_peers: gauge('Connected peers'),
  gp_topic_peers: gauge('Peers that have subscribed to a topic', 'topic'),
  gp_mesh_peers: gauge('Peers in the mesh of a topic', 'topic'),
  gp_nodes: gauge('Nodes known by their status, by state', 'state'),
  gp_dials_total: counter('Dials by kind of peer and outcome', 'target', 'outcome'),
  gp_peer_searches_total: counter('Searches for peers in the DHT'),
  gp_peers_expelled_total: counter('Peers that were banned, by reason', 'reason'),
  gp_clock_offset_seconds: gauge('Median difference of the clocks of other signers; positive if they are ahead'),
  gp_clock_warnings_total: counter('Warnings that the clock of this node is wrong'),

  gp_source_price: gauge('Latest price of each exchange, rounded to a floating-point number', 'source', 'pair'),
  gp_source_price_timestamp_seconds: gauge('Time at which that price was received', 'source', 'pair'),
  gp_source_left_out: gauge(
    '1 if the latest price leaves out an exchange, which is down, stale or far from the others; otherwise 0',
    'source',
    'pair',
  ),
  gp_feed_requests_total: counter('Requests to the price source by outcome', 'base', 'outcome'),
  gp_feed_seconds: histogram('Duration of requests to the price source', SHORT_SECONDS, 'base', 'outcome'),

  gp_outbox_rows: gauge('Rows that wait for the database'),
  gp_outbox_age_seconds: gauge(
    'Age of the oldest row that waits for the database, also across restarts; 0 if there is none',
  ),
  gp_outbox_restored_total: counter('Waiting rows that were restored from disk at the start'),
  gp_outbox_parked_total: counter('Rows that the database rejected permanently'),
  gp_outbox_failures_total: counter('Rows that could not be stored on the disk of the node'),
  gp_rows_total: counter('Rows by outcome; `present` means that another node had written them', 'outcome'),
  gp_commit_conflicts_total: counter('Writes that found the same row, or another one in its slot', 'outcome'),
  gp_table_available: gauge('1 if the database accepts rows, otherwise 0'),
  gp_table_failures_total: counter('Failed database operations, by reason', 'code'),
  gp_sql_statements_total: counter('SQL statements by name', 'statement'),

  gp_audited_rows: gauge('Rows that the audit has checked since the start'),
  gp_false_rows_total: counter('Faults that the audit found in rows, by code', 'code'),

  gp_sync_sessions_total: counter('Sync sessions with a peer, by outcome', 'outcome'),
  gp_sync_asked_total: counter('Sync requests sent', 'question', 'outcome'),
  gp_sync_answers_total: counter('Sync requests received', 'question', 'outcome'),
  gp_sync_history_total: counter('Comparisons of committed history', 'outcome', 'reason'),
  gp_sync_rows_total: counter('Rows received from the history of peers', 'outcome'),
  gp_sync_streams_failed_total: counter('Sync streams that failed', 'code'),

  gp_http_requests_total: counter('HTTP requests by route and status', 'route', 'status'),
  gp_http_request_seconds: histogram('Duration of HTTP requests, without event streams', SHORT_SECONDS, 'route'),
  gp_http_streams: gauge('Open event streams'),
  gp_http_streams_ended_total: counter('Closed event streams, by reason', 'reason'),
}

/** What is wrong with counting `name` with these labels; undefined when nothing is. */
export function undeclared(
  name: string,
  use: { readonly kind: DeclaredMetric['kind']; readonly labels: Readonly<Record<string, string>> },
): string | undefined {
  const declared = Object.hasOwn(METRICS, name) ? METRICS[name] : undefined
  if (declared === undefined) return `metric ${name} is not declared`
  if (declared.kind !== use.kind) return `metric ${name} is a ${declared.kind}, not a ${use.kind}`
  const wanted = declared.labels.toSorted().join(',')
  const given = Object.keys(use.labels).toSorted().join(',')
  return wanted === given ? undefined : `metric ${name} has the labels (${wanted}), not (${given})`
}
