# Part of restore-database.sh. Splits a dump in SQL format into statements, and prints those that restore roles as rows for that
# script's table `statements`. It never judges a line on its own, because any role can store a setting or a comment that spans lines.
#
#   -v kind=roles    reads the output of `pg_dumpall --roles-only`, and passes on its whole statements
#   -v kind=schema   reads a database's schema, and takes only the names of its owners and grantees

BEGIN {
  NAME = "([a-z0-9_]+|(\"[^\"]*\")+)"
  # The statement so far. Its outline has the same length, but all quoted text is blanked out.
  statement = outline = ""
  # The delimiter that ends the current string, name or function body.
  closing = ""
}

{
  if (statement == "") note_comment()
  rest = $0 "\n"
  while (rest != "") {
    if (closing != "") read_quoted_text()
    else read_token()
  }
}

END {
  if (statement != "") fail("ends in the middle of a statement")
  # A partial file could create a role that can't log in, which the next run would skip.
  if (kind == "roles" && !is_complete) fail("is cut off, or is not from pg_dumpall")
  # Releases of pg_dumpall that don't write \restrict also copy a role's name into a comment unchanged.
  if (has_line_break_in_name && !has_restrict) fail("has a role with a line break in its name, which its pg_dumpall could not write safely")
}

function note_comment() {
  if (/^-- PostgreSQL database cluster dump complete/) is_complete = 1
  if (/^\\restrict / && !has_role) has_restrict = 1
}

function read_token(    token) {
  if (statement == "") sub(/^[ \t\r\n]+/, "", rest)
  if (!match(rest, /--|[\\;'"]|\$[A-Za-z_]*\$/)) {
    take(length(rest))
    return
  }

  token = substr(rest, RSTART, RLENGTH)
  if (token == "--" || token == "\\") {
    # A comment or a command of psql, which both end with the line.
    take(RSTART - 1)
    rest = "\n"
    return
  }
  take(RSTART + RLENGTH - 1)
  if (token == ";") end_statement()
  else closing = token
}

# The dump tools escape a quote by doubling it, which reads like the end of one string and the start of the next.
function read_quoted_text(    end) {
  end = index(rest, closing)
  take(end > 0 ? end - 1 : length(rest))
  if (end == 0) return
  end = length(closing)
  closing = ""
  take(end)
}

# Moves the given number of characters from the line to the statement.
function take(count,    text) {
  text = substr(rest, 1, count)
  rest = substr(rest, count + 1)
  statement = statement text
  if (closing != "") gsub(/./, "_", text)
  outline = outline text
}

function end_statement() {
  # This says how to read the dump's names.
  if (statement ~ /^SET client_encoding = '[A-Za-z0-9_]+';$/) print statement
  else if (kind == "roles") pass_on_statement()
  else create_grantee()
  statement = outline = ""
}

function pass_on_statement(    role) {
  if (outline ~ /^(SET|RESET) /) return
  # A membership or a privilege belongs to the role that receives it.
  if (outline ~ /^GRANT /) role = find_name_after(" TO ")
  else if (outline ~ /^REVOKE /) role = find_name_after(" FROM ")
  else if (outline ~ /^(CREATE|ALTER|COMMENT ON|SECURITY LABEL FOR [^ ]+ ON) ROLE /) role = find_name_after(" ROLE ")
  if (role == "") fail("has a statement that pg_dumpall --roles-only doesn't write, before line " (NR + 1))

  has_role = 1
  if (role ~ /[\r\n]/) has_line_break_in_name = 1
  print_row(role, outline ~ /^ALTER ROLE [^ ]+ SET /, statement)
}

function create_grantee(    role) {
  if (outline ~ /^(GRANT|ALTER DEFAULT PRIVILEGES) /) role = find_name_after(" TO ")
  else if (outline ~ /^ALTER .* OWNER TO /) role = find_name_after(" OWNER TO ")
  if (role == "" || role == "PUBLIC" || (role in is_created)) return
  is_created[role] = 1
  print_row(role, 0, "CREATE ROLE " role " LOGIN")
}

# Returns the name with its quotes, or nothing.
function find_name_after(keyword) {
  if (!match(outline, keyword "(PUBLIC|" NAME ")[ ;]")) return ""
  return substr(statement, RSTART + length(keyword), RLENGTH - length(keyword) - 1)
}

function print_row(role, is_setting, text) {
  print "INSERT INTO statements VALUES (DEFAULT, " quote(role) ", " (is_setting ? "true" : "false") ", " quote(text) ");"
}

function quote(text) {
  gsub(/'/, "''", text)
  return "'" text "'"
}

# END still runs after `exit`.
function fail(reason) {
  if (!has_failed) print "The dump of the " kind " " reason "." | "cat >&2"
  has_failed = 1
  exit 1
}
