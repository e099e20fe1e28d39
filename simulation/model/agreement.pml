/*
 * A Spin model of how members agree on the network version at one position in the chain (src/agreements/members, docs/protocol.md).
 * Run it with `npm run model-check`.
 *
 * In each attempt, members first approve a change. With enough approvals, the attempt "permits" that change, and members may
 * sign a version for it. Signing "locks" a member to the change. A "certificate" proves that a later attempt permitted a change,
 * and releases locks on other changes. A version with a quorum of signatures is "complete".
 *
 * The model checks safety: two versions with different changes are never both complete.
 *
 * The model allows more behaviors than the real nodes have, so whatever holds here also holds for them:
 *
 * - Anything that was signed can reach any node at any time, or never. This covers lost, late and replayed messages.
 * - An honest member may approve any change in any attempt, or none. In reality, operators, leader turns and the limits on
 *   attempt numbers restrict this further, as do the rules against old approvals. Those only make a member skip attempts or
 *   signatures, and simulation/members/approval-simulation.ts checks what they achieve.
 * - Versions with the same attempt number and change count as one, whatever their parent and first round.
 * - A member may use any certificate that exists, or none. This covers restarts, and certificates that never arrive.
 * - Dishonest members have no state. Each of them approves every change in every attempt, claims to have already signed that
 *   change with an enormous attempt number, and signs every version.
 *   No other behavior of theirs could permit or complete more.
 *
 * The model runs the attempts one after another, which loses no behaviors. Each honest member approves and signs in ascending order
 * of attempts, and only uses certificates from lower attempts. However the attempts of a real run overlap, the same signatures can
 * therefore be made in this order.
 *
 * The model assumes that honest members never lose their last approval or their lock, both of which they save before signing.
 * An edit of a static network's variables keeps the lock and the approval's number. The model has one list and one quorum.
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

/*
 * A member may approve a change X although it is locked to another change, which it signed in attempt n. That approval only counts
 * if there are enough "witnesses": members that also approve X, and report that X was signed or permitted in an attempt after n.
 * Release 0.5 trusts a single witness, and has no certificates.
 */
#ifdef RELEASE_0_5
#define WITNESSES 1
#define USES_CERTIFICATES false
#else
/* The minimum number of members that any two quorums have in common. */
#define WITNESSES (2 * QUORUM - HONEST - DISHONEST)
#define USES_CERTIFICATES true
#endif

/* Changes and attempts are numbered from 1. */
#define NONE 0

/* Each honest member's lock: the attempt number and the change of the last version that it signed. */
byte lockNumber[HONEST];
byte lockChange[HONEST];

/* Each honest member's approval in the current attempt. These are its fields `change`, `signedNumber` and `signedChange`. */
byte approvedChange[HONEST];
byte reportedNumber[HONEST];
byte reportedChange[HONEST];

/* These are bit sets of changes: the changes that each attempt has permitted, and the changes that are complete. */
byte permitted[ATTEMPTS + 1];
byte complete;
#define bitOf(change) (1 << (change))

/* Chooses the lock that a member reports in its approval. This models getLockToReport in local-decisions.ts. */
inline chooseReport() {
  reportedNumber[member] = lockNumber[member];
  reportedChange[member] = lockChange[member];
  /* The lock is released if an attempt between the lock and the current attempt permitted a different change. */
  isReleased = false;
  for (pastAttempt : lockNumber[member] + 1 .. attempt - 1) {
    isReleased = isReleased || (permitted[pastAttempt] & ~bitOf(lockChange[member])) != 0
  }
  if
  :: skip
  :: USES_CERTIFICATES && isReleased && lockNumber[member] > 0 ->
     reportedNumber[member] = 0;
     reportedChange[member] = NONE
  fi;
  /*
   * The member may also act as a witness for the change that it approves. If that change was permitted in an attempt after the
   * lock chosen above, the member may report that attempt instead of the lock.
   */
  for (pastAttempt : reportedNumber[member] + 1 .. attempt - 1) {
    if
    :: skip
    :: USES_CERTIFICATES && (permitted[pastAttempt] & bitOf(approvedChange[member])) != 0 ->
       reportedNumber[member] = pastAttempt;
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
     printf("> attempt %d: member %d approves change %d, and reports change %d of attempt %d\n",
       attempt, member, change, reportedChange[member], reportedNumber[member])
  fi
}

/*
 * Decides whether the attempt permits the change. This models NextVersion.hasEnoughApprovals.
 *
 * In the real code, the signers of a version count as witnesses too. That adds nothing here, because dishonest members are always
 * witnesses, and an honest member only signs a version that is already permitted.
 */
inline checkApprovals() {
  /* In Promela, a condition is 1 or 0, so adding it to a sum counts the members for which it holds. */
  count = DISHONEST;
  for (member : 0 .. HONEST - 1) {
    witnesses = DISHONEST;
    for (other : 0 .. HONEST - 1) {
      witnesses = witnesses +
        (approvedChange[other] == change && reportedChange[other] == change && reportedNumber[other] > reportedNumber[member])
    }
    /* An approval counts if the member reports no lock, reports a lock on this change, or has enough witnesses. */
    count = count + (approvedChange[member] == change &&
      (reportedNumber[member] == 0 || reportedChange[member] == change || witnesses >= WITNESSES))
  }
  permitted[attempt] = permitted[attempt] | (count >= QUORUM -> bitOf(change) : 0)
}

/* A member may sign a permitted version whether or not it approved the attempt, but it signs at most one version per attempt. */
inline collectSignatures() {
  count = DISHONEST;
  hasSwitched = false;
  for (member : 0 .. HONEST - 1) {
    if
    :: skip
    :: (permitted[attempt] & bitOf(change)) != 0 && lockNumber[member] < attempt ->
       printf("> attempt %d: member %d signs change %d\n", attempt, member, change);
       hasSwitched = hasSwitched || (lockNumber[member] > 0 && lockChange[member] != change);
       lockNumber[member] = attempt;
       lockChange[member] = change;
       count++
    fi
  }
  complete = complete | (count >= QUORUM -> bitOf(change) : 0);

  /* Safety: at most one change is complete, so at most one bit is set. */
  assert((complete & (complete - 1)) == 0);
#ifdef FIND_RELEASED_LOCK
  /* This assertion is expected to fail. The failure shows that locks do get released, so the safety check isn't trivial. */
  assert(!(count >= QUORUM && hasSwitched));
#endif
}

/* Only locks, certificates and complete changes matter after a phase. Clearing the rest lets Spin merge equivalent states. */
inline endPhase() {
  for (member : 0 .. HONEST - 1) {
    approvedChange[member] = NONE;
    reportedNumber[member] = 0;
    reportedChange[member] = NONE
  }
  pastAttempt = 0;
  count = 0;
  witnesses = 0;
  isReleased = false;
  hasSwitched = false
}

active proctype network() {
  byte attempt, member, other, change, pastAttempt, count, witnesses;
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
