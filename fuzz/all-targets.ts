import { addresses } from './targets/addresses.ts'
import { config } from './targets/config.ts'
import { daysMessage } from './targets/days-message.ts'
import { exchangeResponse } from './targets/exchange-response.ts'
import { invitation } from './targets/invitation.ts'
import { keystore } from './targets/keystore.ts'
import { membersMessage } from './targets/members-message.ts'
import { noticeValidators } from './targets/notice-validators.ts'
import { priceMessage } from './targets/price-message.ts'
import { priceText } from './targets/price-text.ts'
import { rearrangedProofs } from './targets/proofs/rearranged-proofs.ts'
import { refusal } from './targets/refusal.ts'
import { signature } from './targets/signature.ts'
import { signers } from './targets/signers.ts'
import { status } from './targets/status.ts'
import { storedRows } from './targets/stored-row.ts'
import { swarmKey } from './targets/swarm-key.ts'
import { syncResponse, syncRequest } from './targets/sync.ts'
import type { Target } from './target.ts'
import { timestamp } from './targets/timestamp.ts'

export const TARGETS: readonly Target[] = [
  priceMessage,
  status,
  refusal,
  noticeValidators,
  syncRequest,
  syncResponse,
  membersMessage,
  daysMessage,
  invitation,
  signature,
  priceText,
  exchangeResponse,
  storedRows,
  config,
  addresses,
  signers,
  swarmKey,
  keystore,
  timestamp,
  rearrangedProofs,
]
