package notify

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// A task's name comes from the process that took it, and its failure from any. A task that fails at once is reported in either
// order, so a failure without a name waits for it.

// nameWait covers the time for which agents hold events before they upload them.
const nameWait = 10 * time.Second

// awaitName keeps a failure back until its task is named or nameWait has passed.
func (s *Service) awaitName(tx *store.Tx, eventNo int64, o *Occurrence) error {
	tx.Hint(s.wakeDue)
	return insertUnnamed(tx, eventNo, o, tx.Now().Add(nameWait))
}

// OnFailureIgnored drops a waiting failure whose name has put it into an ignored group.
func (s *Service) OnFailureIgnored(tx *store.Tx, f task.FailedTask) error {
	if f.Before == nil {
		return nil
	}
	_, err := deleteUnnamed(tx, f.EventNo)
	return err
}

// collectUnnamed collects the failures whose name has not come in time.
func (s *Service) collectUnnamed(tx *store.Tx) error {
	due, err := takeDueUnnamed(tx, groupBatch)
	if err != nil {
		return err
	}
	for _, o := range due {
		if err := s.Collect(tx, o); err != nil {
			return err
		}
	}
	return nil
}
