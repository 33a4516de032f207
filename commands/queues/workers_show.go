package queues

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// maxRunningShown bounds the running tasks that `workers show` lists.
const maxRunningShown = 50

func newWorkersShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show WORKER",
		Short: "Show a worker's pool, queues and tasks, with advice on its settings",
		Example: `  signalbox workers show web@vm
  signalbox workers show 3f1c --json`,
		RunE: cli.RunOn(opts, FindWorker, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var w cli.Record[shape.WorkerDetail]
			if err := s.Get(ctx, s.Path("workers", id), nil, &w); err != nil {
				return err
			}
			q := bind.Values(shape.TaskFilter{State: "started", Worker: w.V.Name})
			running, next, err := cli.List[shape.Task](ctx, s, s.Path("tasks"), q, maxRunningShown)
			if err != nil && !fault.Is(err, fault.Forbidden) && !fault.Is(err, fault.Invalid) { // no tasks:read, or a name too long to filter by
				return err
			}
			doc := cli.Doc("worker", w).With("started_tasks", running).With("more_started_tasks", next != nil)
			return opts.Print(doc, func() error { return showWorker(opts, w.V, cli.Values(running), next != nil) })
		}),
	}
}

// FindWorker resolves a name, an id or the beginning of an id. Names come first, because those of RQ look like ids.
func FindWorker(ctx context.Context, o *cli.Options, ref string) (s *cli.Scope, id string, err error) {
	if strings.TrimSpace(ref) == "" {
		return nil, "", cli.Usagef("WORKER: must be a name or an id")
	}
	s = o.Scope(ctx)
	var found []shape.Worker
	if err = s.Get(ctx, s.Path("workers"), bind.Values(shape.FleetQuery{Name: ref}), &found); err == nil && len(found) == 0 {
		err = s.Get(ctx, s.Path("workers"), bind.Values(shape.FleetQuery{Search: ref}), &found)
		found = slices.DeleteFunc(found, func(w shape.Worker) bool { return !strings.HasPrefix(w.ID, strings.ToLower(ref)) })
	}
	switch {
	case err != nil:
		return nil, "", err
	case len(found) == 0:
		return nil, "", fault.New(fault.NotFound, "no worker has the name or id %q; `signalbox workers --all` lists them", ref)
	case len(found) > 1:
		return nil, "", cli.Usagef("WORKER: %q matches several workers; give an id, such as %s or %s", ref, found[0].ID, found[1].ID)
	}
	return s, found[0].ID, nil
}

func showWorker(o *cli.Options, w shape.WorkerDetail, running []shape.Task, more bool) error {
	facts := [][2]string{{"name", w.Name}, {"id", w.ID}, {"engine", w.Engine}, {"state", workerState(w.Worker)}}
	if w.OfflineSince != nil {
		facts = append(facts, [2]string{"since", o.Out.When(w.OfflineSince)}, [2]string{"reason", agent.EndReason(cli.Text(w.OfflineReason)).Text()})
	}
	facts = append(facts, [][2]string{{"last seen", o.Out.When(w.LastHeartbeat)}, {"pid", cli.Number(w.PID)}, {"queues", strings.Join(w.Queues, ", ")},
		{"concurrency", cli.Number(w.Concurrency)}, {"pool", poolText(w.Pool)},
		{"tasks", cli.Itoa(w.Succeeded) + " succeeded, " + cli.Itoa(w.Failed) + " failed, " + cli.Itoa(w.Retried) + " retried"}}...)
	if err := o.Out.Facts(facts...); err != nil {
		return err
	}
	var started, registered, advice [][]string
	for _, t := range running {
		started = append(started, []string{t.Engine + ":" + t.TaskID, t.Name, o.Out.When(t.StartedAt), taskState(t)})
	}
	for _, name := range w.RegisteredTasks {
		registered = append(registered, []string{name})
	}
	for _, a := range w.Advice {
		advice = append(advice, []string{a.Setting, a.Text})
	}
	if err := cmp.Or(o.Out.Section([]string{"STARTED TASK", "NAME", "STARTED", "STATE"}, started),
		o.Out.Section([]string{"REGISTERED TASK"}, registered), o.Out.Section([]string{"SETTING", "ADVICE"}, advice)); err != nil {
		return err
	}
	for _, a := range w.Advice {
		if a.Snippet != "" {
			o.Out.Text("")
		}
		for line := range strings.Lines(a.Snippet) {
			o.Out.Text("%s", strings.TrimSuffix(line, "\n"))
		}
	}
	if more {
		o.Out.Say("there may be more started tasks: `signalbox tasks list --state started --worker %s` lists all", cli.ShellQuote(w.Name))
	}
	return nil
}

func poolText(p *shape.WorkerPool) string {
	if p == nil {
		return ""
	}
	parts := []string{cli.Dash(cli.Text(p.Kind))}
	if p.Autoscales {
		parts = append(parts, "autoscales")
	}
	if p.Prefetch != nil {
		parts = append(parts, "prefetch "+cli.Number(p.Prefetch))
	}
	if p.SoftTimeLimit != nil {
		parts = append(parts, "soft time limit "+strconv.FormatFloat(*p.SoftTimeLimit, 'f', -1, 64)+"s")
	}
	if p.TimeLimit != nil {
		parts = append(parts, "time limit "+strconv.FormatFloat(*p.TimeLimit, 'f', -1, 64)+"s")
	}
	return strings.Join(parts, ", ")
}
