package schedule

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/term"
)

// DayRule says when a day matches a cron expression that restricts both the day of the month and the day of the week.
type DayRule string

// The two rules.
const (
	EitherDay DayRule = "either" // crontab's
	BothDays  DayRule = "both"   // Celery's
)

const celeryBeat = "celery-beat"

// usualDayRule is the rule of a schedule that names none: that of the scheduler that owns it, or from which
// `z4j-scheduler import` took it.
func usualDayRule(scheduler, source string) DayRule {
	if slices.Contains([]string{celeryBeat, "apscheduler", "huey-periodic", "arq-cron"}, scheduler) ||
		slices.Contains([]string{"imported_celerybeat", "imported_huey", "imported_arq"}, source) {
		return BothDays
	}
	return EitherDay
}

// Bits of the library's day fields.
const (
	starBit      = 1 << 63 // the field is * or ?
	allMonthDays = 1<<32 - 2
	allWeekDays  = 1<<7 - 1
)

// Notes says how a cron expression is read where it could be read another way, with its next three runs after now. It is
// empty for every other schedule.
func (s *Schedule) Notes(now time.Time) (notes term.Sentences) {
	if !s.Ours() && s.Scheduler != celeryBeat { // others may number the days of the week from Monday
		return nil
	}
	t, _ := s.Timing()
	w, ok := t.(wallClock)
	if !ok {
		return nil
	}
	fields := strings.Fields(s.Expression)
	if !s.fromBeat() && checkLists(s.Expression) != nil {
		notes = append(notes, w.withNextRuns(now, term.Say("The expression has a list with an empty entry and is read as %d fields; "+
			"write it without that entry.", len(fields))))
	}
	const restricted = "Day of month and day of week are both restricted. "
	either, both := term.Aside(" (day_rule either)"), term.Aside(" (day_rule both)")
	switch dom, dow := w.spec.Dom, w.spec.Dow; {
	case (dom|dow)&starBit != 0:
	case s.DayRule != BothDays:
		others := "Celery needs"
		if n := len(fields); n >= 5 && (fields[n-3][0] == '*' || fields[n-1][0] == '*') {
			others = "Vixie cron, where a field starts with *, and Celery need"
		}
		notes = append(notes, w.withNextRuns(now,
			term.Say(restricted+"It runs when either matches, as in crontab%s; %s both%s.", either, others, both)))
	case dom&allMonthDays != allMonthDays && dow&allWeekDays != allWeekDays:
		notes = append(notes, w.withNextRuns(now,
			term.Say(restricted+"It runs when both match, as in Celery%s; crontab takes either%s.", both, either)))
	}
	return notes
}

// withNextRuns ends a note with the next three slots, in local time.
func (w wallClock) withNextRuns(now time.Time, note term.Sentence) term.Sentence {
	slots, _ := upTo(w, now, now.AddDate(3*searchYears, 0, 0), 3)
	if len(slots) == 0 {
		return note.Then(term.Plain(" It never comes due."))
	}
	runs := make([]string, len(slots))
	for i, at := range slots {
		runs[i] = at.In(w.loc).Format("Mon " + time.RFC3339)
	}
	return note.Then(term.Say("%s", term.Aside(" Next runs: "+strings.Join(runs, ", ")+"."))).As(term.CodeNextRuns)
}
