/** What a screen that is too short gives up, from first to last. */
const DROP_ORDER = ['legend', 'statements', 'tips', 'title', 'spacing', 'log'] as const

/** Lines that are shown or left out together. */
export interface Section {
  readonly lines: readonly string[]
  /** A section without a kind is always shown. */
  readonly kind?: (typeof DROP_ORDER)[number]
}

export const SPACING: Section = { kind: 'spacing', lines: [''] }

/** Joins sections, and leaves out the least important ones until the rest fit. The result can still be taller than `height`. */
export function fitSections(sections: readonly Section[], height = Infinity): readonly string[] {
  let shown = sections
  for (const droppedKind of DROP_ORDER) {
    if (joinSections(shown).length <= height) break
    shown = shown.filter(({ kind }) => kind !== droppedKind)
  }
  return joinSections(shown)
}

/** Leaving out a section can bring two blank lines together, or leave one at the end. */
function joinSections(sections: readonly Section[]): readonly string[] {
  const lines = sections.flatMap((section) => section.lines)
  return lines.filter((line, index) => line !== '' || (lines[index + 1] ?? '') !== '')
}
