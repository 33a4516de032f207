package schedule

import (
	"cmp"
	"regexp"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
)

// A declared set comes from an application's Z4J_SCHEDULES or from `z4j-scheduler import`. Those clients write for
// z4j-scheduler, whose work is done here, and cannot be asked anything. So their terms are translated, pruning needs no
// confirmation, and a schedule that breaks a rule fails alone, as they expect.

// spelledOut is how the agents send a Celery crontab: each field as the list of all its values, * included.
var spelledOut = regexp.MustCompile(`^[\d,]+(?: [\d,]+){4}$`)

// fromDeclared translates a declared schedule into our terms.
func (d *Definition) fromDeclared() {
	if d.Scheduler == access.DefaultSchedulerOwner {
		d.Scheduler = Own
	}
	if d.Kind == "one_shot" {
		d.Kind = Clocked
	}
	d.Queue = optional.Of(optional.Value(d.Queue))
	d.Source = cmp.Or(d.Source, "imported")
	if d.Kind != Cron || cmp.Or(d.Scheduler, Own) != Own {
		return
	}
	if f := strings.Fields(d.Expression); len(f) == 6 { // z4j has the seconds last
		d.Expression = f[5] + " " + strings.Join(f[:5], " ")
	}
	// Nothing else marks an entry of CELERY_BEAT_SCHEDULE. By crontab's rule, "Mondays, on days 1 to 31" would be every day.
	if spelledOut.MatchString(d.Expression) && !strings.HasPrefix(d.Source, "imported_") {
		d.DayRule = cmp.Or(d.DayRule, BothDays)
	}
}

// keepUndeclared keeps what an operator has set and the clients have no words for. They send is_enabled with every start of
// the application, so it only counts when the declaration has changed.
func (d *Definition) keepUndeclared(before *Schedule) {
	d.CatchUp = cmp.Or(d.CatchUp, before.CatchUp)
	d.Priority = cmp.Or(d.Priority, before.Priority)
	d.ExternalID = cmp.Or(d.ExternalID, before.ExternalID)
	if untab(d.Expression) == before.Expression {
		d.DayRule = cmp.Or(d.DayRule, before.DayRule)
	}
	if !before.Ours() || d.SourceHash != nil && same(d.SourceHash, before.SourceHash) {
		d.IsEnabled = nil
	}
}
