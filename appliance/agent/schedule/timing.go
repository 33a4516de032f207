package schedule

import (
	"fmt"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
)

// Timing computes slots.
type Timing interface {
	// Next returns the first slot strictly after the time, in UTC; false when there is none. Its work is bounded.
	Next(after time.Time) (time.Time, bool)
}

// Timing reads kind, expression, time zone, day rule, and where an interval counts from.
//
//   - cron: five fields of crontab(5), six with seconds first, or @hourly, @daily, @midnight, @weekly, @monthly, @yearly,
//     @annually.
//   - interval: whole seconds (30), a duration (90s, 5m, 1h30m, 2d), or words (every 15 minutes), 1 s to 366 days. Slots lie
//     on the grid anchor + k × interval, in real time: no change of the clocks moves them.
//   - clocked: one moment, ISO 8601. Without an offset it is a local time of the zone.
//
// The error is Invalid and names expression, timezone or kind.
func (s *Schedule) Timing() (Timing, error) {
	loc, err := zone(s.Timezone)
	if err != nil {
		return nil, err
	}
	switch s.Kind {
	case Cron:
		if !s.fromBeat() {
			return parseCron(s.Expression, s.DayRule, loc)
		}
		crontab, ok := beatCrontab(s.Expression)
		if !ok {
			return nil, malformed("an entry of Celery beat", "must have the five arguments of crontab()")
		}
		return parseCron(crontab, s.DayRule, loc)
	case Interval:
		every, err := parseInterval(s.Expression)
		if err != nil {
			return nil, err
		}
		return grid{s.AnchorAt, every}, nil
	case Clocked:
		at, err := parseClocked(s.Expression, loc)
		if err != nil {
			return nil, err
		}
		return moment(at), nil
	case Solar:
		return nil, fault.Field("kind", "solar schedules are not supported: no well-kept library computes them; use cron or clocked")
	}
	return nil, fault.Field("kind", "must be cron, interval or clocked")
}

// zone finds the time zone of a schedule. Older versions stored names that only the machine knows, such as localtime and
// posix/Europe/Berlin; those schedules go on firing, while checkTiming keeps new ones out.
func zone(name string) (*time.Location, error) {
	loc, err := input.Zone(name)
	if err != nil && name != "" && name != "Local" {
		loc, err = time.LoadLocation(name)
	}
	if err != nil {
		return nil, fault.Field("timezone", "%v", input.ErrZone)
	}
	return loc, nil
}

// zoneName gives a zone the database's spelling, and leaves an unknown one for checkTiming to refuse.
func zoneName(name string) string {
	if loc, err := input.Zone(name); err == nil {
		return loc.String()
	}
	return name
}

// untab turns the tabs that crontabs are written with into spaces.
func untab(expression string) string { return strings.ReplaceAll(expression, "\t", " ") }

// checkTiming applies the rules that hold for new input only, to what differs from before (nil for a new schedule). What was
// stored under laxer rules keeps its meaning, and its other fields can still be changed.
func (s *Schedule) checkTiming(before *Schedule) error {
	if before == nil || before.Timezone != s.Timezone {
		if _, err := input.Zone(s.Timezone); err != nil {
			return fault.Field("timezone", "%v", err)
		}
	}
	if s.Kind == Cron && (before == nil || before.Kind != Cron || before.Expression != s.Expression) {
		return checkLists(s.Expression)
	}
	return nil
}

// moment is one slot.
type moment time.Time

func (m moment) Next(after time.Time) (time.Time, bool) {
	if at := time.Time(m); at.After(after) {
		return at, true
	}
	return time.Time{}, false
}

// parseClocked reads one moment, to the second. A local time that a change of the clocks leaves out is the moment of the
// change, one that comes twice is the first, as for cron.
func parseClocked(text string, loc *time.Location) (time.Time, error) {
	at, zoned, err := input.WallTime(text)
	if err != nil {
		return time.Time{}, malformed("a clocked schedule", "%v", err)
	}
	if zoned {
		at = at.Truncate(time.Second)
	} else {
		at = instantOf(at, loc).Truncate(time.Microsecond) // as it is stored, or the slot would stay ahead of its own decision
	}
	if y := at.Year(); y < 1970 || y > 9999 {
		return time.Time{}, fault.Field("expression", "must lie in the years 1970 to 9999")
	}
	return at, nil
}

// ReasonMalformed marks the error for an expression that does not fit its kind. Its rule continues the field's name: "of an
// interval must…".
const ReasonMalformed = "malformed_expression"

func malformed(kind, format string, args ...any) *fault.Error {
	return fault.Field("expression", "of %s %s", kind, fmt.Sprintf(format, args...)).Because(ReasonMalformed)
}
