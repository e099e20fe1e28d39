# Turns a Postgres dump in SQL format into a psql script that adds the dump's rows to a database that nodes are using. See
# "Restore a backup" in docs/database-backups.md.
#
#   pg_restore --file=- prices.dump | awk -f sql/restore-backup.awk | gossip-price psql
#   awk -f sql/restore-backup.awk prices.sql | gossip-price psql
#
# Only the rows of our tables are taken from the dump. Its commands never run, because they could drop the live database, need
# roles or extensions that it doesn't have, use settings of a newer Postgres, or change sessions that a pooler shares with others.
#
# The rows go into temporary tables first, and the missing ones are copied from there. That is one transaction, so a node never
# sees only some of the signed days, and a dump that is cut off restores nothing.

BEGIN {
  # The order matters: the triggers of equivocations and signed_days look at the prices.
  table_count = split("networks network_versions prices equivocations signed_days day_stamps", tables, " ")

  print "\\set ON_ERROR_STOP on"
  print "\\set QUIET on"
  print "BEGIN;"
  print "SET LOCAL statement_timeout = 0;"
  print "SET LOCAL idle_in_transaction_session_timeout = 0;"
  for (i = 1; i <= table_count; i++) create_dump_table(tables[i])
  create_dump_table("signer_quiet_periods")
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

in_insert {
  continue_insert()
  next
}

# A comment precedes each object, for example "-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: postgres".
/^-- (Data for )?Name: / {
  in_data = /^-- Data for /
  name = substr($5, 1, length($5) - 1)
  table = (in_data && (name in is_ours) && /; Schema: public;/) ? name : ""
  if (table == "prices") has_prices = 1
  next
}

in_data && /^COPY / {
  in_copy = 1
  if (table == "") next
  $2 = "pg_temp.dump_" table
  print
  next
}

# These come from pg_dump's options --inserts and --column-inserts.
in_data && /^INSERT INTO / {
  if (table != "") sub(/^INSERT INTO [^ ]+/, "INSERT INTO pg_temp.dump_" table)
  continue_insert()
  next
}

/^SET client_encoding = '[A-Za-z0-9_]+';$/ {
  sub(/^SET/, "SET LOCAL")
  print
}

/^-- PostgreSQL database dump complete$/ { is_complete = 1 }

END {
  if (is_custom_format) fail("the dump is in the custom format, so convert it with pg_restore --file=- first")
  if (!is_complete || in_copy || in_insert) fail("the dump is cut off, compressed or unreadable")
  if (!has_prices) fail("the dump has no data for the table public.prices, so check that it is of the right database")

  for (i = 1; i <= table_count; i++) {
    print "INSERT INTO public." tables[i] " SELECT * FROM pg_temp.dump_" tables[i] " ON CONFLICT DO NOTHING;"
  }
  restore_cursor()
  print "COMMIT;"
  for (i = 1; i <= table_count; i++) print "ANALYZE public." tables[i] ";"
  print "SELECT network, count(*) AS prices, min(observed_time) AS oldest,"
  print "  (SELECT count(*) FROM public.signed_days WHERE network = prices.network) AS signed_days"
  print "FROM public.prices GROUP BY network ORDER BY network;"
}

function create_dump_table(table_name) {
  is_ours[table_name] = 1
  print "CREATE TEMPORARY TABLE dump_" table_name " (LIKE public." table_name " INCLUDING DEFAULTS) ON COMMIT DROP;"
}

# Rounds that were final in the dump are final here too. For a dump of release 1.3 or earlier, the signed days count instead. If no node
# has used this database, the dump's reports keep the clock from making the rounds since the dump final.
function restore_cursor() {
  print "DELETE FROM pg_temp.dump_signer_quiet_periods WHERE reported_time IS NULL;"
  print "INSERT INTO public.signer_quiet_periods SELECT * FROM pg_temp.dump_signer_quiet_periods"
  print "WHERE network NOT IN (SELECT network FROM public.signer_quiet_periods) ON CONFLICT DO NOTHING;"
  print "UPDATE public.signer_quiet_periods AS node SET final_until = greatest(final_until, coalesce("
  print "  (SELECT max(final_until) FROM pg_temp.dump_signer_quiet_periods WHERE network = node.network),"
  print "  (SELECT to_timestamp(max(end_round * interval_seconds)) FROM pg_temp.dump_signed_days JOIN public.networks USING (network)"
  print "   WHERE network = node.network AND end_round * interval_seconds <= extract(epoch FROM now()))"
  print "));"
}

# An INSERT ends with a line whose last character is a semicolon outside of any string.
function continue_insert(    line) {
  if (table != "") print
  line = $0
  in_string = (in_string + gsub(/'/, "", line)) % 2
  in_insert = in_string || $0 !~ /;$/
}

# psql reports the error, so that the pipeline fails even without the shell's option pipefail.
function fail(reason) {
  if (in_copy && table != "") print "\\."
  if (in_insert && table != "") print (in_string ? "';" : ";")
  print "DO $$ BEGIN RAISE 'Nothing was restored: " reason "'; END $$;"
  exit 1
}
