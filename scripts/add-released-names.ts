/** Adds the names that are new in this release to the list that `npm test` checks. It never removes a name. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RELEASED_NAMES_FILE, listCurrentNames, readReleasedNames } from '../test/helpers/package/public-names.ts'
import { ROOT } from './build/files.ts'

const releasedNames = new Set(readReleasedNames())
const newNames = [...(await listCurrentNames())].filter((name) => !releasedNames.has(name))
const lines = [...releasedNames, ...newNames].toSorted()

writeFileSync(join(ROOT, RELEASED_NAMES_FILE), `${lines.join('\n')}\n`)
console.log(`Added ${newNames.length} names to ${RELEASED_NAMES_FILE}.`)
