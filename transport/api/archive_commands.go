package api

import (
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/job"
	"signalbox/transport/api/shape"
)

func (a *API) explainDaemonCommand(c *call) (out shape.DaemonCommandExplanation, err error) {
	e, err := a.Archive.Commands.Explain(c.Context(), c.id("id"))
	if err != nil {
		return out, err
	}
	out = shape.DaemonCommandExplanation{Command: showDaemonCommand(&e.Row, e.Daemon, e.Deliveries, e.Waiting),
		ArchiveExplanation: shape.ArchiveExplanation{Summary: e.Summary, Sentences: texts(nil), WaitsFor: e.WaitsFor, NextAction: e.NextAction}}
	if e.Waiting != "" {
		out.Sentences = append(out.Sentences, e.Waiting)
	}
	if e.Job != uuid.Nil {
		d, err := a.Archive.Jobs.Show(c.Context(), e.Job)
		if err != nil {
			return out, err
		}
		explainByJob(&out, &e, &d)
	}
	return out, nil
}

// explainByJob adds what the command's job knows: while the command is not over, what the job waits for and what is to be done.
func explainByJob(x *shape.DaemonCommandExplanation, e *command.Explanation, d *job.Detail) {
	of := showJob(&d.Listed)
	x.Job = &of
	what := strings.ReplaceAll(x.Command.Kind, "_", " ")
	if x.Command.Step != nil {
		what += fmt.Sprintf(" %s, attempt %d,", strings.ToUpper(*x.Command.Step), x.Command.StepAttempt)
	}
	x.Sentences = append(x.Sentences, fmt.Sprintf("It is %s of job %s, %s of %s: %s", what, of.ID, of.Operation, of.Title, d.Explanation.Summary))
	if e.Over() {
		x.NextAction = fmt.Sprintf("Nothing: the command has finished. Its job: `signalbox jobs explain %s`.", of.ID)
		return
	}
	for _, s := range d.Explanation.Sentences {
		if !strings.Contains(s, x.Command.ID) && (e.Waiting == "" || !strings.Contains(s, e.Waiting)) { // said above
			x.Sentences = append(x.Sentences, s)
		}
	}
	x.WaitsFor, x.NextAction = d.Explanation.WaitsFor, d.Explanation.NextAction
}
