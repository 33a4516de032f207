package console

import (
	"fmt"
	"net/http"
	"slices"

	"signalbox/transport/api/shape"
)

// goingOn is the lower part of Now: figures of the planes that are in use or, while none is, the ways to begin.
type goingOn struct {
	Project   shape.Project // whose figures these are; zero for a visitor without any
	Several   bool          // projects
	Archives  bool          // a daemon is known
	Cards     []nowCard
	Doors     []door
	Unstarted *shape.Agent // was minted, and no agent of the project has connected yet
}

type nowCard struct {
	ID, Label, URL, Value, Meaning, Tone string
	At                                   *shape.Time // in place of Value
	Spark                                *spark
}

func (g *goingOn) read(v *visit) error {
	g.Project, g.Several = v.project, len(v.projects) > 1
	for _, part := range []func(*visit) error{g.queues, g.archive, g.rooms} {
		if err := part(v); err != nil {
			return err
		}
	}
	if len(g.Cards) == 0 && v.project.Slug != "" {
		g.Doors = v.doors()
	}
	return nil
}

func (g *goingOn) queues(v *visit) error {
	if v.project.Slug == "" {
		return nil
	}
	var workers []struct{ State string }
	if err := v.getIfAllowed(v.api("workers"), &workers); err != nil {
		return err
	}
	if len(workers) == 0 && v.may(http.MethodGet, v.api("agents")) {
		var agents []shape.Agent
		if err := v.get(v.api("agents"), &agents); err != nil || len(agents) == 0 {
			return err
		}
		if !slices.ContainsFunc(agents, func(a shape.Agent) bool { return a.State != "unknown" }) {
			g.Unstarted = &agents[0]
			return nil
		}
	}
	if err := g.tasks(v); err != nil {
		return err
	}
	if known := len(workers); known > 0 {
		online := slices.DeleteFunc(workers, func(w struct{ State string }) bool { return w.State != "online" })
		g.Cards = append(g.Cards, nowCard{ID: "workers", Label: "Workers online", URL: v.projectURL("workers"), Value: number(len(online)),
			Meaning: "of " + number(known) + " known"})
	}
	return g.nextRun(v)
}

func (g *goingOn) tasks(v *visit) error {
	var t *shape.Trend
	q := shape.TrendQuery{TrendRange: shape.TrendRange{Last: "1h", Step: "1m"}}
	if err := v.getIfAllowed(apiQuery(v.api("trends"), q), &t); err != nil || t == nil {
		return err
	}
	points, period := t.Total.Points, "in the last hour"
	if t.CountedSince != nil {
		period = "since the upgrade"
	}
	failed := nowCard{ID: "failed", Label: "Tasks failed", URL: query(v.projectURL("tasks"), "state", "failure", "since", "1h"),
		Value: number(t.Total.Failed), Meaning: period, Spark: new(sparkOf("Failed tasks by minute", points.Failed, points.Failed))}
	if t.Total.Failed > 0 {
		failed.Tone = "bad"
	}
	g.Cards = append(g.Cards, nowCard{ID: "tasks", Label: "Tasks finished", URL: query(v.projectURL("tasks"), "since", "1h"),
		Value: number(t.Total.Finished), Meaning: period, Spark: new(sparkOf("Finished tasks by minute", points.Finished, points.Failed))},
		failed)
	return nil
}

func (g *goingOn) nextRun(v *visit) error {
	var schedules shape.Page[shape.Schedule]
	q := shape.SchedulesQuery{Enabled: new(true), PageQuery: shape.PageQuery{Limit: pageRows}}
	if err := v.getIfAllowed(apiQuery(v.api("schedules"), q), &schedules); err != nil {
		return err
	}
	due := slices.DeleteFunc(schedules.Items, func(s shape.Schedule) bool { return s.NextRunAt == nil })
	switch {
	case schedules.NextCursor != nil: // the next run may be on any page
		g.Cards = append(g.Cards, nowCard{ID: "next", Label: "Schedules", URL: v.projectURL("schedules"), Value: number(pageRows) + "+", Meaning: "enabled"})
	case len(due) > 0:
		s := slices.MinFunc(due, func(a, b shape.Schedule) int { return a.NextRunAt.Std().Compare(b.NextRunAt.Std()) })
		g.Cards = append(g.Cards, nowCard{ID: "next", Label: "Next scheduled run", URL: v.projectURL("schedules", s.ID), At: s.NextRunAt, Meaning: s.Name})
	}
	return nil
}

func (g *goingOn) archive(v *visit) error {
	if !v.c.Archive {
		return nil
	}
	var daemons []struct{}
	if err := v.getIfAllowed("/daemons", &daemons); err != nil || len(daemons) == 0 {
		return err
	}
	g.Archives = true
	var jobs shape.Page[shape.Job]
	q := shape.JobsQuery{Open: true, Limit: pageRows}
	if err := v.get(apiQuery("/jobs", q), &jobs); err != nil {
		return err
	}
	card := nowCard{ID: "jobs", Label: "Open archive jobs", URL: query(v.url("jobs"), "open", true), Value: number(len(jobs.Items)),
		Meaning: jobsPace(jobs.Items)}
	if jobs.NextCursor != nil {
		card.Value += "+"
	}
	g.Cards = append(g.Cards, card)
	return nil
}

// jobsPace says how far the running jobs are. A rate is known only for the step at hand, so the estimate goes no further.
func jobsPace(jobs []shape.Job) string {
	var running, done, secondsLeft float64
	for _, j := range jobs {
		if j.State != "running" {
			continue
		}
		p := j.Progress
		running, done = running+1, done+p.OverallFraction
		if p.BytesTotal != nil && p.BytesDone != nil && p.BytesPerSecond > 0 {
			secondsLeft = max(secondsLeft, (float64(*p.BytesTotal)-float64(*p.BytesDone))/float64(p.BytesPerSecond))
		}
	}
	if running == 0 {
		return "none is running"
	}
	text := fmt.Sprintf("%.0f running, %.0f%% done", running, 100*done/running)
	if secondsLeft >= 60 {
		text += ", about " + seconds(int(secondsLeft/60)*60) + " left in this step"
	}
	return text
}

func (g *goingOn) rooms(v *visit) error {
	var rooms []shape.Named
	if err := v.getIfAllowed("/rooms", &rooms); err != nil || len(rooms) == 0 {
		return err
	}
	card := nowCard{ID: "rooms", Label: "Rooms", URL: v.url("rooms"), Value: number(len(rooms)), Meaning: clip(30, rooms[0].Name)}
	if len(rooms) > 1 {
		card.Meaning += " and " + count(len(rooms)-1, "other")
	}
	g.Cards = append(g.Cards, card)
	return nil
}
