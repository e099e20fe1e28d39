# Turns a Postgres dump in SQL format into a psql script that adds the dump's rows to a database that nodes are using. See
# "Merge a backup" in docs/database-backups.md.
#
#   script=$(cat sql/restore-backup.awk) && pg_restore --file=- prices.dump | awk "$script" | gossip-price psql -X
#
# With `awk -f`, the pipeline would succeed if this file isn't found, because psql accepts an empty input.
# `-v database=NAME` selects one database in the output of pg_dumpall.
#
# Only the rows of our tables are taken from the dump. Its commands never run, because they could drop the live database, need
# roles or extensions that it doesn't have, use settings of a newer Postgres, or change sessions that a pooler shares with others.
#
# The rows go into temporary tables first, and the missing ones are copied from there. That is one transaction, so a node never
# sees only some of the signed days, and a dump that is cut off restores nothing.

BEGIN {
  # The order matters: the triggers of equivocations and signed_days look at the prices.
  table_count = split("networks network_versions prices equivocations signed_days day_stamps", tables, " ")
  dump_number = 0
  is_selected = database == ""

  print "\\set ON_ERROR_STOP on"
  print "\\set QUIET on"
  print "\\set AUTOCOMMIT on"
  # Above READ COMMITTED, the trigger of a merged record wouldn't see or hide rows that were inserted during the merge.
  print "BEGIN ISOLATION LEVEL READ COMMITTED;"
  print "SET LOCAL statement_timeout = 0;"
  # While this transaction waits for a lock, nodes may be waiting for the rows that it has written.
  print "SET LOCAL lock_timeout = '5s';"
  print "SET LOCAL idle_in_transaction_session_timeout = 0;"
  require_migrated_database()
  for (i = 1; i <= table_count; i++) create_dump_table(tables[i])
  create_dump_table("signer_quiet_periods")
  accept_missing_times("prices")
  accept_missing_times("equivocations")
}

# The file may have been saved on Windows.
{ sub(/\r$/, "") }

NR == 1 && /^PGDMP/ {
  is_custom_format = 1
  exit
}

# The rows of other tables are followed too, so that their contents are never mistaken for anything else.
in_copy {
  if (table != "") print
  if ($0 == "\\.") in_copy = 0
  next
}

data_command != "" {
  continue_data_command()
  next
}

# Any role can store a function, a comment or a name with lines that look like the ones below.
closing_quote != "" {
  follow_quotes()
  next
}

# A comment precedes each object, for example "-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: postgres".
/^-- (Data for )?Name: / {
  in_data = /^-- Data for /
  name = substr($5, 1, length($5) - 1)
  if (!is_selected || !in_data || !(name in is_ours) || !/; Schema: public;/) next
  if (name == "prices") has_prices = 1
  if (source_number != "" && source_number != dump_number) {
    has_several_sources = 1
    exit
  }
  source_number = dump_number
  next
}

# INSERT comes from pg_dump's options --inserts and --column-inserts.
in_data && /^(COPY|INSERT INTO) / {
  data_command = $1
  table = is_selected ? find_our_table() : ""
  if (table != "") {
    accept_columns()
    sub(/"?public"?\.[^ ]+/, "pg_temp.dump_" table)
  }
  continue_data_command()
  next
}

{ follow_quotes() }

# These settings say how to read the dump's strings.
/^SET (client_encoding = '[A-Za-z0-9_]+'|standard_conforming_strings = (on|off));$/ {
  sub(/^SET/, "SET LOCAL")
  print
}

# The output of pg_dumpall contains one complete dump for each database.
/^-- PostgreSQL database cluster dump$/ { in_cluster = 1 }
/^-- PostgreSQL database cluster dump complete$/ { in_cluster = 0 }
/^-- Database ".*" dump$/ { is_selected = database == "" || $0 == "-- Database \"" database "\" dump" }
/^-- PostgreSQL database dump$/ {
  dump_number++
  is_complete = 0
}
/^-- PostgreSQL database dump complete$/ { is_complete = 1 }

END {
  if (is_custom_format) fail("the dump is in the custom format, so convert it with pg_restore --file=- first")
  if (has_several_sources) {
    fail("several databases in the dump have our tables, so select one: see \"Merges\" in docs/backup-details.md")
  }
  if (!is_complete || in_cluster || in_copy || data_command != "") fail("the dump is cut off, compressed or unreadable")
  if (!has_prices) fail("the dump has no data for the table public.prices, so check that it is of the right database")

  require_same_round_lengths()
  fill_missing_times("prices")
  fill_missing_times("equivocations")
  add_placeholders()
  for (i = 1; i <= table_count; i++) insert_missing_rows(tables[i])
  restore_cursor()
  print "SELECT current_setting('gossip_price.added_prices') AS added_prices \\gset"
  print "COMMIT;"
  print "\\echo Prices added: :added_prices"
  for (i = 1; i <= table_count; i++) print "ANALYZE public." tables[i] ";"
  print "SELECT network, count(*) AS prices, min(observed_time) AS oldest,"
  print "  (SELECT count(*) FROM public.signed_days WHERE network = prices.network) AS signed_days"
  print "FROM public.prices GROUP BY network ORDER BY network;"
}

# pg_restore creates the foreign keys last, so this also detects a restore that was interrupted.
function require_migrated_database() {
  print "DO $$ BEGIN"
  print "  IF to_regclass('public.prices') IS NULL"
  print "    OR NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = to_regclass('public.signer_quiet_periods') AND contype = 'f')"
  print "  THEN"
  print "    RAISE 'Nothing was restored: the tables are missing or incomplete' USING HINT = 'If the database is empty, start the nodes '"
  print "      'first. Otherwise, see \"If the database is incomplete\" in docs/repairs.md.';"
  print "  END IF;"
  print "END $$;"
}

# Round numbers mean something else with another round length.
function require_same_round_lengths() {
  print "DO $$ DECLARE clash record; BEGIN"
  print "  SELECT network, trim_scale(dump.interval_seconds) AS in_dump, trim_scale(live.interval_seconds) AS here INTO clash"
  print "  FROM pg_temp.dump_networks AS dump JOIN public.networks AS live USING (network)"
  print "  WHERE dump.interval_seconds <> live.interval_seconds;"
  print "  IF FOUND THEN"
  print "    RAISE 'Nothing was restored: the network % has rounds of % s in the dump, but of % s in this database',"
  print "      clash.network, clash.in_dump, clash.here USING HINT = 'Check that this is the right dump. If so, start the nodes on an '"
  print "      'empty database, with the round length of the dump in GP_FETCHPRICEINTERVAL, and merge it there.';"
  print "  END IF;"
  print "END $$;"
}

function create_dump_table(table_name) {
  is_ours[table_name] = 1
  print "CREATE TEMPORARY TABLE dump_" table_name
  print "  (LIKE public." table_name " INCLUDING DEFAULTS INCLUDING GENERATED INCLUDING IDENTITY) ON COMMIT DROP;"
}

# An ORM may have emptied these columns before the backup. They aren't signed, so their rows are still genuine.
function accept_missing_times(table_name) {
  print "ALTER TABLE pg_temp.dump_" table_name " ALTER lastsigned_time DROP NOT NULL, ALTER created_time DROP NOT NULL;"
}

function fill_missing_times(table_name) {
  print "UPDATE pg_temp.dump_" table_name " SET lastsigned_time = observed_time WHERE lastsigned_time IS NULL;"
  print "UPDATE pg_temp.dump_" table_name " SET created_time = lastsigned_time WHERE created_time IS NULL;"
}

# Adds the columns that only the dump has to the temporary table. They are listed in the current line, unless it is a bare INSERT.
function accept_columns(    rest, column) {
  if (table in has_columns) return
  has_columns[table] = 1
  rest = $0
  sub(/^(COPY|INSERT INTO) [^ ]+ /, "", rest)

  print "SET LOCAL client_min_messages = warning;"
  while (sub(/^(\(|, )/, "", rest) && match(rest, /^([a-z0-9_]+|("[^"]*")+)/)) {
    column = substr(rest, 1, RLENGTH)
    rest = substr(rest, RLENGTH + 1)
    print "ALTER TABLE pg_temp.dump_" table " ADD COLUMN IF NOT EXISTS " column " text;"
  }
}

# Postgres fills the user's generated, identity and serial columns. A number from the dump could already belong to a newer row.
function insert_missing_rows(table_name) {
  print "DO $$ DECLARE live regclass := 'public." table_name "'; dump regclass := 'pg_temp.dump_" table_name "';"
  print "  names text; added bigint; BEGIN"
  print "  SELECT string_agg(quote_ident(attname), ', ') INTO names FROM pg_attribute"
  print "  WHERE attrelid = dump AND attname NOT IN (SELECT attname FROM pg_attribute WHERE attrelid = live);"
  print "  IF names IS NOT NULL THEN"
  print "    RAISE WARNING 'These columns stay only in the dump, because the table % does not have them: %', live, names;"
  print "  END IF;"
  print "  SELECT string_agg(quote_ident(attname), ', ') INTO names FROM pg_attribute"
  print "  WHERE attrelid = live AND attnum > 0 AND attgenerated = ''"
  print "    AND CASE WHEN NOT attisdropped THEN pg_get_serial_sequence(attrelid::regclass::text, attname) IS NULL END;"
  print "  EXECUTE format('INSERT INTO %s (%s) SELECT %s FROM %s ON CONFLICT DO NOTHING', live, names, names, dump);"
  print "  GET DIAGNOSTICS added = ROW_COUNT;"
  print "  PERFORM set_config('gossip_price.added_" table_name "', added::text, true);"
  print "END $$;"
}

# A dump of release 1.3 or earlier has no reports. A network that is new here then gets a row that only stores its cursor, at the end
# of the dump's signed days.
function add_placeholders() {
  print "INSERT INTO pg_temp.dump_signer_quiet_periods (network, signer, seconds, since_time, complete_until, reported_time, final_until)"
  print "SELECT network, '0x' || repeat('0', 40), 30, 'epoch', 'epoch', 'epoch', ("
  print "  SELECT to_timestamp(coalesce(max(end_round * interval_seconds), 0)) FROM pg_temp.dump_signed_days"
  print "  WHERE network = dump.network AND end_round * interval_seconds <= extract(epoch FROM now())"
  print ") FROM pg_temp.dump_networks AS dump"
  print "WHERE network NOT IN (SELECT network FROM public.networks)"
  print "  AND network NOT IN (SELECT network FROM pg_temp.dump_signer_quiet_periods WHERE reported_time IS NOT NULL);"
}

# Rounds that were final in the dump are final here too. For a dump of release 1.3 or earlier, the signed days count instead. If no node
# has used this database, the dump's reports are copied, because they store the cursor.
function restore_cursor() {
  print "DELETE FROM pg_temp.dump_signer_quiet_periods WHERE reported_time IS NULL;"
  print "UPDATE public.signer_quiet_periods AS node SET final_until = greatest(final_until, coalesce("
  print "  (SELECT max(final_until) FROM pg_temp.dump_signer_quiet_periods WHERE network = node.network),"
  print "  (SELECT to_timestamp(max(end_round * interval_seconds)) FROM pg_temp.dump_signed_days JOIN public.networks USING (network)"
  print "   WHERE network = node.network AND end_round * interval_seconds <= extract(epoch FROM now()))"
  print "));"
  print "DELETE FROM pg_temp.dump_signer_quiet_periods WHERE network IN (SELECT network FROM public.signer_quiet_periods);"
  insert_missing_rows("signer_quiet_periods")
}

# Returns the table that the current line's command fills, if it is ours. The comment above it isn't reliable, because a name can imitate it.
function find_our_table(    target, candidate) {
  target = data_command == "COPY" ? $2 : $3
  for (candidate in is_ours) {
    if (target == "public." candidate || target == "\"public\".\"" candidate "\"") return candidate
  }
  return ""
}

# The command ends with a line whose last character is a semicolon outside of any quotes.
function continue_data_command() {
  if (table != "") print
  follow_quotes()
  if (closing_quote != "" || !/;$/) return
  in_copy = data_command == "COPY"
  data_command = ""
}

# Sets closing_quote to the delimiter of the string, name or function body that is still open at the end of the current line.
# The dump tools escape a quote by doubling it, which reads like the end of one string and the start of the next.
function follow_quotes(    rest, end, token) {
  rest = $0
  while (rest != "") {
    if (closing_quote != "") {
      end = index(rest, closing_quote)
      if (end == 0) return
      rest = substr(rest, end + length(closing_quote))
      closing_quote = ""
    }
    if (!match(rest, /--|[\\'"]|\$[A-Za-z_]*\$/)) return
    token = substr(rest, RSTART, RLENGTH)
    # A comment or a command of psql, which both end with the line.
    if (token == "--" || token == "\\") return
    closing_quote = token
    rest = substr(rest, RSTART + RLENGTH)
  }
}

# psql reports the error, so that the pipeline fails even without the shell's option pipefail.
function fail(reason) {
  if (in_copy && table != "") print "\\."
  if (data_command != "" && table != "") print closing_quote ";"
  print "DO $$ BEGIN RAISE 'Nothing was restored: " reason "'; END $$;"
  exit 1
}
