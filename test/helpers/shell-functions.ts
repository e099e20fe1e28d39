import { Document } from './documents.ts'

const PAGE = new Document('docs/containers.md')

/** The blocks that a reader pastes before a procedure, by installation. */
export const SHELL_FUNCTIONS = {
  byHand: PAGE.getBlock('**By hand**'),
  /** An addition to `byHand`. */
  clone: PAGE.getBlock('**In a clone without a global installation**'),
  systemd: PAGE.getBlock('**With systemd:**'),
  docker: PAGE.getBlock('**With `docker run`:**'),
  compose: PAGE.getBlock('**With Compose:**'),
  helm: PAGE.getBlock('**With Helm**'),
}
