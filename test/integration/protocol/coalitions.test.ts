import { describe } from 'node:test'
import { HISTORIES, listCoalitions } from '../../helpers/protocol/member-histories.ts'
import { testThreatTable } from '../../helpers/protocol/threat-table.ts'

for (const [title, history] of Object.entries(HISTORIES)) {
  describe(`every coalition of keys, after ${title}`, () => {
    testThreatTable(history, listCoalitions(history))
  })
}
