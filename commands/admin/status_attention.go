package admin

import (
	"errors"
	"fmt"
	"strings"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// shownFailures is how many failure groups the status prints, as the console's Overview does.
const shownFailures = 5

// statusTable prints a table, unless it has no rows. An empty line sets it off from what came before.
func statusTable(o *cli.Options, rows [][]string, header ...string) error {
	if len(rows) == 0 {
		return nil
	}
	if o.Out.Wrote {
		o.Out.Text("")
	}
	return o.Out.Table(header, rows)
}

func showProblems(o *cli.Options, s shape.Status) error {
	outages, failures := shape.SplitConcerns(s.Attention)
	switch {
	case len(s.Attention) > 0:
	case len(s.Degraded) > 0:
		o.Out.Text("Degraded: %s", cli.OneLine(strings.Join(s.Degraded, "; ")))
	case shape.HasUnreachableBroker(s.NotWatched):
		o.Out.Text("A broker cannot be read: see `signalbox brokers show`.")
	case shape.HasUnheardWorkers(s.NotWatched):
		o.Out.Text("Waiting to hear from workers: see `signalbox workers`.")
	case shape.HasUnheardDaemons(s.NotWatched):
		o.Out.Text("Waiting to hear from archive daemons: see `signalbox daemons list`.")
	default:
		o.Out.Text("All clear.")
	}
	return errors.Join(showOutages(o, s, outages), showFailing(o, s.Failures, failures))
}

func showCoverage(o *cli.Options, s shape.Status) error {
	if len(s.Watched) > 0 {
		o.Out.Text("")
		o.Out.Text("Watched: %s.", cli.OneLine(shape.WatchedText(s.Watched)))
	}
	var rows [][]string
	for _, g := range s.NotWatched {
		rows = append(rows, []string{g.Text, g.Next})
	}
	return statusTable(o, rows, "NOT WATCHED", "NEXT")
}

func showHealth(o *cli.Options, projects []shape.ProjectSummary) error {
	var rows [][]string
	for _, p := range projects {
		if !p.InUse {
			continue
		}
		var workers, queues, waiting, finished, rate string
		if w := p.Workers; w != nil {
			if workers = fmt.Sprintf("%d online", w.Online); w.Offline > 0 {
				workers += fmt.Sprintf(", %d offline", w.Offline)
			}
		}
		if q := p.Queues; q != nil {
			if queues = fmt.Sprint(q.Total); q.Unserved != nil && *q.Unserved > 0 {
				queues += fmt.Sprintf(", %d without a worker", *q.Unserved)
			}
			switch {
			case q.WithDepth == 0:
			case q.WithDepth < q.Total:
				waiting = fmt.Sprintf("at least %d", q.Waiting)
			default:
				waiting = fmt.Sprint(q.Waiting)
			}
		}
		if t := p.LastHour; t != nil {
			if finished = fmt.Sprint(t.Finished); t.Finished > 0 {
				rate = shape.Percent(*t.FailureRate())
			}
		}
		rows = append(rows, []string{p.Slug, cli.Dash(workers), cli.Dash(queues), cli.Dash(waiting), cli.Dash(finished), cli.Dash(rate)})
	}
	return statusTable(o, rows, "PROJECT", "WORKERS", "QUEUES", "WAITING", "FINISHED (1H)", "FAILURE RATE")
}

func showOutages(o *cli.Options, s shape.Status, outages []shape.Concern) error {
	var rows [][]string
	shown := map[string]bool{}
	for _, c := range outages {
		// The concerns about one job have the same next step, and the gravest comes first.
		if cli.Text(c.Of) == "job" && shown[c.Next] {
			continue
		}
		shown[c.Next] = true
		rows = append(rows, []string{c.Title, cli.Dash(cli.Text(c.Name)), cli.Dash(o.Out.When(c.Since)), c.Next})
	}
	if s.MoreOutages {
		rows = append(rows, []string{"and more", "-", "-", "signalbox workers; signalbox jobs list"})
	}
	return statusTable(o, rows, "NEEDS ATTENTION", "NAME", "SINCE", "NEXT")
}

func showFailing(o *cli.Options, all shape.OpenFailures, failing []shape.Concern) error {
	var rows [][]string
	add := func(groups []shape.Concern, total int, one, many string) {
		groups = groups[:min(len(groups), shownFailures)]
		for _, c := range groups {
			rows = append(rows, []string{c.Title, fmt.Sprint(c.Weight), fmt.Sprint(c.Count), cli.Dash(o.Out.When(c.LastAt)), c.Next})
		}
		if total > len(groups) {
			rows = append(rows, []string{human.Plural(total-len(groups), one, many), "-", "-", "-", "signalbox failures list"})
		}
	}
	add(failing, max(all.Failing, len(failing)), "more group is failing", "more groups are failing")
	add(all.JustRecovered, all.Recovered, "other open group has stopped failing", "other open groups have stopped failing")
	return statusTable(o, rows, "FAILURE GROUP", "LAST 24H", "TOTAL", "LAST FAILED", "NEXT")
}
