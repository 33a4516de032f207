package fire

import (
	"context"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Warnings says, each thing once, why the schedules would not do what they say even if every agent of the project were
// online. Revoked agents are left out. The sentences name what to do about it. Empty when there is nothing to warn of.
func (f *Fires) Warnings(ctx context.Context, projectNo int64, schedules ...schedule.Schedule) ([]string, error) {
	out := []string{}
	if len(schedules) == 0 {
		return out, nil
	}
	var agents []agentView
	var names task.KnownNames
	err := f.st.View(ctx, func(tx store.Reader) (err error) {
		if agents, err = views(tx, projectNo); err == nil {
			names, err = task.SelectKnownNames(tx, projectNo)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	warn := func(w string) {
		if w != "" && !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	for i := range schedules {
		s := &schedules[i]
		warn(names.Doubt(s.Engine, s.TaskName, s.OnlyExpects()))
		if s.OnlyExpects() {
			continue
		}
		if !s.Ours() {
			warn(unowned(s.Scheduler, agents))
			continue
		}
		warn(unrouted(s.Engine, agents, f.opts.Retention))
		if s.Priority != "normal" {
			warn("The priority " + s.Priority + " is only a label: agents submit scheduled tasks without one. Give it a queue of its own instead.")
		}
	}
	return out, nil
}

// unowned says that no agent, online or not, lists a scheduler; "" when one does. It is pure.
func unowned(scheduler string, agents []agentView) string {
	var known []string
	for i := range agents {
		v := &agents[i]
		if slices.Contains(v.SchedulerAdapters, scheduler) {
			return ""
		}
		if len(v.SchedulerAdapters) > 0 {
			known = append(known, v.Name+" lists "+strings.Join(v.SchedulerAdapters, ", "))
		}
	}
	text := "No agent of the project lists the scheduler " + scheduler
	if len(known) > 0 {
		text += " (" + few(known) + ")"
	}
	return text + ", and Signalbox does not run the schedules of other schedulers. To run it here, create it with the scheduler " +
		schedule.Own + "."
}

// unrouted says why no agent, online or not, takes fires of the engine; "" when one does. It is pure.
func unrouted(engine string, agents []agentView, retention time.Duration) string {
	var known, silent []string
	for i := range agents {
		v := &agents[i]
		names, declared := v.engines()
		switch {
		case slices.Contains(names, engine):
			return ""
		case declared:
			known = append(known, v.Name+" is declared to run "+strings.Join(names, ", "))
		case v.ReportedInventory():
			known = append(known, v.Name+" lists "+orNone(names))
		case v.State == agent.Unknown:
			known = append(known, v.Name+" has never connected")
		default:
			silent = append(silent, v.Name)
		}
	}
	text := "No agent of the project lists the engine " + engine + ", so runs wait until one does, " + human.Span(retention) + " at most"
	switch {
	case len(agents) == 0:
		return text + ". The project has no agent: `signalbox agents create NAME` creates one."
	case len(known) > 0:
		text += " (" + few(known) + ")"
	}
	if len(silent) > 0 {
		text += ". Agents that report no inventory, as with long-poll: " + few(silent) + ". If such an agent runs " + engine +
			", declare it: `signalbox agents declare-engines " + silent[0] + " " + engine + "`"
	}
	return text + "."
}
