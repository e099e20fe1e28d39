import { type Cell, textOf } from './table.ts'

/** What people and programs call columns, in English, German, French, Japanese, Spanish and Italian. */
export const TIME_HEADING =
  /date|time|datum|zeit|tag\b|valuta|wertstellung|heure|horodat|jour|fecha|hora|\bdata\b|created|completed|^when|^day\b|日|時/
/** Dates that are not those of payments. */
export const DUE_HEADING = /\bdue\b|fallig|expir|valid|deadline|birth|echeance/
export const ZONE_HEADING = /time ?zone|zeitzone|^zone$|\btz\b|offset|fuseau/
export const AMOUNT_HEADING =
  /amount|quantity|qty|volume|\bsize\b|menge|betrag|anzahl|stuck|quantite|montant|nombre|cantidad|importe|importo|quantita|数量|金額|枚数/
/** These may also be of another currency. */
export const VALUE_HEADING = /value|wert|valeur|received|sent|credit|debit|recu|envoye|valor|valore/
export const ASSET_HEADING =
  /asset|currency|\bcur\b|\bccy\b|coin|symbol|token|ticker|\bunit\b|einheit|wahrung|waehrung|devise|monnaie|crypto|krypto|moneda|commodity|\bpair\b|market|instrument|通貨|銘柄|コイン/
/** Columns that say what became of a line. */
export const STATE_HEADING =
  /^(?!.*(?:fulfil|ship|billing|address)).*(?:status|\bstate\b|\bresult\b|\bstatut|\bestado|\bstato\b|situacao|状態|状态)/
/** Columns that say what a line is. */
export const TYPE_HEADING =
  /^(?!.*(?:asset|coin|token|order type|account|customer|wallet|source)).*(?:\btype\b|typ\b|\bart\b|(?:buchungs|transaktions)art|\bkind\b|\bside\b|^operation$|\baction(?: desc\w*)?$|categor|kategorie|soort|direction|richtung|vorgang|\btipo|rodzaj|类型|種別|区分)/
/** Columns with yes or no, or with a date, that say that a line has failed, or that it is paid. */
export const FAILED_HEADING = /error|failed|cancel|refunded|void|storniert|deleted|ignored|spam/
export const SUCCESS_HEADING = /paid|received|confirmed|success|settled|captured|completed|bezahlt|erhalten|paye/
export const ACCOUNT_HEADING = /account|konto|compte|wallet|network|chain/
export const SENDER_HEADING = /^(?:from|sender|von|absender)(?: address)?$/
export const RECIPIENT_HEADING = /^(?:to|recipient|receiver|an|empfanger)(?: address)?$/
/** Columns for what came in and went out. */
export const IN_HEADING =
  /\bin\b(?! (?:eth|btc))|^in(?:amount|flow)|received?|incoming|income|\bbuy\b|bought|deposit|^to |\bto$|destination|eingang|einnahme|einzahlung|zugang|erhalten|\brecu|entree|entra[dt][ae]|ingreso|recette|inkomst|入金/
export const OUT_HEADING =
  /\bout\b|^out(?:amount|flow)|\bsent\b|spen[dt]|outgoing|expense|\bsell\b|\bsold\b|withdraw|^from |\bfrom$|origin\b|ausgang|ausgabe|auszahlung|abgang|gesendet|envoye|sortie|sal?ida|gasto|egreso|uscit|depense|uitgave|出金/
/** How somebody paid, which need not be the currency of a total. */
export const METHOD_HEADING = /\bpaid\b|\bpay\b|payment|method|bezahl|zahl/
/** Columns with fees: neither a payment nor its asset. */
export const FEE_HEADING =
  /(?<!cof|no |of |with |less |after |inc\. )fee|gebuhr|frais|commission|provision|\bgas\b|手数料/
export const PRICE_HEADING = /price|kurs|preis|prix|\brate\b|cours\b|\bper\b|\bje\b|価格|単価|レート/
export const BALANCE_HEADING = /balance|\bbal\b|saldo|solde|stand\b|holding|\bheld\b|running|[ck]umul|available|残高/
/** Columns with other numbers that are no payments. */
export const OTHER_HEADING =
  /fiat|net worth|counter ?value|cost|kosten|tax|steuer|nonce|block|\bid\b|hash|status|confirmations|decimal|\bno\.?$|^no\b|\bnr\b|number|nummer|^#$/

/** In the labels of sums and balances. */
export const SUM_WORD =
  /\b(?:(?:sub-?)?totals?|sums?|\w*summe|gesamt\w*|balance|\w*saldo|\w*vortrag|\w*bestand|(?:konto)?stand|ubertrag|(?:carried|brought) (?:forward|over)|solde|somme|suma|soma|razem|totale|totaal)\b|合計|小計|残高/

/** A heading or type for comparisons: in lower case, without accents, `createdAt` in two words. */
export function plainHeading(cell: Cell | undefined): string {
  const text = textOf(cell)
    .replace(/([a-z])([A-Z])/g, '$1 $2')
    .replace(/_/g, ' ')
    .toLowerCase()
  if (/^[ -~]*$/.test(text)) return text
  return text
    .normalize('NFD')
    .replace(/[\u{300}-\u{36f}]/gu, '')
    .normalize('NFC')
}
