/** Returns a function that sorts signers' addresses by name, with `node2` before `node10`. Signers without a name come last, in their given order. */
export function compareByName(names: Readonly<Record<string, string>> = {}): (a: string, b: string) => number {
  return (a, b) => {
    const [nameA, nameB] = [names[a], names[b]]
    if (nameA === nameB) return 0
    if (nameA === undefined) return 1
    if (nameB === undefined) return -1
    return nameA.localeCompare(nameB, 'en', { numeric: true })
  }
}
