import { describe } from 'node:test'
import { testChains } from '../../../helpers/chain/push-chains.ts'

// A whole day is among the long tests.
describe('gossip-price push while prices fall', () => testChains({ first: 57, rounds: 9 }))
