package rule

import (
	"slices"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/trigger"
	"signalbox/store"
)

// detected are the triggers that this package detects itself, with filters and thresholds. The others come through OnAlert.
var detected = []string{TaskFailed, TaskLost, QueueDeep, AgentAway}

// Alert is something that notification rules report.
type Alert struct {
	ProjectNo      int64 // 0: the whole server
	Trigger        string
	Subject, Title string
	NeedsAttention bool
}

// OnAlert fires the rules that watch for an alert, in the transaction that stores its cause. A project's readers see its runs, so
// needs_attention covers only the rule's own project.
func (s *Service) OnAlert(tx *store.Tx, a Alert) error {
	for w := range *s.armed.Load() {
		own := w.projectNo == a.ProjectNo
		byName := w.trigger == a.Trigger && (own || a.ProjectNo == 0) && !slices.Contains(detected, w.trigger)
		catchAll := w.trigger == trigger.NeedsAttention && own && a.NeedsAttention
		if !byName && !catchAll {
			continue
		}
		if err := s.fireAll(tx, w, Run{Subject: truncate.Runes(a.Subject, maxText), Reason: a.Title}); err != nil {
			return err
		}
	}
	return nil
}

// Watches reports whether a rule of any project may fire for the trigger. It reads only memory.
func (s *Service) Watches(name string) bool {
	for w := range *s.armed.Load() {
		if w.trigger == name || w.trigger == trigger.NeedsAttention {
			return true
		}
	}
	return false
}

func (s *Service) fireAll(tx *store.Tx, w watched, run Run) error {
	rules, err := rulesInForce(tx, w.projectNo, w.trigger)
	if err != nil {
		return err
	}
	for i := range rules {
		if !rules[i].hours().Open(tx.Now()) {
			continue
		}
		x := &firing{Service: s, tx: tx, rule: &rules[i]}
		if err := x.fire(run); err != nil {
			return err
		}
		if err := x.close(); err != nil {
			return err
		}
	}
	return nil
}
