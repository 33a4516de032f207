package console

import (
	"strconv"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const (
	// shownOfAKind keeps forty offline workers from pushing the one dead queue off the screen.
	shownOfAKind = 3
	// shownFailures is how many failure groups Overview shows at a time.
	shownFailures = 5
)

// outageList is all that needs attention but failure groups.
type outageList struct {
	Shown, Folded concernLines
	Truncated     bool
}

func (v *visit) outageList(outages []shape.Concern, truncated bool) outageList {
	var shown, folded []shape.Concern
	seen := map[[3]string]int{}
	for _, c := range outages {
		kind := [3]string{c.Trigger, c.Level, plain(c.Of)}
		if seen[kind]++; seen[kind] > shownOfAKind && c.Level != "at_risk" {
			folded = append(folded, c)
		} else {
			shown = append(shown, c)
		}
	}
	return outageList{v.concernLines(shape.Attention{Items: shown, Truncated: truncated || len(folded) > 0}),
		v.concernLines(shape.Attention{Items: folded}), truncated}
}

// failureList is one page of the failing groups, and those that have just recovered.
type failureList struct {
	shape.OpenFailures
	Lines          []concernLine
	First, Last    int // ranks of the failing groups in Lines
	Previous, Next string
	Unlisted       int    // failing groups after the last page
	All            []link // the projects' lists
}

func (f *failureList) read(v *visit, failing []shape.Concern, all shape.OpenFailures, projects []shape.ProjectSummary) error {
	page, err := 1, error(nil)
	if text := v.value("page"); text != "" {
		if page, err = strconv.Atoi(text); err != nil || page < 1 {
			return fault.Field("page", "must be a number from 1 up")
		}
	}
	// An open page stays useful when groups are resolved under it.
	page = min(page, max(1, (len(failing)+shownFailures-1)/shownFailures))
	from := (page - 1) * shownFailures
	f.OpenFailures, f.First, f.Last = all, from+1, min(from+shownFailures, len(failing))
	pageURL := func(n int) string { return query(v.here(), "page", n) + "#failure-groups" }
	if page > 1 {
		f.Previous = pageURL(page - 1)
	}
	if f.Last < len(failing) {
		f.Next = pageURL(page + 1)
	} else {
		f.Unlisted = all.Failing - f.Last
	}
	lines := v.concernLines(shape.Attention{Items: failing[from:f.Last]})
	if page == 1 {
		recovered := all.JustRecovered[:min(len(all.JustRecovered), shownFailures)]
		lines.Lines = append(lines.Lines, v.concernLines(shape.Attention{Items: recovered}).Lines...)
	}
	if err := lines.countRetries(v); err != nil {
		return err
	}
	f.Lines = lines.Lines
	for _, p := range projects {
		if p.OpenFailures != nil && *p.OpenFailures > 0 {
			f.All = append(f.All, link{Label: "All in " + p.Name, URL: v.url("p", p.Slug, "failures")})
			if err := f.drawTrends(v, p.Slug); err != nil {
				return err
			}
		}
	}
	if len(f.All) == 1 {
		f.All[0].Label = "All failures"
	}
	return nil
}

func (f *failureList) drawTrends(v *visit, slug string) error {
	q := shape.FailureTrendsQuery{TrendRange: shape.TrendRange{Last: "24h", Step: "1h"}}
	for _, l := range f.Lines {
		if plain(l.Project) == slug {
			q.IDs = append(q.IDs, plain(l.ID))
		}
	}
	if len(q.IDs) == 0 {
		return nil
	}
	var hours shape.FailureTrends
	err := v.getIfAllowed(apiQuery(path("projects", slug, "trends", "failures"), q), &hours)
	for i, l := range f.Lines {
		if counts, ok := hours.Groups[plain(l.ID)]; ok {
			f.Lines[i].Spark = failureSpark(counts)
		}
	}
	return err
}
