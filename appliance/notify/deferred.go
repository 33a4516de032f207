package notify

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/store"
)

const (
	// recoveryTime is how long an effect may outlast its cause before it is a problem of its own.
	recoveryTime = 5 * time.Minute
	recheckEvery = time.Minute
)

// A Recheck reports whether the problem of an earlier occurrence still holds, and what explains it now.
type Recheck func(tx store.Reader, o *Occurrence) (holds bool, causes []Cause, err error)

type deferralKey struct {
	channelNo, projectNo int64
	kind, group          string
}

// A deferral is an alert that one channel was spared because it got that of the cause.
type deferral struct {
	deferralKey
	Occurrence
}

// deferrals is the state of SendDeferred. Its times are by Clock.Elapsed.
type deferrals struct {
	rechecks    map[string]Recheck // by kind; the other kinds are events, which cannot outlast anything
	exist       atomic.Bool
	notBefore   time.Duration
	unexplained map[deferralKey]time.Duration // since when
}

// SetRecheck makes a condition of another plane notify if it outlasts its causes. It must be called before the first Collect.
func (s *Service) SetRecheck(c *condition.Condition, check Recheck) {
	s.deferred.rechecks[c.Name] = check
}

// noteDeferral stores an alert that a channel is spared, or drops the stored one when the channel gets a newer one.
func (s *Service) noteDeferral(tx *store.Tx, channelNo int64, o *Occurrence, spared bool) error {
	kind := cmp.Or(o.Links["condition"], string(o.Trigger))
	if s.deferred.rechecks[kind] == nil {
		return nil
	}
	k := deferralKey{channelNo, o.ProjectNo, kind, o.key()}
	if !spared {
		return deleteDeferral(tx, k)
	}
	tx.Hint(func() { s.deferred.exist.Store(true) })
	return insertDeferral(tx, k, o)
}

// SendDeferred collects the alerts whose problem has outlasted its cause, and forgets those whose problem is over. It reads the
// database only while there are some, at most once a minute. Its calls must not overlap.
func (s *Service) SendDeferred(ctx context.Context) error {
	now := s.opts.Clock.Elapsed()
	if now < s.deferred.notBefore || !s.deferred.exist.Swap(false) {
		return nil
	}
	s.deferred.notBefore = now + recheckEvery
	var all, due []deferral
	err := s.st.View(ctx, func(tx store.Reader) (err error) {
		all, err = selectDeferrals(tx)
		if err != nil {
			return err
		}
		due, err = s.dueDeferrals(tx, all, now)
		return err
	})
	if err != nil || len(all) > 0 {
		s.deferred.exist.Store(true)
	}
	if err != nil || len(due) == 0 {
		return err
	}
	write, cancel := context.WithTimeout(ctx, troubleWrite)
	defer cancel()
	return s.st.Update(write, "deferred alerts", func(tx *store.Tx) error {
		for i := range due {
			if err := s.endDeferral(tx, &due[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) dueDeferrals(tx store.Reader, all []deferral, now time.Duration) (due []deferral, err error) {
	unexplained := map[deferralKey]time.Duration{}
	for _, d := range all {
		holds, explained, err := s.recheck(tx, d)
		if err != nil {
			return nil, err
		}
		if explained {
			continue
		}
		since, known := s.deferred.unexplained[d.deferralKey]
		if !known {
			since = now
		}
		unexplained[d.deferralKey] = since
		if !holds || now-since >= recoveryTime {
			due = append(due, d)
		}
	}
	s.deferred.unexplained = unexplained
	return due, nil
}

// recheck reports whether a deferred problem holds, and if so, whether its channel has been alerted of what causes it now.
func (s *Service) recheck(tx store.Reader, d deferral) (holds, explained bool, err error) {
	check := s.deferred.rechecks[d.kind]
	if check == nil { // its plane has been turned off
		return false, false, nil
	}
	holds, d.Causes, err = check(tx, &d.Occurrence)
	if err != nil || !holds {
		return false, false, err
	}
	if d.channelNo == automationRules {
		return true, len(d.Causes) > 0, nil
	}
	rules, err := s.rules(tx)
	if err != nil {
		return false, false, err
	}
	for _, r := range rules.fitting(&d.Occurrence) {
		i := slices.IndexFunc(r.Channels, func(c Channel) bool { return c.No == d.channelNo })
		if i >= 0 {
			explained, err = rules.explains(tx, &r.Channels[i], &d.Occurrence)
			return true, explained, err
		}
	}
	return true, false, nil
}

// endDeferral checks again, because the problem or a cause may have come or gone since the snapshot.
func (s *Service) endDeferral(tx *store.Tx, d *deferral) error {
	holds, explained, err := s.recheck(tx, *d)
	if err != nil || explained {
		return err
	}
	if err := deleteDeferral(tx, d.deferralKey); err != nil || !holds {
		return err
	}
	o := d.Occurrence
	o.Causes = nil
	if d.channelNo == automationRules {
		o.Trigger = NeedsAttention // the automation rules of its own trigger have fired already
		return s.automate(tx, &o)
	}
	o.onlyTo = d.channelNo
	return s.collectForRules(tx, &o)
}
