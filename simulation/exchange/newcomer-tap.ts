import { getErrorMessage } from '../../src/lib/errors.ts'
import { RecentMap } from '../../src/lib/recent-map.ts'
import { Violation } from '../checks/violation.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import type { MessageTap } from './exchange-peer.ts'

/** A node sends the same message to all of its peers, so remembering a few saves most of the checks. */
const REMEMBERED_MESSAGES = 8

interface NewcomerTapOptions {
  readonly scheduler: Scheduler
  /** The honest node's name in reports. */
  readonly name: string
  /** Decodes a message and verifies every part of it, like a node that skips nothing as known. */
  readonly decodeAsNewcomer: (message: Uint8Array) => void
}

/**
 * The newcomer check for the members protocol and the days protocol. One invalid entry makes a node drop a whole message. So if a liar
 * could get an honest node to pass on such an entry, the other nodes would no longer hear that node.
 */
export function createNewcomerTap({ scheduler, name, decodeAsNewcomer }: NewcomerTapOptions): MessageTap {
  const checkedMessages = new RecentMap<string, true>({ limit: REMEMBERED_MESSAGES })
  return {
    onSend(message) {
      const text = new TextDecoder().decode(message)
      if (checkedMessages.has(text)) return message
      checkedMessages.set(text, true)
      try {
        decodeAsNewcomer(message)
      } catch (error) {
        const description = `${name} sent a message that a newcomer would drop: ${getErrorMessage(error)}`
        // The node would catch an error that is thrown here. An error in a task ends the run.
        scheduler.after(0, () => {
          throw new Violation('forwards-valid', description)
        })
      }
      return message
    },
  }
}
