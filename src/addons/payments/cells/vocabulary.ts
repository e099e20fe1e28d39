import { type Cell, formatCell } from '../files/grid.ts'

// The words from which the program guesses what the columns and rows of an unknown sheet mean. To support the export of another
// exchange or wallet, add its layout to the folder `known-exports` instead of adding words here.

/** A list of terms to search for in normalized text. */
export interface Terms {
  test(text: string): boolean
  /** Returns the first term in the text, as the text spells it. */
  find(text: string): string | undefined
}

/**
 * Compiles a comma-separated list. A term matches whole words, `*` stands for any letters, and a term that starts with `=` must be
 * the entire text.
 */
export function compileTerms(list: string): Terms {
  const patterns = list.split(',').map((entry) => {
    const term = entry.trim()
    const pattern = term.replace(/[.+?$()[\]]/g, '\\$&').replaceAll('*', '[a-z]*')
    return term.startsWith('=') ? `^${pattern.slice(1)}$` : pattern
  })
  const expression = new RegExp(`(?<![a-z])(?:${patterns.join('|')})(?![a-z])`)
  return { test: (text) => expression.test(text), find: (text) => expression.exec(text)?.[0] }
}

/** Column names, in English, German, French, Spanish, Italian and Japanese. */
export const HEADERS = {
  time: compileTerms(`*date*, *time*, *datum*, *zeit*, *tag, *valuta*, wertstellung, heure*, horodat*, jour*, fecha*, hora*, data,
    created*, completed*, when, day, 日, 時`),
  dueDate: compileTerms('due, *fallig*, expir*, valid*, deadline, birth*, echeance'),
  zone: compileTerms('timezone, time zone, zeitzone, =zone, tz, *offset, fuseau'),
  amount:
    compileTerms(`*amount*, *quantit*, *qty*, *volume*, size, *menge*, *betrag*, *anzahl*, stuck*, montant*, nombre, cantidad*,
    importe*, importo, 数量, 金額, 枚数`),
  /** These headers suggest amounts less strongly than `amount`, because the column may contain a value in another currency. */
  value: compileTerms('*value*, *wert*, valeur*, received, sent, credit*, debit*, recu*, envoye*, valor*'),
  asset:
    compileTerms(`*asset*, *currenc*, cur, ccy, *coin*, *symbol*, *token*, *ticker*, unit, *einheit*, *wahrung*, *waehrung*,
    devise*, *monnaie*, crypto*, krypto*, *moneda*, commodity, pair, pairs, market*, instrument*, 通貨, 銘柄, コイン`),
  status: compileTerms('*status*, state, result, statut*, estado*, stato, situacao, 状態, 状态'),
  /** Exceptions to `status`, such as a shipping status or the state in an address. */
  notStatus: compileTerms('*fulfil*, *ship*, billing, address'),
  type: compileTerms(`type, *typ, art, buchungsart, transaktionsart, kind, side, =operation, action, *categor*, *kategorie*, *soort,
    direction, *richtung, *vorgang*, tipo*, rodzaj, 类型, 種別, 区分`),
  /** Exceptions to `type`, such as "Asset type". */
  notType: compileTerms('*asset*, *coin*, *token*, order type, account*, customer*, wallet*, *source*'),
  account: compileTerms('*account*, *konto*, compte*, *wallet*, *network*, *chain*'),
  sender: compileTerms('=from, =sender, =von, =absender, =from address, =sender address'),
  recipient: compileTerms(
    '=to, =recipient, =receiver, =an, =empfanger, =to address, =recipient address, =receiver address',
  ),
  address: compileTerms('=address, =wallet address, =to address, =adresse, destination*, recipient*, target, アドレス'),
  withdrawal: compileTerms('withdraw*, auszahlung*, retrait*, retiro*, 出金'),
  incoming:
    compileTerms(`in, inamount, inflow*, receive, received, incoming, income, buy, bought, deposit*, to, destination, *eingang*,
    *einnahme*, einzahlung*, zugang*, erhalten*, recu*, entree*, entrada*, entrat*, ingreso*, recette*, inkomst*, 入金`),
  outgoing:
    compileTerms(`out, outamount, outflow*, sent, spend*, spent, outgoing, expense*, sell, sold, withdraw*, from, origin,
    *ausgang*, *ausgabe*, auszahlung*, abgang*, gesendet*, envoye*, sortie*, salida*, saida*, gasto*, egreso*, uscit*, depense*,
    uitgave*, 出金`),
  /** The header of a payment method, such as "Paid with". Such a column's asset may differ from the currency of the row's total. */
  method: compileTerms('paid, pay, payment*, method*, *zahl*'),
  fee: compileTerms('*fee, *fees, fee*, *gebuhr*, frais, commission*, provision*, gas, 手数料'),
  /** Exceptions to `fee`, such as "Amount after fees". */
  notFee: compileTerms('coffee*, no fee*, of fee*, with fee*, less fee*, after fee*, inc. fee*'),
  price: compileTerms('*price*, *kurs*, *preis*, prix, rate, cours, per, je, 価格, 単価, レート'),
  balance: compileTerms(
    '*balance*, bal, *saldo*, solde, *stand, holding*, held, running, cumul*, kumul*, available, 残高',
  ),
  /** Headers of other numeric columns, which never contain the amounts of payments. */
  otherNumber:
    compileTerms(`*fiat*, net worth, countervalue, counter value, *cost*, *kosten*, tax*, *steuer*, nonce, block*, id, *hash*,
    *status*, confirmations, *decimal*, no., =no, =no *, =* no, =* * no, nr, *number*, *nummer*, =#, =row`),
  transactionId: compileTerms('*hash*, =txid, =tx id, transaction id'),
  /** Headers of other ids, which are unique only among the exports of one program. */
  reference:
    compileTerms(`=id, =ref, =reference, =order, =invoice, =rechnung, =beleg, rechnungs*, belegn*, bestell*, order id, order no,
    order number, invoice id, invoice no, invoice number, payment id, trade id, *uuid`),
  /** Headers of the columns that say who paid or was paid, besides `sender`, `recipient` and `address`. */
  party:
    compileTerms(`name, customer*, client*, buyer, payer, payee, employee*, contractor*, email, xpub, account id, user id, tx to,
    kunde*, mitarbeiter*`),
  /** Exceptions to `party`, such as labels that can change between two exports. */
  notParty: compileTerms('account name, wallet name, method name, note*, status, amount, currency, total, value'),
} as const

/** A row with one of these words is either a canceled payment, or the entry that reverses one. */
const UNDONE_WORDS = `canceled, cancelled, void, voided, reversed, refunded, storniert, erstattet, annule, annulee, anulad*,
  annullat*, geannuleerd, anulowan*, estornad*, reembolsad*, rembourse, remboursee, cancelad*, 取消, キャンセル`

/** Words in the cells of type, status and remark columns. */
export const WORDS = {
  undone: compileTerms(UNDONE_WORDS),
  failed:
    compileTerms(`${UNDONE_WORDS}, =fail, =* fail, failed, failure, rejected, declined, denied, expired, reverted, abandoned,
    unpaid, not paid, not received, unsuccessful, draft, invalid, dropped, timeout, time out, timed out, timed-out, =error,
    =* error, error:, =fehler, fehlgeschlagen, abgelehnt, abgebrochen, abgelaufen, entwurf, unbezahlt, nicht bezahlt,
    echoue, fallid*, fallit*, rechazad*, 失敗, 失败`),
  /** A row with one of these statuses is often not a payment, but that depends on the program that exported the sheet. */
  doubtfulStatus:
    compileTerms(`pending, unconfirmed, processing, waiting, awaiting, on hold, on-hold, overdue, internal, reversal,
    chargeback, charge back, error, ausstehend, en attente, pendiente, partial*, teilweise, not, nicht, =open, =offen, =new, =due, =self`),
  /** These words suggest that a row is not a real payment, even if they appear in free text. */
  doubtfulRemark:
    compileTerms(`pending, unconfirmed, duplicate, storno, outstanding, expected, planned, forecast, testnet, sepolia,
    holesky, hoodi, goerli, own wallet, own * wallet, my wallet, my * wallet, cold wallet, cold storage, internal transfer, own transfer,
    umbuchung, eigene* wallet, =opening, =closing`),
  outgoing:
    compileTerms(`withdraw*, send, sends, sent, =out, transfer out, cash out, outgoing, outbound, sell, sells, spend, spent, refund,
    refunds, payout, payouts, expense, expenses, fee, fees, auszahlung*, ausgang, ausgabe, ausgaben, ausgehend*, gesendet*,
    erstattung*, ruckerstattung*, gebuhr, gebuhren, envoi, envois, envoye*, retrait*, retiro*, enviado*, verzonden`),
  incoming:
    compileTerms(`deposit*, receive, received, recv, =in, transfer in, cash in, incoming, inbound, buy, buys, income, reward, rewards,
    interest, airdrop*, einzahlung*, eingang, einnahme*, eingehend*, empfangen*, erhalten*, recu, recus, depot*, recibido*, ontvangen`),
  paid: compileTerms(`=complete, =completed, =confirmed, =success, =successful, =succeeded, =paid, =payment, =settled, =done, =ok,
    =executed, =filled, =captured, =processed, =finished, =finalized, =approved, =abgeschlossen, =bezahlt, =zahlung, =gebucht,
    =erfolgreich, =termine, =paye, =payee, =paiement, =completado, =completato, =pagado, =pago`),
  /** The sides of a booking or a trade. Which side is outgoing depends on whose books they are, and on what was sold. */
  side: compileTerms(`=-, =+, =s, =h, =c, =d, =cr, =dr, =soll, =haben, =credit, =debit, =af, =bij, =bought, =sold, =sale, =purchase,
    =kauf, =verkauf, =achat, =vente, =compra, =venta`),
  /** The direction of these words depends on who is speaking, and on what was traded. */
  ambiguous:
    compileTerms(`payout, payouts, refund, refunds, buy, buys, bought, sell, sells, sold, sale, sales, purchase, purchases, fee, fees,
    interest, =credit, =debit, *erstattung*, gebuhr, gebuhren, kauf, verkauf, achat, vente, compra, venta`),
  total:
    compileTerms(`total, totals, subtotal*, sub-total*, sum, sums, *summe, gesamt*, balance, *saldo, *vortrag, *bestand, stand,
    kontostand, ubertrag, carried forward, carried over, brought forward, brought over, solde, somme, suma, soma, razem, totale,
    totaal, 合計, 小計, 残高`),
  /** `yes` and `no` match the cells of a checkbox-like column. The lone `=` matches an empty cell. */
  yes: compileTerms('=1, =x, =y, =yes, =true, =ja, =wahr, =oui, =✓'),
  no: compileTerms('=, =0, =n, =no, =false, =nein, =falsch, =non, =-'),
} as const

export function isFeeHeader(header: string): boolean {
  return HEADERS.fee.test(header) && !HEADERS.notFee.test(header)
}

export function isStatusHeader(header: string): boolean {
  return HEADERS.status.test(header) && !HEADERS.notStatus.test(header)
}

/** Returns the direction that a normalized type suggests, or undefined if it has words for both directions or for neither. */
export function findDirection(type: string): 'in' | 'out' | undefined {
  const isOutgoing = WORDS.outgoing.test(type) || type.endsWith(' out')
  const isIncoming = WORDS.incoming.test(type) || type.endsWith(' in')
  if (isOutgoing === isIncoming) return undefined
  return isOutgoing ? 'out' : 'in'
}

/** Normalizes a cell for comparisons: converts it to lower case, removes accents, and splits `createdAt` and `created_at` into words. */
export function normalizeText(cell: Cell | undefined): string {
  const text = formatCell(cell)
    .replace(/(?<lower>[a-z])(?<upper>[A-Z])/g, '$<lower> $<upper>')
    .replaceAll('_', ' ')
    .toLowerCase()
  const isAscii = /^[ -~]*$/.test(text)
  if (isAscii) return text

  // Decomposing turns accents into combining marks, which can then be removed.
  return text
    .normalize('NFD')
    .replace(/[\u{300}-\u{36f}]/gu, '')
    .normalize('NFC')
}
