package console

import (
	"encoding/json"
	"maps"
	"net/url"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// taskTotals are the totals by state of the tasks that match the other filters. Each leads to its tasks.
type taskTotals struct {
	Links    []link
	Since    *shape.Time // older tasks were not counted
	CountAll string      // URL
	NextStep string      // URL that counts some more
}

// taskTotals adds to what earlier steps have counted.
func (v *visit) taskTotals(filters url.Values, before shape.TaskCounts) (t taskTotals, err error) {
	q := bind.Values(shape.TaskCountsQuery{Partial: v.value("totals") != "all", Cursor: optional.Value(before.NextCursor)})
	maps.Copy(q, filters)
	q.Del("state")
	q.Del("sort")
	var counts shape.TaskCounts
	if err := v.get(withQuery(v.api("task-counts"), q), &counts); err != nil {
		return t, err
	}
	counts.Total += before.Total
	for state, n := range before.States {
		counts.States[state] += n
	}
	var orMore string
	switch {
	case counts.SearchedBackTo != nil:
		soFar, err := json.Marshal(counts)
		if err != nil {
			return t, err
		}
		orMore = "+"
		t.Since, t.CountAll = counts.SearchedBackTo, v.hereWith("totals", "all")
		t.NextStep = v.hereWith("scan", scanTotals, "counted", string(soFar))
	case counts.Total == 0:
		return t, nil
	}
	links := v.URL.Query()
	links.Del("cursor")
	links.Del("state")
	chosen := badgeOfFilter(filters.Get("state"))
	t.Links = []link{{Label: "All " + number(counts.Total) + orMore, URL: withQuery(v.here(), links), Current: chosen == ""}}
	for _, state := range task.ShownStates() {
		if n := task.CountWord(counts.States, state); n > 0 || state == chosen {
			links.Set("state", state)
			t.Links = append(t.Links, link{Label: capitalized(state) + " " + number(n) + orMore, URL: withQuery(v.here(), links),
				Current: state == chosen})
		}
	}
	return t, nil
}

// taskExports link to files of all tasks that match the page's filters.
func (v *visit) taskExports() []link {
	export := func(label string, format shape.ExportQuery) link {
		q := bind.Values(format)
		maps.Copy(q, v.chosenTaskFilters())
		if sort := v.value("sort"); sort != "" {
			q.Set("sort", sort)
		}
		return link{Label: label, URL: withQuery(v.projectURL("task-export"), q)}
	}
	return []link{export("CSV", shape.ExportQuery{Format: "csv", BOM: true}), export("Excel", shape.ExportQuery{Format: "xlsx"}),
		export("JSON", shape.ExportQuery{Format: "json"})}
}

// exportTasks hands the download to the API, which takes times where the page's URL may have ages.
func exportTasks(v *visit) (*page, error) {
	q := v.URL.Query()
	maps.Copy(q, v.filters(field{Name: "since"}, field{Name: "until"}).Query)
	v.Request = v.Clone(v.Context())
	v.URL.RawQuery = inAPIWords(q).Encode()
	return v.pass(v.api("tasks"))
}
