package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"signalbox/transport/api/shape"
)

// goingOn is the top of Overview: the health of the planes that are in use or, while none is, the ways to begin.
type goingOn struct {
	Project   shape.Project // whose figures Health has; zero for a visitor without any
	Projects  []shape.ProjectSummary
	Others    []projectHealth // the other projects that are in use
	Archives  bool            // a daemon is known
	Health    []nowCard       // workers, queues, throughput and failure rate
	Cards     []nowCard       // the other figures; one line when there is Health
	Doors     []door
	Unstarted *shape.Agent // was minted, and no agent of the project has connected yet
}

type nowCard struct {
	ID, Label, URL, Value, Meaning, Tone string
	Alarm                                string      // what is wrong
	At                                   *shape.Time // in place of Value
	Spark                                *spark
}

func (g *goingOn) read(v *visit) error {
	var s shape.Summary
	if err := v.get("/summary", &s); err != nil {
		return err
	}
	g.Project, g.Projects = v.project, s.Projects
	for _, p := range s.Projects {
		switch {
		case !p.InUse:
		case p.Slug != v.project.Slug:
			g.Others = append(g.Others, v.projectHealth(p))
		default:
			if err := g.queues(v, p); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(g.archive(v, s.Archive), g.rooms(v)); err != nil {
		return err
	}
	if len(g.Health)+len(g.Cards)+len(g.Others) == 0 && v.project.Slug != "" {
		g.Doors = v.doors()
	}
	return nil
}

func (g *goingOn) queues(v *visit, p shape.ProjectSummary) error {
	if p.Workers != nil && *p.Workers == (shape.WorkerSummary{}) && v.may(http.MethodGet, v.api("agents")) {
		var agents []shape.Agent
		if err := v.get(v.api("agents"), &agents); err != nil {
			return err
		}
		if len(agents) > 0 && !slices.ContainsFunc(agents, func(a shape.Agent) bool { return a.State != "unknown" }) {
			g.Unstarted = &agents[0]
			return nil
		}
	}
	h := v.projectHealth(p)
	if err := h.addTrend(v); err != nil {
		return err
	}
	g.Health = slices.DeleteFunc(h.Cards(), func(c nowCard) bool { return c.ID == "" })
	return g.nextRun(v)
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

func (g *goingOn) archive(v *visit, a *shape.ArchiveSummary) error {
	if a == nil || a.Daemons == 0 {
		return nil
	}
	g.Archives = true
	daemons := nowCard{ID: "daemons", Label: "Archive daemons", URL: v.url("daemons"), Value: number(a.DaemonsOnline) + " online"}
	if offline := a.Daemons - a.DaemonsOnline; offline > 0 {
		daemons.Alarm = number(offline) + " offline"
	}
	var jobs shape.Page[shape.Job]
	q := shape.JobsQuery{Open: true, Limit: pageRows}
	if err := v.get(apiQuery("/jobs", q), &jobs); err != nil {
		return err
	}
	card := nowCard{ID: "jobs", Label: "Open archive jobs", URL: query(v.url("jobs"), "open", true), Value: number(a.OpenJobs)}
	if jobs.NextCursor == nil { // the running jobs may be on any page
		card.Meaning = jobsPace(jobs.Items)
	}
	var content shape.ContentPage
	if err := v.get(apiQuery("/copies", shape.CopiesQuery{Limit: 1}), &content); err != nil {
		return err
	}
	if content.Wanted() > 0 {
		g.Cards = append(g.Cards, safeCard(v, &content.ContentTotals))
	}
	g.Cards = append(g.Cards, daemons, card)
	return nil
}

func safeCard(v *visit, t *shape.ContentTotals) nowCard {
	card := nowCard{ID: "safe", Label: "Safe content", URL: v.url("copies"), Value: number(t.Counts["safe"]) + " of " + number(t.Wanted()+t.Unhashed)}
	if at := t.AsOf(); at != nil {
		card.Meaning = "as of " + v.localTime(*at)
	}
	if n := len(t.Unasked); n > 0 {
		card.Alarm = count(n, "daemon") + " cannot be asked"
	}
	return card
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
