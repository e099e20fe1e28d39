/** A URL parameter or a header is hidden if its name contains one of these words. */
export const SECRET_NAME = /key|token|secret|pass|pwd|auth|credential|sig|cookie|session|jwt|(?:app|api|client)[_-]?id/i

/** These parameters of Postgres contain such a word, but operators need to see their values. */
const PUBLIC_PARAMETER = /(?:passfile|require_auth|target_session_attrs|[\w-]*_session_timeout)\s*=/
const NAME_CHARACTER = String.raw`[\w.-]`

/** Matches the whole name of a secret parameter within a longer text. Use it in a case-insensitive regular expression. */
export const SECRET_PARAMETER_PATTERN = [
  `(?<!${NAME_CHARACTER})`,
  `(?!${PUBLIC_PARAMETER.source})`,
  `(?=${NAME_CHARACTER}*(?:${SECRET_NAME.source}))`,
  `${NAME_CHARACTER}+`,
].join('')
