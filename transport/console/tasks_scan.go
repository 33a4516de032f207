package console

import (
	"encoding/json"
	"maps"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// A search that the index cannot answer goes on in steps. asset/shell/scan.js requests the Tasks page again for each, with one of
// these as the parameter "scan", and takes the rows or the totals from it.
const (
	scanRows   = "rows"
	scanTotals = "totals"
	scanToEnd  = "all" // without scripts: until the page is full
)

type scanStep struct {
	part    string
	counted string // JSON of the shape.TaskCounts so far
}

// taskScan is how far a scan has come.
type taskScan struct {
	Next   string // URL of the next step
	BackTo *shape.Time
	Costly bool // the page must not be read again at every commit
}

// takeScanStep takes the step out of the query, so that no link of the page inherits it.
func (v *visit) takeScanStep() scanStep {
	q := v.URL.Query()
	step := scanStep{part: q.Get("scan"), counted: q.Get("counted")}
	if step.part != "" {
		q.Del("scan")
		q.Del("counted")
		v.Request = v.Clone(v.Context())
		v.URL.RawQuery = q.Encode()
	}
	return step
}

// readTasks fills in the list and the totals, or the one that the step asks for.
func (v *visit) readTasks(view *tasksView, step scanStep) (err error) {
	filters := view.Filters.Query
	var counted shape.TaskCounts
	if step.part == scanTotals && json.Unmarshal([]byte(step.counted), &counted) != nil {
		return fault.Field("counted", "invalid; reload the page to count again")
	}
	if step.part != scanRows {
		if view.Totals, err = v.taskTotals(filters, counted); err != nil {
			return err
		}
	}
	if step.part == scanTotals {
		view.Scan = taskScan{Next: view.Totals.NextStep, BackTo: view.Totals.Since, Costly: true}
		return nil
	}
	q := bind.Values(shape.TasksQuery{Brief: true, SearchQuery: shape.SearchQuery{Partial: step.part != scanToEnd}})
	maps.Copy(q, inAPIWords(filters))
	if view.List, err = listOf[shape.TaskBrief](v, v.api("tasks"), q); err != nil {
		return err
	}
	if view.List.SearchedBackTo != nil {
		view.Scan = taskScan{Next: view.List.Next + "&scan=" + scanRows, BackTo: view.List.SearchedBackTo}
		view.List.Next += "&scan=" + scanToEnd
	}
	if step.part == scanRows {
		view.List.First = "" // the rows join the page that is shown
	}
	scansMuch := view.Totals.Since != nil && slices.ContainsFunc([]string{"search", "containing", "words", "until", "time"}, filters.Has)
	view.Scan.Costly = scansMuch || view.Scan.Next != "" || step.part != "" || view.slowest() || v.value("totals") == "all"
	return nil
}
