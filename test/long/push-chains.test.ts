import { describe } from 'node:test'
import { testChains } from '../helpers/chain/push-chains.ts'

describe('gossip-price push while prices fall', () => testChains({ first: 57, rounds: 9 }))

describe('a day of gossip-price push', () => testChains({ first: 0, rounds: 144 }))
