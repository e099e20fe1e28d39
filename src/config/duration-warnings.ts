import type { Config } from './config.ts'

/**
 * Warns about durations that were probably meant as milliseconds, because they are a multiple of 1,000 seconds. They are
 * valid, so they are no problem for `health`. GP_QUIETPERIOD needs no warning, because it must be shorter than a round.
 */
export function getDurationWarnings({ settings, syncIntervalMs }: Config): readonly string[] {
  const durations = [
    {
      variable: 'GP_FETCHPRICEINTERVAL',
      seconds: settings.intervalMs / 1_000,
      note: '. Once the network has prices, that correction also needs a network with a new name (GP_NETWORK, or network create)',
    },
    { variable: 'GP_SYNCINTERVAL', seconds: syncIntervalMs / 1_000, note: '' },
  ]
  return durations
    .filter(({ seconds }) => seconds % 1_000 === 0)
    .map(({ variable, seconds, note }) => {
      const hours = Number((seconds / 3_600).toFixed(1))
      return (
        `${variable} is in seconds, so ${seconds} means once every ${hours} hours. If you meant milliseconds, ` +
        `set it to ${seconds / 1_000}${note}`
      )
    })
}
