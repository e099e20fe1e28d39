import { PRICE_DECIMALS } from '../../../protocol/price.ts'

// These tables replace `Intl`, because JavaScript engines disagree on which currencies exist and how they are rounded.
// Proofs of payments are checked by repeating the rounding, so an entry must never change or disappear.

/** Lists of currency codes, by the number of decimal places. */
type CodesByPlaces = Readonly<Record<number, string>>

const FIAT_CODES: CodesByPlaces = {
  0: `AFN ALL BIF CLP COP DJF GNF HUF IDR IQD IRR ISK JPY KMF KPW KRW LAK LBP MGA MMK PKR PYG RWF SLL SOS SYP UGX
    VND VUV XAF XOF XPF YER`,
  2: `AED AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BRL BSD BTN BWP BYN BZD CAD CDF CHF CNY CRC CUC
    CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD HNL HRK HTG ILS INR JMD KES
    KGS KHR KYD KZT LKR LRD LSL MAD MDL MKD MNT MOP MRU MUR MVR MWK MXN MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN
    PGK PHP PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SRD SSP STN SVC SZL THB TJS TMT TOP TRY TTD TWD
    TZS UAH USD UYU UZS VES WST XCD XCG XDR XSU ZAR ZMW ZWG ZWL`,
  3: `BHD JOD KWD LYD OMR TND`,
}

/**
 * In release 1.17 and earlier, the decimal places came from `Intl`. These are the ones that some versions of Node.js or
 * some browsers gave instead of today's. Firefox also knows withdrawn currencies and precious metals, and Chromium
 * doesn't know the newest currencies.
 */
const FORMER_CODES: CodesByPlaces = {
  0: 'ADP BYR ESP ITL LUF MGF MRO RSD STD TMM TRL UYI ZMK ZWD',
  2: `ADP AFA AFN ALK ALL AOK AON AOR ARA ARL ARM ARP ATS AZM BAD BAN BEC BEF BEL BGL BGM BGO BOL BOP BOV BRB BRC
    BRE BRN BRR BRZ BUK BYB BYR CHE CHW CLE CNH CNX COP COU CSD CSK CYP DDM DEM ECS ECV EEK ESA ESB ESP FIM FRF
    GEK GHC GNS GQE GRD GWE GWP HRD HUF IDR IEP ILP ILR IRR ISJ ITL KPW KRH KRO LAK LBP LTL LTT LUC LUF LUL LVL
    LVR MAF MCF MDC MGA MGF MKN MLF MMK MRO MTL MTP MVP MXP MXV MZE MZM NIC NLG PEI PES PKR PLZ PTE RHD ROL RUR
    SDD SDP SIT SKK SLL SOS SRG STD SUR SYP TJR TMM TPE TRL UAK UGS USN USS UYP VEB VED VEF VNN XAG XAU XBA XBB
    XBC XBD XEU XFO XFU XPD XPT XRE XTS XUA XXX YDD YER YUD YUM YUN YUR ZAL ZMK ZRN ZRZ ZWD ZWR`,
  3: 'IQD',
  4: 'CLF UYW',
  [PRICE_DECIMALS]: 'SLE XCG ZWG',
}

const FIAT_DECIMAL_PLACES: ReadonlyMap<string, number> = new Map(listEntries(FIAT_CODES))
const CRYPTO_DECIMAL_PLACES: Readonly<Record<string, number>> = { BTC: 8, ETH: 18, USDT: 6, USDC: 6 }

function listEntries(table: CodesByPlaces): readonly (readonly [code: string, places: number])[] {
  return Object.entries(table).flatMap(([places, codes]) =>
    codes.split(/\s+/).map((code) => [code, Number(places)] as const),
  )
}

export function isFiatCurrency(code: string): boolean {
  return FIAT_DECIMAL_PLACES.has(code)
}

/** Returns the number of decimal places to which values in a currency are rounded, such as 2 for USD and 0 for JPY. */
export function getDecimalPlaces(currency: string): number {
  return FIAT_DECIMAL_PLACES.get(currency) ?? CRYPTO_DECIMAL_PLACES[currency] ?? PRICE_DECIMALS
}

/** Returns the other numbers of decimal places to which an earlier release may have rounded values in a currency. */
export function listFormerDecimalPlaces(currency: string): readonly number[] {
  return listEntries(FORMER_CODES).flatMap(([code, places]) => (code === currency ? places : []))
}
