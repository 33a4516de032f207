package schedule

import (
	"cmp"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/term"
)

// Preview is when a timing comes due.
type Preview struct {
	Timezone string
	Runs     []time.Time
	Notes    term.Sentences
}

// PreviewTiming returns the next n slots that the timing of d would have if it were stored now, or the error that storing it
// would give. stored is the schedule that would be changed, or nil: it fills in what d leaves empty, and an interval that stays
// the same keeps its grid.
func PreviewTiming(d Spec, stored *Schedule, now time.Time, n int) (Preview, error) {
	s := (&Definition{Spec: d}).schedule()
	if stored != nil {
		s = *stored
		s.Kind, s.Expression = cmp.Or(d.Kind, s.Kind), cmp.Or(untab(d.Expression), s.Expression)
		s.DayRule = cmp.Or(d.DayRule, s.DayRule)
		if d.Timezone != "" {
			s.Timezone = zoneName(d.Timezone)
		}
	}
	if !s.Ours() {
		return Preview{}, fault.New(fault.Conflict, "%s decides when this schedule runs", s.Scheduler)
	}
	if err := checkText("expression", s.Expression, 1, maxExpression); err != nil {
		return Preview{}, err
	}
	if err := s.settle(stored, nil, now); err != nil {
		return Preview{}, err
	}
	t, err := s.unfiredSlots()
	if err != nil {
		return Preview{}, err
	}
	p := Preview{Timezone: s.Timezone, Notes: s.Notes(now)}
	if s.DecidedAt.After(now) { // the clock was set back, and no slot is fired twice
		now = s.DecidedAt
	}
	for at := following(t, now); at != nil && len(p.Runs) < n; at = following(t, *at) {
		p.Runs = append(p.Runs, *at)
	}
	return p, nil
}
