/**
 * Finds the name that the user most likely meant when they typed `text`. Case, underscores and hyphens are ignored. Up to two
 * characters may differ, or up to a quarter of the characters in a long name.
 */
export function findClosestName(text: string, names: readonly string[]): string | undefined {
  const [best] = names
    .map((name) => ({ name, distance: computeEditDistance(normalizeName(text), normalizeName(name)) }))
    .filter(({ name, distance }) => distance <= Math.max(2, Math.floor(name.length / 4)))
    .toSorted((a, b) => a.distance - b.distance)
  return best?.name
}

/** Whether the names differ in at most one character. Case, underscores and hyphens are ignored. */
export function isAlmostSameName(text: string, name: string): boolean {
  return computeEditDistance(normalizeName(text), normalizeName(name)) <= 1
}

function normalizeName(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '')
}

/** Computes the Levenshtein distance, keeping only two rows of the table in memory. */
function computeEditDistance(a: string, b: string): number {
  let previousRow = Array.from({ length: b.length + 1 }, (_, column) => column)
  for (let row = 1; row <= a.length; row++) {
    const currentRow = [row]
    for (let column = 1; column <= b.length; column++) {
      const substitution = (previousRow[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1)
      const deletion = (previousRow[column] ?? 0) + 1
      const insertion = (currentRow[column - 1] ?? 0) + 1
      currentRow.push(Math.min(substitution, deletion, insertion))
    }
    previousRow = currentRow
  }
  return previousRow[b.length] ?? 0
}
