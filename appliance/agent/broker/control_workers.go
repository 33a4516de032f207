package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// payload has the fields of the commands for workers and queues.
type payload struct {
	TaskID        string `json:"task_id"`
	TaskName      string `json:"task_name"`
	Worker        string `json:"worker_name"`
	Queue         string `json:"queue"`
	Rate          string `json:"rate"`
	Delta         int64  `json:"delta"`
	ObservedDepth *int64 `json:"observed_depth"`
	Force         bool   `json:"force"`
}

// withMailbox makes an action of a function that needs the control channel.
func withMailbox(act func(*control, context.Context, Mailbox, payload) command.Outcome) func(*control, context.Context, command.Command) command.Outcome {
	return func(c *control, ctx context.Context, cmd command.Command) command.Outcome {
		var p payload
		if err := json.Unmarshal(cmd.Payload, &p); err != nil {
			return command.Outcome{Error: "nothing was sent: the command's payload cannot be read"}
		}
		m, err := c.o.OpenMailbox(ctx, c.settings)
		if err != nil {
			return failure(Refused(err.Error()))
		}
		defer m.Close()
		defer c.o.Hub.Wake(ingest.AskWorkers{ProjectNo: c.broker.ProjectNo})
		return act(c, ctx, m, p)
	}
}

// failure is the outcome after an error of a Mailbox.
func failure(err error) command.Outcome {
	if _, isRefused := errors.AsType[Refused](err); isRefused {
		return command.Outcome{Error: "nothing was done: the broker " + err.Error()}
	}
	return command.Outcome{Error: "it is unconfirmed, and may have worked: the broker " + err.Error(), Unconfirmed: true}
}

// expected counts the processes that must answer a question for the worker, or with "" for all.
func (c *control) expected(worker string) map[string]int {
	connected := c.o.Router.RosterOf(c.broker.ProjectNo).Connected
	if worker == "" {
		return connected
	}
	return map[string]int{worker: max(connected[worker], 1)}
}

// reply is Celery's answer to a command.
type reply struct{ OK, Error string }

// maxReplyChars bounds what is kept of a reply, and maxNamed the workers that a sentence names.
const (
	maxReplyChars = 300
	maxNamed      = 5
)

// order sends a command. It has worked only if every expected process says so, and none refuses it.
func order(ctx context.Context, m Mailbox, q Question, expected map[string]int, isHarmless func(refusal string) bool) command.Outcome {
	got, err := ask(ctx, m, []Question{q}, expected)
	if err != nil {
		return failure(err)
	}
	said := map[string]string{}
	var refusals, harmless, silent []string
	for _, worker := range slices.Sorted(maps.Keys(got)) {
		for _, body := range got[worker][q.Method] {
			var r reply
			_ = json.Unmarshal(body, &r) // anything else is no consent
			said[worker] = truncate.Runes(cmp.Or(r.Error, r.OK, "its answer cannot be read"), maxReplyChars)
			switch refusal := "worker " + worker + " refused: " + said[worker]; {
			case r.OK != "":
			case isHarmless != nil && isHarmless(r.Error):
				harmless = append(harmless, refusal)
			default:
				refusals = append(refusals, refusal)
			}
		}
	}
	for _, worker := range slices.Sorted(maps.Keys(expected)) {
		if len(got[worker][q.Method]) < expected[worker] {
			silent = append(silent, worker)
		}
	}
	if len(silent) == 0 && len(harmless) >= len(said) {
		refusals = append(refusals, harmless...)
	}
	o := command.Outcome{Result: map[string]any{"answers": said}}
	switch {
	case len(refusals) > 0:
		o.Error = some(refusals, "; ")
	case len(silent) > 0 || len(said) == 0:
		o.Unconfirmed = true
		o.Error = "it is unconfirmed: " + cmp.Or(some(silent, ", "), "every worker") + " gave no answer. " +
			"A worker that is busy in a solo pool or frozen may still obey it; one that is offline or shutting down does not"
	}
	return o
}

func some(texts []string, separator string) string {
	if rest := len(texts) - maxNamed; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(texts[:maxNamed], separator), rest)
	}
	return strings.Join(texts, separator)
}

func (c *control) orderWorker(ctx context.Context, m Mailbox, worker, method string, arguments map[string]any) command.Outcome {
	return order(ctx, m, Question{Method: method, Arguments: arguments, Worker: worker}, c.expected(worker), nil)
}

func (c *control) restartWorker(ctx context.Context, m Mailbox, p payload) command.Outcome {
	return c.orderWorker(ctx, m, p.Worker, "pool_restart", nil)
}

func (c *control) addConsumer(ctx context.Context, m Mailbox, p payload) command.Outcome {
	return c.orderWorker(ctx, m, p.Worker, "add_consumer", map[string]any{"queue": p.Queue})
}

func (c *control) cancelConsumer(ctx context.Context, m Mailbox, p payload) command.Outcome {
	return c.orderWorker(ctx, m, p.Worker, "cancel_consumer", map[string]any{"queue": p.Queue})
}

func (c *control) growPool(ctx context.Context, m Mailbox, p payload) command.Outcome {
	return c.orderWorker(ctx, m, p.Worker, "pool_grow", map[string]any{"n": p.Delta})
}

// shrinkPool asks for the pool's size first, because Celery would remove its last process too.
func (c *control) shrinkPool(ctx context.Context, m Mailbox, p payload) command.Outcome {
	got, err := ask(ctx, m, []Question{{Method: "stats", Worker: p.Worker}}, c.expected(p.Worker))
	if err != nil {
		return failure(Refused(err.Error()))
	}
	if len(got[p.Worker]["stats"]) == 0 {
		return command.Outcome{Error: "nothing was done: worker " + p.Worker + " did not say how large its pool is"}
	}
	for _, stats := range got[p.Worker]["stats"] {
		if size := ingest.PoolSize(stats); size <= p.Delta {
			return command.Outcome{Error: "nothing was done: " + command.LastProcess(p.Worker, size)}
		}
	}
	return c.orderWorker(ctx, m, p.Worker, "pool_shrink", map[string]any{"n": p.Delta})
}

// limitRate allows for workers that lack the task, as long as one has it.
func (c *control) limitRate(ctx context.Context, m Mailbox, p payload) command.Outcome {
	q := Question{Method: "rate_limit", Arguments: map[string]any{"task_name": p.TaskName, "rate_limit": p.Rate}, Worker: p.Worker}
	return order(ctx, m, q, c.expected(p.Worker), lacksTheTask)
}

func lacksTheTask(refusal string) bool { return refusal == "unknown task" }

// cancelTask needs the answer of the worker that runs the task or, if none does, of every one that may take it.
func (c *control) cancelTask(ctx context.Context, m Mailbox, p payload) command.Outcome {
	runsOn, err := store.Get(ctx, c.o.Store, func(tx store.Reader) (string, error) {
		return command.RunningOn(tx, c.broker.ProjectNo, p.TaskID)
	})
	if err != nil {
		c.o.Trouble("read the task of a cancel", err)
		return command.Outcome{Error: "nothing was done: the server could not read the task"}
	}
	q := Question{Method: "revoke", Arguments: map[string]any{"task_id": p.TaskID, "terminate": true, "signal": "SIGTERM"}}
	o := order(ctx, m, q, c.expected(runsOn), nil)
	if o.Error == "" {
		o.Result["terminated"] = true // as Celery's agent spells it
	}
	return o
}

func (c *control) purgeQueue(ctx context.Context, m Mailbox, p payload) command.Outcome {
	var most int64 = math.MaxInt64
	if !p.Force {
		if p.ObservedDepth == nil {
			return command.Outcome{Error: "nothing was done: a purge by the server needs observed_depth or force"}
		}
		most = *p.ObservedDepth
	}
	purged, err := m.Purge(ctx, p.Queue, most)
	if err != nil {
		return failure(err)
	}
	return command.Outcome{Result: map[string]any{"queue": p.Queue, "purged": purged, "force": p.Force}}
}
