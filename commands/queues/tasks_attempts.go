package queues

import (
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func showAttempts(o *cli.Options, r *shape.TaskRelated) error {
	if len(r.Attempts) == 0 {
		return nil
	}
	o.Out.Text("\nAttempts:")
	rows := make([][]string, len(r.Attempts))
	for i, a := range r.Attempts {
		runtime := ""
		if a.RuntimeMS != nil {
			runtime = cli.Itoa(*a.RuntimeMS) + " ms"
		}
		rows[i] = []string{cli.Itoa(a.Number), a.State, cli.Dash(cli.Text(a.WorkerName)), o.Out.When(a.StartedAt), o.Out.When(a.FinishedAt),
			cli.Dash(runtime), cli.Dash(a.Error)}
	}
	if err := o.Out.Table([]string{"ATTEMPT", "STATE", "WORKER", "STARTED", "FINISHED", "RUNTIME", "ERROR"}, rows); err != nil {
		return err
	}
	if note := r.AttemptsNote(); note != "" {
		o.Out.Text("%s", note)
	}
	return nil
}
