package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"
)

// answerWithin is how long workers have to answer on the control channel.
const answerWithin = 3 * time.Second

// Mailbox is a connection to Celery's control channel. Its errors are in our own words, and complete "the broker …". After one it
// must be closed.
type Mailbox interface {
	// Ask sends the questions, and hands each answer to take until that returns true or the wait is over.
	Ask(ctx context.Context, questions []Question, wait time.Duration, take func(Answer) bool) error
	// Purge deletes the waiting messages of a queue, unless there are more than most, and returns how many.
	Purge(ctx context.Context, queue string, most int64) (int64, error)
	Close()
}

// Refused is an error of a Mailbox after which nothing was done.
type Refused string

func (r Refused) Error() string { return string(r) }

// TooDeep refuses a purge.
func TooDeep(depth, most int64) Refused {
	return Refused(fmt.Sprintf("has %d tasks in that queue, and only %d were confirmed", depth, most))
}

// Question is a command of Celery's control channel.
type Question struct {
	Method    string
	Arguments map[string]any
	Worker    string // "": all
}

// Answer is what one process has replied. It may hold the arguments of tasks, so it must be neither stored nor logged.
type Answer struct {
	Worker, Method string
	Body           json.RawMessage
}

// answers are by worker and method, with one for each process of that name.
type answers = map[string]map[string][]json.RawMessage

// maxAnswerBytes bounds the memory of one call. Workers beyond it count as not having answered.
const maxAnswerBytes = 64 << 20

// ask returns as soon as the expected processes, which are counted by worker, have answered every question.
func ask(ctx context.Context, m Mailbox, questions []Question, expected map[string]int) (answers, error) {
	got, awaited, size := answers{}, maps.Clone(expected), 0
	err := m.Ask(ctx, questions, answerWithin, func(a Answer) bool {
		if got[a.Worker] == nil {
			got[a.Worker] = map[string][]json.RawMessage{}
		}
		got[a.Worker][a.Method] = append(got[a.Worker][a.Method], a.Body)
		size += len(a.Body)
		isComplete := true
		for _, q := range questions {
			isComplete = isComplete && len(got[a.Worker][q.Method]) >= expected[a.Worker]
		}
		if isComplete {
			delete(awaited, a.Worker)
		}
		return len(expected) > 0 && len(awaited) == 0 || size > maxAnswerBytes
	})
	return got, err
}
