import { describe } from 'node:test'
import { testChains } from '../../../helpers/chain/push-chains.ts'

// test/release/push-chains.test.ts covers a whole day.
describe('gossip-price push while prices fall', () => testChains({ first: 57, rounds: 9 }))
