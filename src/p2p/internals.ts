// Checked access to the properties of libp2p's packages that their types don't expose. After an upstream rename, a plain assignment
// would silently do nothing. Every use needs a test in test/smoke/p2p/internals.test.ts, and a row in the table in
// docs/contributing/decisions-peers.md. Its comment says which change in the library would make it unnecessary.

/** @throws if the property is missing */
export function getInternal<Owner extends object, Name extends keyof Owner & string>(
  owner: Owner,
  name: Name,
): Owner[Name] {
  if (owner[name] !== undefined) return owner[name]
  throw new Error(
    `libp2p's ${owner.constructor.name} has no property "${name}": run npm ci to install the locked dependencies. ` +
      'If you are upgrading libp2p, adapt the code in src/p2p that uses this property',
  )
}

/** @throws if there is no such property to replace */
export function replaceInternal<Owner extends object, Name extends keyof Owner & string>(
  owner: Owner,
  name: Name,
  value: Owner[Name],
): void {
  getInternal(owner, name)
  owner[name] = value
}
