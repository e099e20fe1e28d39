import type { Machine } from '../../../simulation/machine/machine.ts'
import type { NetworkChange } from '../../../src/protocol/members/network-version.ts'
import { createRowRules, createSettingsByRound } from '../../../src/protocol/trust/round-rules.ts'
import { firstVersion, nextVersion } from '../agreements/members/version-chains.ts'
import type { CursorNetwork } from './cursor-network.ts'

/**
 * Gives a network signed versions instead of variables. Call it before the machines start.
 *
 * @returns a function that tells all nodes of a change that has applied since round 0
 */
export function useVersions(network: CursorNetwork): (change: Partial<NetworkChange>) => void {
  const { settings: scenarioSettings, keys } = network.world.scenario
  const { network: name, source, minimumSigners: minimum } = scenarioSettings
  const first = firstVersion(
    keys.map((key) => [key, '']),
    { network: name, source, minimum },
  )
  const chain = [first]
  const settings = createSettingsByRound({ chain: () => chain })
  const listeners = new Map<Machine, () => void>()

  for (const machine of network.machines) {
    machine.settings = settings
    machine.replaceBackends = () => ({
      rowRules: createRowRules(settings, () => true),
      versionUpdates: { onAdopted: (listener) => listeners.set(machine, listener), fetchVersions: async () => true },
    })
  }

  return (change) => {
    chain.push(nextVersion(first, { ...change, firstRound: network.firstRound }, []))
    for (const [machine, listener] of listeners) if (machine.process !== undefined) listener()
  }
}
