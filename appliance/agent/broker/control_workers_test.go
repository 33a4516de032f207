package broker

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

// scriptedMailbox gives its answers, each a worker's name and a body, to the first question.
type scriptedMailbox struct {
	Mailbox
	answers [][2]string
	err     error
}

func (m scriptedMailbox) Ask(_ context.Context, questions []Question, _ time.Duration, take func(Answer) bool) error {
	for _, a := range m.answers {
		if take(Answer{Worker: a[0], Method: questions[0].Method, Body: []byte(a[1])}) {
			break
		}
	}
	return m.err
}

func TestACommandEndsWithWhatTheWorkersAnswer(t *testing.T) {
	t.Parallel()
	const ok, lacksTask = `{"ok":"done"}`, `{"error":"unknown task"}`
	both := map[string]int{"a": 1, "b": 1}
	for name, c := range map[string]struct {
		expected      map[string]int
		mailbox       scriptedMailbox
		wantError     string
		isUnconfirmed bool
	}{
		"all accept it":             {expected: both, mailbox: scriptedMailbox{answers: [][2]string{{"a", ok}, {"b", ok}}}},
		"one lacks the task":        {expected: both, mailbox: scriptedMailbox{answers: [][2]string{{"a", ok}, {"b", lacksTask}}}},
		"all lack the task":         {both, scriptedMailbox{answers: [][2]string{{"a", lacksTask}, {"b", lacksTask}}}, "worker a refused: unknown task", false},
		"one refuses":               {both, scriptedMailbox{answers: [][2]string{{"a", ok}, {"b", `{"error":"no"}`}}}, "worker b refused: no", false},
		"an answer is no consent":   {both, scriptedMailbox{answers: [][2]string{{"a", ok}, {"b", `null`}}}, "cannot be read", false},
		"one is silent":             {both, scriptedMailbox{answers: [][2]string{{"a", ok}}}, "b gave no answer", true},
		"a namesake is silent":      {map[string]int{"a": 2}, scriptedMailbox{answers: [][2]string{{"a", ok}}}, "a gave no answer", true},
		"no worker is known":        {nil, scriptedMailbox{}, "every worker gave no answer", true},
		"the broker refuses it":     {both, scriptedMailbox{err: Refused("refuses")}, "nothing was done: the broker refuses", false},
		"the connection breaks off": {both, scriptedMailbox{err: errors.New("closed the connection")}, "may have worked", true},
	} {
		o := order(t.Context(), c.mailbox, Question{Method: "rate_limit"}, c.expected, lacksTheTask)
		if !strings.Contains(o.Error, c.wantError) || (o.Error == "") != (c.wantError == "") || o.Unconfirmed != c.isUnconfirmed {
			t.Errorf("%s: %+v", name, o)
		}
	}
}
