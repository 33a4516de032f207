package task

import (
	"cmp"
	"slices"
	"time"

	"signalbox/store"
)

// Attempt is one run of a task.
type Attempt struct {
	Number     int
	Worker     string // "": no report named it
	State      string // Started while it has no end, else Retry, Success, Failure, Revoked or Unknown
	StartedAt  *time.Time
	FinishedAt *time.Time
	RuntimeMS  *int64
	Error      string // why it failed or was retried, in one line; "": not reported

	end *step
}

// endKey is the identity of an event within its task.
type endKey struct {
	kind   stepKind
	second int64
}

type attemptErrors map[endKey]string

// take returns the error of an end. Of two ends in one second the log has only the first, whose error the second must not get.
func (e attemptErrors) take(end *step) (text string) {
	if end == nil {
		return ""
	}
	for _, r := range end.reports {
		key := endKey{end.kind, time.UnixMicro(r.at).Unix()}
		text = cmp.Or(text, e[key])
		delete(e, key)
	}
	return text
}

// Attempts are the runs of a task, oldest first. Of a long series only the last hundred or so are listed.
type Attempts struct {
	List     []Attempt
	Receipts int // how often a worker took the task
	// Ambiguous marks reports that also fit another number of attempts.
	Ambiguous bool
}

// historyOf reads the history of a stored task.
func historyOf(engine string, t *Head) *history {
	// A malformed value is possible only after a manual edit of the database, and must not block the task's events for ever.
	if h, err := decodeHistory(t.History); t.History != nil && err == nil {
		return h
	}
	return seedHistory(engine, t)
}

func attemptsOf(tx store.Reader, projectNo int64, engine, taskID string) (Attempts, error) {
	t, err := findTask(tx, projectNo, engine, taskID)
	if err != nil {
		return Attempts{}, err
	}
	h := historyOf(engine, &t)
	c := h.counts()
	unused := c.receipts - c.attempts()
	if !Terminal(t.State) && t.State != Started && t.State != Unknown {
		unused-- // it waits for its turn
	}
	reported, err := errorsOfAttempts(tx, t.No)
	if err != nil {
		return Attempts{}, err
	}
	list := h.attempts()
	for i := range list {
		list[i].Error = reported.take(list[i].end)
	}
	if t.State == Unknown && len(list) > 0 {
		list[len(list)-1].State = Unknown
	}
	interrupted, err := hasGapWithin(tx, projectNo, h)
	ambiguous := hasCopies(engine) && (h.guessed || interrupted || unused > 0 && !h.seeded)
	return Attempts{List: list, Receipts: c.receipts, Ambiguous: ambiguous}, err
}

// RunsAgain reports whether the engine has taken the task up again after its last failure.
func RunsAgain(tx store.Reader, projectNo int64, engine, taskID string) (bool, error) {
	t, err := findTask(tx, projectNo, engine, taskID)
	if err != nil {
		return false, err
	}
	h := historyOf(engine, &t)
	if h.last(func(s *step) bool { return s.kind == stepFailed }) == nil {
		return false, nil
	}
	for _, s := range slices.Backward(h.inOrder()) {
		// Celery's receipt comes from another process than the end, so their order says nothing.
		if s.kind != stepReceived || !hasCopies(engine) {
			// An end without a start of its own is followed by that start only on another clock.
			c := h.counts()
			return s.kind == stepReceived || s.kind == stepStarted && (c.starts > c.ends || !hasCopies(engine)), nil
		}
	}
	return false, nil
}

// inOrder sorts the steps as the process with the most reports heard them, and the rest by time.
func (h *history) inOrder() []*step {
	reports, witness := map[uint32]int{}, uint32(soleReporter)
	steps := make([]*step, len(h.steps))
	for i := range h.steps {
		steps[i] = &h.steps[i]
		for _, r := range steps[i].reports {
			if r.process == streamReporter || r.process == moduleReporter || steps[i].kind == stepReceived && len(steps[i].reports) > 1 {
				continue
			}
			if reports[r.process]++; reports[r.process] > reports[witness] {
				witness = r.process
			}
		}
	}
	// The stream's times are from the clocks of all workers. They serve only to place the reports of agents that heard less.
	if len(reports) > 0 && h.heardBy(streamReporter) > h.heardBy(witness) {
		witness = streamReporter
	}
	var offset int64 // from the witness's clock to the server's
	if s := h.last(func(s *step) bool { return s.reportOf(witness) != nil }); s != nil {
		offset = s.heard - s.reportOf(witness).at
	}
	when := func(s *step) int64 {
		if r := s.reportOf(witness); r != nil {
			return r.at + offset
		}
		return s.heard
	}
	slices.SortStableFunc(steps, func(a, b *step) int { return cmp.Compare(when(a), when(b)) })
	return steps
}

// attempts pairs each end with a start on its worker.
func (h *history) attempts() []Attempt {
	type pair struct{ start, end *step }
	var pairs []pair
	c := h.counts()
	for _, s := range h.inOrder() {
		if s.kind == stepReceived {
			continue
		}
		open := -1
		for i, p := range pairs {
			fits := s.kind.ends() && p.end == nil && (p.start.worker == s.worker || p.start.worker == "" || s.worker == "")
			// Retries without a delay overlap, and end in order. But if a start has no end, the earlier attempt is the one that died.
			if fits && (open < 0 || c.starts > c.ends) {
				open = i
			}
		}
		switch {
		case open >= 0:
			pairs[open].end = s
		case s.kind.ends():
			pairs = append(pairs, pair{end: s})
		default:
			pairs = append(pairs, pair{start: s})
		}
	}
	list := make([]Attempt, len(pairs))
	for i, p := range pairs {
		list[i] = h.attemptOf(h.dropped.ends+i+1, p.start, p.end)
	}
	return list
}

func (h *history) attemptOf(number int, start, end *step) Attempt {
	a := Attempt{Number: number, State: Started, end: end}
	date := func(r *report) *time.Time { return new(time.UnixMicro(r.at).UTC()) }
	if start != nil {
		a.Worker, a.StartedAt = start.worker, date(h.dating(start))
	}
	if end == nil {
		return a
	}
	ended := h.dating(end)
	a.Worker, a.State, a.FinishedAt = cmp.Or(end.worker, a.Worker), taskStateOf(stepEvents[end.kind-1]), date(ended)
	if start != nil { // both times from one clock, where that is possible
		a.StartedAt = date(cmp.Or(start.reportOf(ended.process), h.dating(start)))
	}
	if end.runtimeMS >= 0 {
		a.RuntimeMS = &end.runtimeMS
	} else if start != nil && !a.FinishedAt.Before(*a.StartedAt) {
		a.RuntimeMS = new(a.FinishedAt.Sub(*a.StartedAt).Milliseconds())
	}
	return a
}
