package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/term"
	"signalbox/transport/api/shape"
)

// why is what the partial "why" shows: the server's explanation of a command, fire, schedule, task, job or message.
type why struct {
	Held       bool // of a schedule: it has runs that are held after a restore
	Summary    string
	Tone       string
	Next       shape.NextStep // if nobody acts
	Advice     string         // what would end the wait
	Command    string         // to copy, for the advice
	Actions    []action
	Candidates []whyCandidate
	Story      []string
	Attempts   []whyAttempt
}

// whyCandidate is somebody who might take the thing.
type whyCandidate struct {
	Name, URL, Reason string
	Eligible          bool
}

// whyAttempt is one hand-over.
type whyAttempt struct {
	To, Outcome, Reason string
	At                  shape.Time
}

func newWhy(tone, summary string, sentences []string, next shape.NextStep) *why {
	if next.Code == term.CodeNothing {
		next = shape.NextStep{}
	}
	story := slices.DeleteFunc(slices.Clone(sentences), func(s string) bool { return s == summary })
	return &why{Tone: tone, Summary: summary, Next: next, Story: story}
}

// withoutCodes drops the sentences that the page shows elsewhere. codes has one entry for each sentence.
func withoutCodes(sentences, codes []string, shown ...string) (rest []string) {
	for i, code := range codes {
		if code == "" || !slices.Contains(shown, code) {
			rest = append(rest, sentences[i])
		}
	}
	return rest
}

// Icon goes with the tone.
func (w *why) Icon() string {
	return cmp.Or(map[string]string{"good": "circle-check", "bad": "triangle-alert", "waits": "hourglass"}[w.Tone], "info")
}

func (w *why) offer(label, url string) {
	w.Actions = append(w.Actions, action{Label: label, URL: url, Link: true})
}

func (v *visit) whyCommand(e shape.CommandExplanation, c commandRow) *why {
	w := newWhy(tone(c.Status), e.Summary, withoutCodes(e.Sentences, e.Codes, e.Next.Code), e.Next)
	switch waits := plain(e.WaitingFor); {
	case waits == "agent" && len(e.Candidates) == 0 && c.Agent != "":
		w.Advice = "Start the worker with the environment file of agent " + c.Agent + "."
		if c.Engine == "celery" {
			w.Advice += " For example:"
			w.Command = "source" + strings.TrimPrefix(cli("./"+c.Agent+".env"), "signalbox") + " && celery -A tasks worker"
		}
	case waits == "engine", waits == "retry_contract":
		w.Advice = "Connect a worker of this engine with a current agent package, or cancel the command and send it to another agent."
	case waits == "decision":
		w.offer("Review held work", v.url("held"))
	}
	if w.Advice != "" {
		w.offer("View agent", v.projectURL("agents", c.AgentID))
	}
	for _, s := range e.Candidates {
		w.Candidates = append(w.Candidates, whyCandidate{Name: sessionLabel(s.WorkerID, s.SessionID), Reason: s.Reason, Eligible: s.Eligible})
	}
	for _, d := range e.Deliveries {
		w.Attempts = append(w.Attempts, whyAttempt{sessionLabel(d.WorkerID, d.SessionID), d.Outcome, plain(d.Reason), d.ClaimedAt})
	}
	return w
}

func sessionLabel(worker *string, session string) string {
	return cmp.Or(plain(worker), "Session "+short(session))
}

func (v *visit) whyFire(e shape.FireExplanation) *why {
	w := newWhy(scheduleRun{e.Fire}.State().Tone(), e.Summary, withoutCodes(e.Sentences, e.Codes, e.Next.Code), e.Next)
	for _, c := range e.Candidates {
		w.Candidates = append(w.Candidates, whyCandidate{c.Name, v.projectURL("agents", c.AgentID), c.Reason, c.Eligible})
	}
	if plain(e.WaitingFor) == "decision" {
		w.offer("Review held work", v.url("held"))
	}
	if plain(e.WaitingFor) == "agent" && !slices.ContainsFunc(e.Candidates, func(c shape.FireCandidate) bool { return c.Eligible }) {
		w.Advice = "Start one of your " + e.Fire.Engine + " workers, or connect a new one."
		w.offer("View agents", v.projectURL("agents"))
		if v.may(http.MethodPost, v.api("agents")) {
			w.Actions = append(w.Actions, action{Label: "Connect a worker…", URL: v.projectURL("agents", "new")})
		}
	}
	return w
}

func (v *visit) whySchedule(slug, id string) (*why, error) {
	var e shape.ScheduleExplanation
	if err := v.get(path("projects", slug, "schedules", id, "explain"), &e); err != nil {
		return nil, err
	}
	w := newWhy("", e.Summary, withoutCodes(e.Sentences, e.Codes, term.CodePastRuns, term.CodeNextRuns), e.Next)
	if e.Buffered > 0 {
		w.Tone, w.Advice = "waits", "Start a worker for the schedule's engine."
		w.offer("View "+count(e.Buffered, "waiting run"), query(v.url("p", slug, "fires"), "status", "buffered", "schedule_id", id))
		w.offer("View agents", v.url("p", slug, "agents"))
	}
	if w.Held = e.Held > 0; w.Held {
		w.Tone = "waits"
		w.offer("Review held work", v.url("held"))
	}
	return w, nil
}

func (v *visit) whyTask(slug, engine, taskID string) (*why, error) {
	var e shape.TaskExplanation
	if err := v.get(path("projects", slug, "tasks", engine, taskID, "explain"), &e); err != nil {
		return nil, err
	}
	w := newWhy(tone(shownState(e.Task.State, e.Task.LostAt, e.Task.Orphaned, e.Task.Expired)), e.Summary, e.Sentences, shape.NextStep{})
	w.Advice = plain(e.Advice)
	switch plain(e.WaitingFor) {
	case "eta":
		w.Next = shape.NextStep{What: "it is due", At: e.DueAt}
	case "agent":
		w.Tone = "waits"
		w.offer("View agents", v.url("p", slug, "agents"))
	case "broker":
		w.Tone = "waits"
		w.offer("View queues", v.url("p", slug, "queues"))
	case "worker", "consumer", "backlog":
		w.Tone = "waits"
		w.offer("View workers", v.url("p", slug, "workers"))
	}
	for _, c := range e.Candidates {
		w.Candidates = append(w.Candidates, whyCandidate{c.Worker, v.url("p", slug, "workers", c.WorkerID), c.Reason, c.Eligible})
	}
	return w, nil
}

func (v *visit) whyMessage(e shape.ItemExplanation) *why {
	w := newWhy(tone(messageFate(e.Code)), e.Summary, e.Sentences, shape.NextStep{})
	switch e.Code {
	case "offline":
		w.Advice = "Start " + e.Agent.Name + ". If it does not pick the message up, send it again."
	case "not_covered":
		w.Advice = "Have " + e.Agent.Name + " connect to this room, then send the message again."
	case "dropped", "not_kept", "gap", "joined_late":
		w.Advice = "If " + e.Agent.Name + " has not answered, send the message again."
	}
	if w.Advice != "" {
		w.offer("View agent", v.url("room-agents", e.Agent.ID))
	}
	for _, d := range e.Deliveries {
		w.Attempts = append(w.Attempts, whyAttempt{To: "Connection " + short(d.ConnectionID), Outcome: d.Outcome, At: d.At})
	}
	return w
}

// messageFate is the state for a code of an explanation.
func messageFate(code string) string {
	switch code {
	case "delivered":
		return "delivered"
	case "waiting", "offline":
		return "waiting"
	case "not_covered", "gap":
		return "missed"
	case "own_post":
		return "sender"
	case "dropped", "not_kept", "passed":
		return "unknown"
	}
	return "skipped"
}
