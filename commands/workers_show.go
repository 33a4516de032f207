package commands

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// maxRunningShown bounds the running tasks that `workers show` lists.
const maxRunningShown = 50

func newWorkersShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show WORKER",
		Short: "Show a worker's pool, queues and tasks, with advice on its settings",
		Example: `  signalbox workers show web@vm
  signalbox workers show 3f1c --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			s, id, err := opts.findWorker(ctx, args[0])
			if err != nil {
				return err
			}
			var w record[shape.WorkerDetail]
			if err := s.get(ctx, s.path("workers", id), nil, &w); err != nil {
				return err
			}
			q := bind.Values(shape.TaskFilter{State: "started", Worker: w.V.Name})
			running, next, err := list[shape.Task](ctx, s, s.path("tasks"), q, maxRunningShown)
			if err != nil && !fault.Is(err, fault.Forbidden) && !fault.Is(err, fault.Invalid) { // no tasks:read, or a name too long to filter by
				return err
			}
			doc := newDoc("worker", w).with("started_tasks", running).with("more_started_tasks", next != nil)
			return opts.print(doc, func() error { return opts.showWorker(w.V, values(running), next != nil) })
		},
	}
}

// findWorker resolves a name, an id or the beginning of an id. Names come first, because those of RQ look like ids.
func (o *options) findWorker(ctx context.Context, ref string) (s *scope, id string, err error) {
	if strings.TrimSpace(ref) == "" {
		return nil, "", usagef("WORKER: must be a name or an id")
	}
	s = o.newScope(ctx)
	var found []shape.Worker
	if err = s.get(ctx, s.path("workers"), bind.Values(shape.FleetQuery{Name: ref}), &found); err == nil && len(found) == 0 {
		err = s.get(ctx, s.path("workers"), bind.Values(shape.FleetQuery{Search: ref}), &found)
		found = slices.DeleteFunc(found, func(w shape.Worker) bool { return !strings.HasPrefix(w.ID, strings.ToLower(ref)) })
	}
	switch {
	case err != nil:
		return nil, "", err
	case len(found) == 0:
		return nil, "", fault.New(fault.NotFound, "no worker has the name or id %q; `signalbox workers --all` lists them", ref)
	case len(found) > 1:
		return nil, "", usagef("WORKER: %q matches several workers; give an id, such as %s or %s", ref, found[0].ID, found[1].ID)
	}
	return s, found[0].ID, nil
}

func webWorker(o *options, cmd *cobra.Command, ref string) (string, error) {
	_, id, err := o.findWorker(cmd.Context(), ref)
	return id, err
}

func (o *options) showWorker(w shape.WorkerDetail, running []shape.Task, more bool) error {
	facts := [][2]string{{"name", w.Name}, {"id", w.ID}, {"engine", w.Engine}, {"state", workerState(w.Worker)}}
	if w.OfflineSince != nil {
		facts = append(facts, [2]string{"since", o.out.when(w.OfflineSince)}, [2]string{"reason", agent.EndReason(text(w.OfflineReason)).Text()})
	}
	facts = append(facts, [][2]string{{"last seen", o.out.when(w.LastHeartbeat)}, {"pid", number(w.PID)}, {"queues", strings.Join(w.Queues, ", ")},
		{"concurrency", number(w.Concurrency)}, {"pool", poolText(w.Pool)},
		{"tasks", itoa(w.Succeeded) + " succeeded, " + itoa(w.Failed) + " failed, " + itoa(w.Retried) + " retried"}}...)
	if err := o.out.facts(facts...); err != nil {
		return err
	}
	var started, registered, advice [][]string
	for _, t := range running {
		started = append(started, []string{t.Engine + ":" + t.TaskID, t.Name, o.out.when(t.StartedAt), taskState(t)})
	}
	for _, name := range w.RegisteredTasks {
		registered = append(registered, []string{name})
	}
	for _, a := range w.Advice {
		advice = append(advice, []string{a.Setting, a.Text})
	}
	for _, table := range []struct {
		header []string
		rows   [][]string
	}{{[]string{"STARTED TASK", "NAME", "STARTED", "STATE"}, started}, {[]string{"REGISTERED TASK"}, registered}, {[]string{"SETTING", "ADVICE"}, advice}} {
		if len(table.rows) == 0 {
			continue
		}
		o.out.text("")
		if err := o.out.table(table.header, table.rows); err != nil {
			return err
		}
	}
	if more {
		o.out.say("there may be more started tasks: `signalbox tasks list --state started --worker %s` lists all", shellQuote(w.Name))
	}
	return nil
}

func poolText(p *shape.WorkerPool) string {
	if p == nil {
		return ""
	}
	parts := []string{dash(text(p.Kind))}
	if p.Autoscales {
		parts = append(parts, "autoscales")
	}
	if p.Prefetch != nil {
		parts = append(parts, "prefetch "+number(p.Prefetch))
	}
	if p.SoftTimeLimit != nil {
		parts = append(parts, "soft time limit "+strconv.FormatFloat(*p.SoftTimeLimit, 'f', -1, 64)+"s")
	}
	if p.TimeLimit != nil {
		parts = append(parts, "time limit "+strconv.FormatFloat(*p.TimeLimit, 'f', -1, 64)+"s")
	}
	return strings.Join(parts, ", ")
}
