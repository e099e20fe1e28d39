import { describe } from 'node:test'
import { testChains } from '../helpers/chain/push-chains.ts'

describe('a day of gossip-price push', () => testChains({ first: 0, rounds: 144 }))
