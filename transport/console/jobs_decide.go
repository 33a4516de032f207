package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// jobDecision is something that a person can decide about a job.
type jobDecision struct {
	Name, Verb, Effect, Files string
	Final                     bool   // it cannot be called back
	Barred                    string // why it is not possible
}

// heldDecisions are the ways out of a hold.
func heldDecisions(j shape.JobDetail) []jobDecision {
	resume := jobDecision{Name: "resume", Verb: "Resume", Effect: "The daemons continue from the server's state. If that contradicts what they find, the job is held again.",
		Files: "What has arrived at the target is kept, and the rest follows. The source stays as it is."}
	complete := jobDecision{Name: "complete", Verb: "Mark as completed", Final: true, Files: "Every file stays as it is.",
		Effect: "The server assumes, without verifying it, that the content is intact at the target. The source can be evicted only if the target had reported its commit."}
	abandon := jobDecision{Name: "abandon", Verb: "Abandon", Final: true, Effect: "The job ends as failed, and the daemons forget it.",
		Files: "Every file stays where it is, for you to inspect and remove."}
	switch {
	case len(j.Undoes) > 0:
		resume.Files = undoOf(j).Files
	case j.Operation == "adopt":
		resume.Files = "The files are only read."
	case j.EvictAfter && !j.KeepsSource:
		resume.Files = "What has arrived at the target is kept, and the rest follows. Once all is verified, the source's files go to its trash."
		complete.Files = "Every file stays as it is. The move ends here: the source is not evicted."
	case j.Operation == "evict":
		resume.Files = "What is in the trash is deleted after the retention period, once the other copy is verified."
		if j.Restore != nil {
			resume.Files = "What is still in the trash is put back."
		}
		complete.Effect = "The server assumes, without verifying it, that the source's copy is evicted."
		complete.Files = "What is in the trash stays there until you remove it. What is not there yet stays in its place."
	}
	return []jobDecision{resume, complete, abandon}
}

var (
	cancelDecision = jobDecision{Name: "cancel", Verb: "Cancel job", Effect: "The daemons roll back their changes in turn.",
		Files: "The source stays as it was. Nothing that the job made at the target is left."}
	restoreDecision = jobDecision{Name: "restore", Verb: "Restore", Effect: "The job deletes nothing from now on, and ends when every file is back.",
		Files: "The files move from the trash to their places. Nothing is replaced: if a name is taken, the job is held."}
)

// undoOf names the machine that changes, because the target of a refresh may well have the user's own files.
func undoOf(j shape.JobDetail) jobDecision {
	target := cmp.Or(j.Target, &shape.JobPeer{Name: "the target"}).Name
	return jobDecision{Name: "restore", Verb: "Restore", Effect: "A new job undoes this refresh and all later ones of the copy.",
		Files: "This changes the files on " + target + ": the old versions move from the trash to their places, and the newer ones go to the trash."}
}

func restoreOf(j shape.JobDetail) jobDecision {
	if j.Refresh {
		return undoOf(j)
	}
	return restoreDecision
}

// cancelOf says what is left for a cancel to do once a move can no longer undo its copy.
func cancelOf(j shape.JobDetail) jobDecision {
	d := cancelDecision
	if j.EvictAfter && (j.Committed || j.State == "manual") {
		d.Effect = "The move does not evict its source."
		d.Files = "The copy at the target stays. The source keeps its files, or gets them back from the trash."
	}
	return d
}

// jobDecisions puts the server's into words. One that is barred is shown with the reason, and without a button.
func jobDecisions(j shape.JobDetail) (all []jobDecision) {
	known := append(heldDecisions(j), restoreOf(j), cancelOf(j))
	for _, offered := range j.Decisions {
		i := slices.IndexFunc(known, func(d jobDecision) bool { return d.Name == offered.Name })
		if i < 0 {
			continue
		}
		d := known[i]
		if bar := plain(offered.Barred); bar != "" {
			d.Barred = cmp.Or(map[string]string{
				"no_definition": "The server has no record of what the job was to do.",
				"undone":        "A daemon has rolled back its changes.",
				"ended":         "The job has ended on " + plain(offered.Daemon) + ".",
			}[bar], sentence(words(bar)))
		}
		all = append(all, d)
	}
	return all
}

const labelRetry = "Try again"

// jobActions are the buttons of a job that is not held for one of the three decisions.
func (v *visit) jobActions(j shape.JobDetail) (actions []action) {
	if j.State == "manual" {
		return nil
	}
	if slices.ContainsFunc(j.Decisions, func(d shape.JobDecision) bool { return d.Name == "retry" }) {
		actions = append(actions, action{Label: labelRetry, Icon: "rotate-cw", URL: v.url("jobs", j.ID, "retry"), Post: true, Tone: "primary"})
	}
	for _, d := range jobDecisions(j) {
		a := action{Label: d.Verb + "…", URL: v.url("jobs", j.ID, d.Name)}
		if d.Name == cancelDecision.Name && plain(j.Move) == "in_trash" { // nothing runs that could be cancelled
			a = action{Label: "Undo…", URL: v.url("jobs", j.EvictJobID, restoreDecision.Name)}
		}
		actions = append(actions, a)
	}
	if j.State == "failed" && len(j.Undoes) > 0 {
		actions = append(actions, action{Label: "Start again…", Icon: "rotate-cw", URL: v.url("jobs", j.Undoes[0], "restore")})
	} else if j.State == "failed" && j.Operation != "evict" && !j.Foreign && j.Source != nil {
		actions = append(actions, action{Label: "Start again…", Icon: "rotate-cw", URL: query(v.url("jobs", "new"),
			"what", whatOf(j.Source.DaemonID, j.ResourceID), "operation", jobRow{j.Job}.choice(), "route", plain(j.RouteID))})
	}
	return v.ifOperates(actions...)
}

// choice is the job's operation as the form has it.
func (j jobRow) choice() string {
	switch {
	case j.Refresh:
		return "refresh"
	case j.EvictAfter:
		return "move"
	}
	return j.Operation
}

func retryJob(v *visit) (*page, error) {
	id := v.PathValue("id")
	return done(v.url("jobs", id), "Retrying the job."), v.call(http.MethodPost, path("jobs", id, "retry"), shape.JobRetry{}, nil)
}

func jobDecisionForm(v *visit, j shape.JobDetail) (*form, error) {
	row, all := jobRow{j.Job}, jobDecisions(j)
	i := slices.IndexFunc(all, func(d jobDecision) bool { return d.Name == v.PathValue("decision") })
	if i < 0 {
		return nil, fault.New(fault.Conflict, "the job is %s, which does not allow this", row.Status())
	}
	d, verb, body := all[i], all[i].Name, any(shape.JobReason{Reason: v.value("reason")})
	if d.Barred != "" {
		return nil, fault.New(fault.Conflict, "%s", d.Barred)
	}
	f := &form{Title: d.Verb + ": " + clip(80, row.Name()), Text: []string{row.Purpose() + ".", d.Effect, d.Files}, Verb: d.Verb, Danger: d.Final,
		Fields: []field{{Name: "reason", Label: "Reason", Help: "Kept in the audit log."}}, Cancel: v.url("jobs", j.ID), CLI: cli("jobs", d.Name, j.ID)}
	if d.Name != cancelDecision.Name && d.Name != restoreDecision.Name {
		verb, body = "resolve", shape.JobResolution{Decision: shape.Resolution(d.Name), Reason: v.value("reason")}
		f.Fields[0].Required = true
		f.CLI = cli("jobs", "resolve", j.ID, "--"+d.Name, "--reason", "WHY")
	}
	if d.Final {
		f.Confirm = nameToType(row.Name())
	}
	f.Do = func() (*page, error) {
		err := v.call(http.MethodPost, path("jobs", j.ID, verb), body, &j)
		return done(v.url("jobs", j.ID), strings.TrimSpace("The job is now "+words(jobRow{j.Job}.Status())+". "+plain(j.CancelEffect))), err
	}
	return f, nil
}
