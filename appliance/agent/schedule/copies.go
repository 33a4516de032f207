package schedule

import (
	"slices"
	"strings"
)

// Nothing shows whether another scheduler has been stopped, except a task that runs twice. So an import stores the copy of its entry
// disabled, and a user's enabling says that it has. Until then the reason keeps the schedule in `signalbox status`.

const copyReason = "it was imported from another scheduler, which may still run it; stop that scheduler, then enable it"

// isCopy reports whether a new schedule of ours comes from `z4j-scheduler import`, which names its sources so, or has the task and
// arguments of another scheduler's.
func (in *Import) isCopy(s *Schedule) bool {
	isOriginal := func(o Schedule) bool {
		return o.hasOtherScheduler() && o.IsEnabled && o.Engine == s.Engine && o.TaskName == s.TaskName && s.SendsArguments(o.Args, o.Kwargs)
	}
	return s.Ours() && (in.Declared && strings.HasPrefix(s.Source, "imported_") || slices.ContainsFunc(in.stored, isOriginal))
}

// holdCopy makes the step create its schedule disabled.
func (st *step) holdCopy() {
	st.def.IsEnabled, st.def.disabledReason = new(false), new(copyReason)
	st.Schedule.IsEnabled, st.Schedule.DisabledReason = false, st.def.disabledReason
}

func (s *Schedule) isHeldCopy() bool {
	return s.DisabledReason != nil && *s.DisabledReason == copyReason
}
