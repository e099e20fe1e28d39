// People often give the secret itself where the name of its file belongs, so an error must not repeat every such name.

import { existsSync } from 'node:fs'

/** Matches what occurs in a hexadecimal key, a keystore, a PEM block, a URL or a second setting, but hardly in a path. */
const SECRET_CONTENT = /[\da-f]{64}|["=\n]|-----|:\/\//i

/** A slash or a dot alone proves nothing, because generated passwords contain them too. */
const PATH_FORMS = [
  // `./a`, `~/a` or `C:\a`
  /^(?:\.{1,2}|~|[A-Za-z]:)[\\/]/,
  // `/run/…` or `/Users/…`
  /^\/[A-Za-z.][a-z\d._-]+(?:\/|$)/,
  // `k8s/password` or `secrets/Wallet2`
  /^[a-z\d._-]{3,}(?:\/[A-Z]?[a-z._-]+\d*)+$/,
  // The name that geth gives a keystore
  /\bUTC--\d{4}-/,
  /\.(?:json|password|pass|pwd?|secret|txt|key|keystore|pem|crt|cer|url|pgpass)$/i,
  // A name such as `key` or `pw` is too short for a secret.
  /^[a-z]{1,4}$/,
]

/** Whether a message may repeat this value of a setting that names a secret file. */
export function isLikelyPath(text: string): boolean {
  return existsSync(text) || (!SECRET_CONTENT.test(text) && PATH_FORMS.some((form) => form.test(text)))
}

/** Returns the path if it looks like one, and otherwise refers to the setting that it came from. */
export function describeSecretFile(path: string, setting: string): string {
  return isLikelyPath(path) ? path : `the file named by ${setting}`
}
