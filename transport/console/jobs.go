package console

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func jobRoutes() []route {
	return []route{
		show("/jobs", jobsPage),
		archiveDialog("/jobs/new", newJobForm),
		showOne("/jobs/{id}", inArchive("job"), jobPage),
		act("/jobs/{id}/retry", retryJob),
		archiveDialog("/jobs/{id}/{decision}", aboutStored("/jobs", jobDecisionForm)),
	}
}

type jobRow struct{ shape.Job }

// Status is the state in the words of the page.
func (j jobRow) Status() string {
	switch {
	case j.Held():
		return "held"
	case j.Move != nil && *j.Move != "moved":
		return words(j.Move)
	case j.Restored():
		return "restored"
	case j.InTrash():
		return "in trash"
	case j.State == "preflight" || j.State == "assigning" || j.State == "assigned":
		return "starting"
	}
	return j.State
}

// Name is the title, which a job that only a daemon knew may lack.
func (j jobRow) Name() string { return cmp.Or(j.Title, "Job "+short(j.ID)) }

// Percent rounds down: 100 means done.
func (j jobRow) Percent() int { return int(j.Progress.OverallFraction * 100) }

// TimeLeft is of the active step at its present rate; "" when nobody can tell.
func (j jobRow) TimeLeft() string {
	p := j.Progress
	if j.State != "running" || p.BytesPerSecond == 0 || p.BytesTotal == nil || p.BytesDone == nil || *p.BytesDone >= *p.BytesTotal {
		return ""
	}
	return "about " + seconds(max(1, (*p.BytesTotal-*p.BytesDone)/p.BytesPerSecond)) + " left"
}

// Purpose says what goes where.
func (j jobRow) Purpose() string {
	unknown := &shape.JobPeer{Name: "an unknown daemon"}
	source, target := cmp.Or(j.Source, unknown).Name, cmp.Or(j.Target, unknown).Name
	switch {
	case len(j.Undoes) > 0:
		return "Restore on " + target + " to before a refresh"
	case j.Operation == "adopt":
		return "Adopt on " + target
	case j.Operation == "evict":
		return "Remove from " + source + ", keep on " + target
	case j.Mend:
		return "Repair on " + target + " from " + source
	case j.Refresh:
		return "Refresh " + target + " from " + source
	case j.EvictAfter:
		return "Move from " + source + " to " + target
	}
	return "Copy from " + source + " to " + target
}

func jobsPage(v *visit) (*page, error) {
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, err
	}
	daemon, state := oneOf("daemon", "Daemon"), oneOf("state", "State", "running", "waiting", "stalled", "completed", "failed", "cancelled")
	state.Options = append(state.Options, option{Value: "manual", Label: "Held"})
	daemon.Options = append(daemon.Options, daemons...)
	onlyOpen := v.value("open") == "true"
	if onlyOpen { // the API takes only one of the two
		state = field{Name: "open", Kind: "hidden"}
	}
	f := v.filters(state, oneOf("operation", "Operation", "transfer", "adopt", "evict"), daemon)
	jobs, err := listOf[jobRow](v, "/jobs", bind.Values(shape.JobsQuery{Open: onlyOpen, State: shape.JobState(f.Query.Get("state")),
		Operation: shape.JobOperation(v.value("operation")), Daemon: v.chosenDaemon()}))
	if err != nil {
		return nil, err
	}
	var open shape.Page[shape.Job]
	if err := v.get(apiQuery("/jobs", shape.JobsQuery{Open: true, Limit: pageRows}), &open); err != nil {
		return nil, err
	}
	line := withFlags("jobs list", "open?", f.Query.Get("open"), "state", f.Query.Get("state"), "operation", v.value("operation"), "daemon", v.value("daemon"))
	return &page{View: "jobs", Title: "Jobs", Lead: jobsLead(open), Live: true, CLI: cli(line...),
		Actions: v.ifOperates(action{Label: "Start a job…", Icon: "plus", URL: v.url("jobs", "new"), Tone: "primary"}),
		Tabs:    []link{{Label: "All", URL: v.here(), Current: !onlyOpen}, {Label: "In progress", URL: query(v.here(), "open", true), Current: onlyOpen}},
		Data: struct {
			Filters filters
			Jobs    list[jobRow]
			Daemons int
		}{f, jobs, len(daemons)}}, nil
}

func jobsLead(open shape.Page[shape.Job]) string {
	if len(open.Items) == 0 {
		return "No job is in progress."
	}
	lead := count(len(open.Items), "job is", "jobs are") + " in progress."
	if open.NextCursor != nil {
		return "At least " + lead
	}
	held := 0
	for _, j := range open.Items {
		if j.Held() {
			held++
		}
	}
	if held > 0 {
		lead += " " + count(held, "needs", "need") + " a decision."
	}
	return lead
}

// moveStages say what has become of the source of a move whose copy is complete.
var moveStages = map[string]string{
	"evicting":    "The copy is complete, and the source is being evicted.",
	"held":        "The copy is complete, and the eviction of the source needs a decision.",
	"in_trash":    "The source is in the trash, so you can still undo the move.",
	"moved":       "The source is deleted. To undo the move, copy the content back.",
	"restoring":   "The source is being restored from the trash.",
	"restored":    "The source is back from the trash, and the copy stays.",
	"source_kept": "The copy is complete, but the source was not evicted.",
}

type jobStepRow struct {
	shape.JobStep
	Label, Status, Proof string
}

var jobStepLabels = map[string]string{"stage": "Prepare the files", "transfer": "Transfer", "materialize": "Put in place",
	"verify": "Verify the copy", "commit": "Commit", "release": "Move to the trash", "purge": "Empty the trash", "restore": "Restore"}

func jobSteps(j shape.JobDetail) (rows []jobStepRow) {
	for _, s := range j.StepList {
		row := jobStepRow{JobStep: s, Label: cmp.Or(jobStepLabels[s.Step], s.Step), Status: "not started", Proof: stepProof(s.Evidence.Raw)}
		switch {
		case s.State == "done":
			row.Status = "done"
		case s.State == "active" || s.Attempts > 0:
			row.Status = jobRow{j.Job}.Status()
		}
		rows = append(rows, row)
	}
	return rows
}

// stepProof is the part of a step's evidence that a person asks for. The page folds the rest away.
func stepProof(evidence json.RawMessage) string {
	var e struct {
		Stage *struct {
			Files int64  `json:"payload_files"`
			Bytes uint64 `json:"payload_logical_bytes"`
		}
		Verify *struct {
			Files int64  `json:"files_checked"`
			Bytes uint64 `json:"bytes_read"`
		}
	}
	switch {
	case json.Unmarshal(evidence, &e) != nil:
	case e.Stage != nil:
		return count(e.Stage.Files, "file") + ", " + size(e.Stage.Bytes)
	case e.Verify != nil:
		return count(e.Verify.Files, "file") + " checked, " + size(e.Verify.Bytes) + " read back"
	}
	return ""
}

func jobPage(v *visit, id string) (*page, error) {
	var j shape.JobDetail
	if err := v.get(path("jobs", id), &j); err != nil {
		return nil, err
	}
	explanation, err := v.whyJob(id)
	if err != nil {
		return nil, err
	}
	var way shape.Route
	if j.RouteID != nil {
		if err := v.getIfAllowed(path("routes", j.RouteID), &way); err != nil {
			return nil, err
		}
	}
	row := jobRow{j.Job}
	explanation.Tone = tone(row.Status())
	if j.State == "completed" || j.State == "running" { // the steps tell it better while all goes well
		explanation.Attempts = nil
	}
	lead := row.Purpose() + "."
	if !j.Ended() && j.State != "manual" {
		lead += " " + strconv.Itoa(row.Percent()) + "% done."
	}
	if j.Move != nil {
		lead += " " + moveStages[*j.Move]
	}
	if left := row.TimeLeft(); left != "" {
		lead += " This step has " + left + "."
	}
	var sides []shape.Participant
	var decisions []jobDecision
	if j.State == "manual" { // the page has the decisions, where the advice names their commands
		if sides, decisions = j.Participants, jobDecisions(j); v.operates() && j.Restore == nil {
			explanation.Advice = ""
		}
		explanation.Attempts = nil
		j.Alerts = slices.DeleteFunc(j.Alerts, func(a shape.Alert) bool { return j.Error != nil && a.Detail == j.Error.Message }) // the story has it
	}
	return &page{View: "job", Title: row.Name(), State: row.Status(), Lead: lead, Live: true, Actions: v.jobActions(j),
		Crumbs: []link{{Label: "Jobs", URL: v.url("jobs")}}, CLI: cli("jobs", "show", id),
		Data: struct {
			shape.JobDetail
			Why       *why
			Rows      []jobStepRow
			Route     shape.Route
			Sides     []shape.Participant
			Decisions []jobDecision
			Operates  bool
		}{j, explanation, jobSteps(j), way, sides, decisions, v.operates()}}, nil
}
