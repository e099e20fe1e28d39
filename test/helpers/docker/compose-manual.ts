import { Document, findCodeSpans, stripBackticks } from '../documents.ts'

const FORMS = new Document('docs/containers.md')
const WITH_FILES = FORMS.getBlock('## Files in and out').trim()
const COPY_SQL = FORMS.getBlock('## SQL')
const PSQL = FORMS.getBlock('Then replace `gossip-price psql`').trim()

/** Rewrites a block of the manual for Docker Compose, as docs/containers.md tells its readers to. */
export function toComposeForm(block: string): string {
  let commands = block
    .replaceAll(/^ *gossip-price psql/gm, () => PSQL)
    .replaceAll(/^ *gossip-price/gm, () => WITH_FILES)
  for (const [usualForms = '', inContainer] of FORMS.getTable('## Files in and out')) {
    for (const usual of findCodeSpans(usualForms)) commands = commands.replaceAll(usual, stripBackticks(inContainer))
  }
  return block.includes('sql/') ? COPY_SQL + commands : commands
}

/** Returns the manual's command for a stopped node. `goal` is a part of its description in the table. */
export function getStoppedNodeCommand(node: string, goal: string): string {
  const heading = "## A stopped node's files"
  const [, command] = FORMS.getTable(heading).find(([description]) => description?.includes(goal)) ?? []
  return FORMS.getBlock(heading)
    .replace('node1', node)
    .replace("'COMMAND'", () => stripBackticks(command))
}
