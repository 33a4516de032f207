package commands

import "signalbox/transport/api/shape"

func (o *options) showAttempts(r *shape.TaskRelated) error {
	if len(r.Attempts) == 0 {
		return nil
	}
	o.out.text("\nAttempts:")
	rows := make([][]string, len(r.Attempts))
	for i, a := range r.Attempts {
		runtime := ""
		if a.RuntimeMS != nil {
			runtime = itoa(*a.RuntimeMS) + " ms"
		}
		rows[i] = []string{itoa(a.Number), a.State, dash(text(a.WorkerName)), o.out.when(a.StartedAt), o.out.when(a.FinishedAt), dash(runtime)}
	}
	if err := o.out.table([]string{"ATTEMPT", "STATE", "WORKER", "STARTED", "FINISHED", "RUNTIME"}, rows); err != nil {
		return err
	}
	if note := r.AttemptsNote(); note != "" {
		o.out.text("%s", note)
	}
	return nil
}
