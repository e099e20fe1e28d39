import { getErrorMessage } from '../../src/lib/errors.ts'
import { RecentMap } from '../../src/lib/recent-map.ts'
import { type Invariant, Violation } from '../checks/violation.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import type { MessageTap } from './exchange-peer.ts'

/** A node sends the same message to all of its peers, so remembering a few saves most of the checks. */
const REMEMBERED_MESSAGES = 8
/** Honest messages in the simulated networks stay far below this size, unless they repeat a field that the liar has filled. */
const MAX_HONEST_BYTES = 128 * 1024

interface NewcomerTapOptions {
  readonly scheduler: Scheduler
  /** The honest node's name in reports. */
  readonly name: string
  /** Decodes a message and verifies every part of it, like a node that skips nothing as known. */
  readonly decodeAsNewcomer: (message: Uint8Array) => Promise<void>
}

/**
 * The newcomer check for the members protocol and the days protocol. One invalid entry makes a node drop a whole message. So if a liar
 * could get an honest node to pass on such an entry, the other nodes would no longer hear that node. The same
 * goes for padding, which can add up until the node's messages exceed the size limit.
 */
export function createNewcomerTap({ scheduler, name, decodeAsNewcomer }: NewcomerTapOptions): MessageTap {
  const checkedMessages = new RecentMap<string, true>({ limit: REMEMBERED_MESSAGES })

  /** The node would catch an error that is thrown while it sends. An error in a task ends the run. */
  function fail(invariant: Invariant, description: string): void {
    scheduler.after(0, () => {
      throw new Violation(invariant, description)
    })
  }

  async function checkMessage(message: Uint8Array): Promise<void> {
    try {
      await decodeAsNewcomer(message)
    } catch (error) {
      fail('forwards-valid', `${name} sent a message that a newcomer would drop: ${getErrorMessage(error)}`)
    }
  }

  return {
    onSend(message) {
      if (message.length > MAX_HONEST_BYTES)
        fail('repeats-verified', `${name} sent a message of ${message.length} bytes`)
      const text = new TextDecoder().decode(message)
      if (checkedMessages.has(text)) return message
      checkedMessages.set(text, true)
      void checkMessage(message)
      return message
    },
  }
}
