package rule

import (
	"signalbox/appliance/held"
	"signalbox/store"
)

// HeldWork holds all waiting retries after a restore, and other due runs that would issue a command. Notifications go out as usual.
func (s *Service) HeldWork() held.Source { return heldRuns{s} }

type heldRuns struct{ *Service }

func (heldRuns) Hold(tx *store.Tx) error { return holdDueRuns(tx) }

func (heldRuns) Held(tx store.Reader) ([]held.Item, error) { return selectHeld(tx) }

func (s heldRuns) Decide(tx *store.Tx, it held.Item, d held.Decision) error {
	run, found, err := heldRun(tx, it.No)
	if err != nil {
		return err
	}
	if !found {
		return held.ErrGone
	}
	if d.Run {
		tx.Hint(s.wakeRuns)
		return releaseRun(tx, run.No)
	}
	r, err := ruleByNo(tx, run.RuleNo)
	if err != nil {
		return err
	}
	return turn{s.Service, tx, &r, &run}.end(Skipped, "a user skipped it after a restore")
}

// holdIfBeforeRestore holds the new retry of a failure from before the last restore. Several workers report one failure, and an
// unacknowledged report is sent again, so the rule may have seen and retried it in the time that the database has lost.
func holdIfBeforeRestore(tx *store.Tx, u *Run) error {
	if u.Action != Retry || u.State != Waiting {
		return nil
	}
	restored, err := held.RestoredAt(tx)
	if err != nil || !u.failedAt.Before(restored) {
		return err
	}
	return holdRun(tx, u.No)
}

// holdIfUnknown leaves the retry of a task from before a restore to a user. Every retry passes it just before it is issued.
func (t turn) holdIfUnknown() (isHeld bool, err error) {
	status, err := t.retryStatus()
	if err != nil || !status.BeforeRestore {
		return false, err
	}
	released, err := wasReleased(t.tx, t.run.No)
	if err != nil || released {
		return false, err
	}
	return true, holdRun(t.tx, t.run.No)
}
