import type { Components } from './components.ts'
import type { Logger } from './logger.ts'
import { RecentMap } from './recent-map.ts'

const REPEAT_AFTER_MS = 60_000
const REMEMBERED_MESSAGES = 64

/** Returns a logger that logs the same warning at most once a minute. Repetitions go to the debug level. */
export function throttleWarnings({ clock, logger }: Pick<Components, 'clock' | 'logger'>): Logger {
  const lastWarnedAtMs = new RecentMap<string, number>({ limit: REMEMBERED_MESSAGES })
  return {
    debug: (message, facts) => logger.debug(message, facts),
    info: (message, facts) => logger.info(message, facts),
    error: (message, facts) => logger.error(message, facts),
    child: (part) => throttleWarnings({ clock, logger: logger.child(part) }),
    warn(message, facts) {
      const { monoMs } = clock.now()
      if (monoMs - (lastWarnedAtMs.get(message) ?? Number.NEGATIVE_INFINITY) < REPEAT_AFTER_MS) {
        logger.debug(message, facts)
        return
      }
      lastWarnedAtMs.set(message, monoMs)
      logger.warn(message, facts)
    },
  }
}
