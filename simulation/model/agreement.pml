/*
 * A Spin model of how members agree on one position in the chain of versions (src/members, docs/protocol.md).
 * Run it with `npm run model-check`.
 *
 * It checks safety: two versions with different changes are never both complete.
 *
 * The model allows more than the real nodes do, so that what holds here also holds for them:
 *
 * - Whatever was signed can reach any node at any time, or never. This covers lost, late and replayed messages.
 * - An honest member may approve any change in any attempt, or none. Operators, leaders, turns and limits on numbers only
 *   restrict that.
 * - Versions with the same number and change count as one, whatever their parent and first round.
 * - A member may use any certificate that exists, or none. This covers restarts and certificates that never arrive.
 * - Dishonest members have no state. Each of them has approved every attempt, reporting that it signed the same change with an
 *   enormous number, and has signed every version. No other message of theirs could permit or complete more.
 *
 * The model runs one attempt after the other, which loses no behavior. Each honest member approves and signs in ascending order
 * of attempts, and only uses certificates of lower attempts. So however the attempts of a real run overlap, the same signatures
 * can be made in this order.
 *
 * It assumes that honest members don't lose their promise and their lock, which they save before they sign.
 */

#ifndef HONEST
#define HONEST 3
#endif
#ifndef DISHONEST
#define DISHONEST 1
#endif
#ifndef QUORUM
#define QUORUM 3
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 6
#endif
#ifndef CHANGES
#define CHANGES 2
#endif

/* Release 0.5 believes a single witness, and has no certificates. */
#ifdef RELEASE_0_5
#define WITNESSES 1
#define USES_CERTIFICATES false
#else
#define WITNESSES (2 * QUORUM - HONEST - DISHONEST)
#define USES_CERTIFICATES true
#endif

/* Changes and attempts are numbered from 1. */
#define NONE 0

/* The last version that each honest member has signed. */
byte lockNumber[HONEST];
byte lockChange[HONEST];

/* The approvals in the current attempt: `change`, `signedNumber` and `signedChange`. */
byte approvedChange[HONEST];
byte reportedNumber[HONEST];
byte reportedChange[HONEST];

/* Bit sets of changes: those that each attempt has permitted, and those that are complete. */
byte permitted[ATTEMPTS + 1];
byte complete;
#define bitOf(change) (1 << (change))

/* NetworkAgreement.#lockToReport */
inline chooseReport() {
  reportedNumber[member] = lockNumber[member];
  reportedChange[member] = lockChange[member];
  /* A certificate of a later attempt at another change releases the lock. */
  isReleased = false;
  for (earlier : lockNumber[member] + 1 .. attempt - 1) {
    isReleased = isReleased || (permitted[earlier] & ~bitOf(lockChange[member])) != 0
  }
  if
  :: skip
  :: USES_CERTIFICATES && isReleased && lockNumber[member] > 0 ->
     reportedNumber[member] = 0;
     reportedChange[member] = NONE
  fi;
  /* As a witness, the member reports a later certificate of the approved change instead. */
  for (earlier : reportedNumber[member] + 1 .. attempt - 1) {
    if
    :: skip
    :: USES_CERTIFICATES && (permitted[earlier] & bitOf(approvedChange[member])) != 0 ->
       reportedNumber[member] = earlier;
       reportedChange[member] = approvedChange[member];
       break
    fi
  }
}

inline approveOrNot() {
  if
  :: skip
  :: select (change : 1 .. CHANGES);
     approvedChange[member] = change;
     chooseReport();
     printf("attempt %d: member %d approves change %d, and reports change %d of attempt %d\n",
       attempt, member, change, reportedChange[member], reportedNumber[member])
  fi
}

/*
 * NextVersion.areEnough. The signers of a version are witnesses too, but that adds nothing here: dishonest members are witnesses
 * anyway, and an honest member only signs a version that is already permitted.
 */
inline checkApprovals() {
  count = DISHONEST;
  for (member : 0 .. HONEST - 1) {
    witnesses = DISHONEST;
    for (other : 0 .. HONEST - 1) {
      witnesses = witnesses +
        (approvedChange[other] == change && reportedChange[other] == change && reportedNumber[other] > reportedNumber[member])
    }
    count = count + (approvedChange[member] == change &&
      (reportedNumber[member] == 0 || reportedChange[member] == change || witnesses >= WITNESSES))
  }
  permitted[attempt] = permitted[attempt] | (count >= QUORUM -> bitOf(change) : 0)
}

/* A member can sign a permitted version whether or not it has approved the attempt, but only one per attempt. */
inline collectSignatures() {
  count = DISHONEST;
  hasSwitched = false;
  for (member : 0 .. HONEST - 1) {
    if
    :: skip
    :: (permitted[attempt] & bitOf(change)) != 0 && lockNumber[member] < attempt ->
       printf("attempt %d: member %d signs change %d\n", attempt, member, change);
       hasSwitched = hasSwitched || (lockNumber[member] > 0 && lockChange[member] != change);
       lockNumber[member] = attempt;
       lockChange[member] = change;
       count++
    fi
  }
  complete = complete | (count >= QUORUM -> bitOf(change) : 0);

  /* Safety: at most one change is complete. */
  assert((complete & (complete - 1)) == 0);
#ifdef FIND_RELEASED_LOCK
  /* Expected to fail. It shows that the model isn't safe merely because locks are never released. */
  assert(!(count >= QUORUM && hasSwitched));
#endif
}

/* Only the locks, certificates and complete changes matter after a phase. Clearing the rest merges equivalent states. */
inline endPhase() {
  for (member : 0 .. HONEST - 1) {
    approvedChange[member] = NONE;
    reportedNumber[member] = 0;
    reportedChange[member] = NONE
  }
  earlier = 0;
  count = 0;
  witnesses = 0;
  isReleased = false;
  hasSwitched = false
}

active proctype network() {
  byte attempt, member, other, change, earlier, count, witnesses;
  bool isReleased, hasSwitched;

  for (attempt : 1 .. ATTEMPTS) {
    atomic {
      for (member : 0 .. HONEST - 1) {
        approveOrNot()
      }
      for (change : 1 .. CHANGES) {
        checkApprovals()
      }
      endPhase()
    }
    atomic {
      for (change : 1 .. CHANGES) {
        collectSignatures()
      }
      endPhase()
    }
  }
}
