// Postgres names the object to which it has denied access, but not the privilege. This adds the privilege and the file that grants it.

/** What sql/prices-writer.sql grants on each table, view and function. A test compares the two. */
export const WRITER_PRIVILEGES: Readonly<Record<string, readonly string[]>> = {
  'SELECT, INSERT': ['prices', 'equivocations', 'network_versions', 'signed_days', 'day_stamps'],
  'SELECT, INSERT, UPDATE': ['signer_quiet_periods'],
  'SELECT, INSERT, UPDATE (interval_seconds)': ['networks'],
  SELECT: ['undisputed_prices', 'excluded_statements', 'price_finality', 'gossip_price_migrations'],
  EXECUTE: [
    'first_open_rounds',
    'stale_price_age',
    'skip_signed_days',
    'is_sign_data',
    'start_of_day',
    'daily_prices',
    'warn_about_time_zone',
    'warn_about_hours',
  ],
}

export const ROLE_FILES_ADVICE =
  'As an administrator, run sql/prices-writer.sql for nodes and sql/prices-reader.sql for readers, or give your own role the ' +
  'same grants.'

/** @param reason - the server's message, for example `permission denied for table prices` */
export function adviseOnDeniedAccess(reason: string): string {
  if (/\bfor database\b/.test(reason)) return `The role needs CONNECT on the database. ${ROLE_FILES_ADVICE}`

  // The message may be in another language, so any of its words can be the object.
  const words = new Set(reason.split(/\W+/))
  for (const [privileges, objects] of Object.entries(WRITER_PRIVILEGES)) {
    const object = objects.find((name) => words.has(name))
    if (object === undefined) continue
    // Readers need no other privilege than SELECT, so they can follow this advice too.
    const subject = privileges === 'SELECT' ? 'The role' : 'A node'
    return `${subject} needs ${privileges} on ${object}. ${ROLE_FILES_ADVICE}`
  }
  return ROLE_FILES_ADVICE
}
