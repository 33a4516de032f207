// Package eventblock is the stored form of packed events. A block has two parts, so that searching it need not read the payloads.
// Each is gzip, whose checksum finds damage. Numbers are varints, and those marked Δ are the difference to the one before:
//
//	heads:    count task... count event...
//	task:     Δnumber length engine length id
//	event:    Δposition Δsecond Δ(index of its task) agent kind (length of its payload)
//	payloads: those of the events, joined
package eventblock

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

const (
	// MaxEvents bounds the events of a block.
	MaxEvents = 1024
	// MaxPayloads bounds the payloads of a new block together, in bytes.
	MaxPayloads = 256 << 10
	// maxMaskedPayloads bounds what is read. A block grows when short secrets in it are masked later.
	maxMaskedPayloads = 8 * MaxPayloads
	// maxHeads has room for the longest engine and task id in every event.
	maxHeads = MaxEvents * 2048
)

// kinds are stored as their index. Failures, retries and revocations are missing on purpose: statements join them as rows.
var kinds = []string{"task.sent", "task.received", "task.started", "task.succeeded"}

// Holds reports whether a block can hold events of the kind.
func Holds(kind string) bool { return slices.Contains(kinds, kind) }

// ErrDamaged is in the chain of every error of this package.
var ErrDamaged = errors.New("damaged block")

// Task is what the events of one task share.
type Task struct {
	TaskNo         int64
	Engine, TaskID string
}

// Event is an event without its id, which follows from the rest.
type Event struct {
	Task
	No, AgentNo int64
	Second      int64 // Unix time
	Kind        string
	Payload     []byte // DecodeHeads leaves it nil

	size int
}

// Encode makes a block. The events must be within the bounds, and of kinds that it Holds.
func Encode(events []Event) (heads, payloads []byte) {
	var tasks, list []byte
	var taskNo, no, second, index int64
	indexes := map[Task]int64{}
	for i := range events {
		e := &events[i]
		at, known := indexes[e.Task]
		if !known {
			at = int64(len(indexes))
			indexes[e.Task] = at
			tasks = append(appendNumbers(tasks, e.TaskNo-taskNo, int64(len(e.Engine))), e.Engine...)
			tasks = append(appendNumbers(tasks, int64(len(e.TaskID))), e.TaskID...)
			taskNo = e.TaskNo
		}
		list = appendNumbers(list, e.No-no, e.Second-second, at-index, e.AgentNo, int64(slices.Index(kinds, e.Kind)), int64(len(e.Payload)))
		no, second, index, payloads = e.No, e.Second, at, append(payloads, e.Payload...)
	}
	heads = slices.Concat(appendNumbers(nil, int64(len(indexes))), tasks, appendNumbers(nil, int64(len(events))), list)
	return compress(heads), compress(payloads)
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// DecodeHeads returns a block's events, at least one, without their payloads.
func DecodeHeads(heads []byte) ([]Event, error) {
	plain, err := expand(heads, maxHeads)
	if err != nil {
		return nil, err
	}
	r := reader{rest: plain}
	var taskNo, no, second, index int64
	tasks := make([]Task, r.within(r.number(), 1, MaxEvents))
	for i := range tasks {
		taskNo += r.number()
		tasks[i] = Task{taskNo, r.text(), r.text()}
	}
	events := make([]Event, r.within(r.number(), 1, MaxEvents))
	for i := range events {
		no, second, index = no+r.number(), second+r.number(), index+r.number()
		events[i] = Event{Task: tasks[r.within(index, 0, len(tasks)-1)], No: no, Second: second, AgentNo: r.number(),
			Kind: kinds[r.within(r.number(), 0, len(kinds)-1)], size: r.within(r.number(), 0, maxMaskedPayloads)}
	}
	if r.bad || len(r.rest) > 0 {
		return nil, fmt.Errorf("%w: malformed list of events", ErrDamaged)
	}
	return events, nil
}

// Decode returns a block's events. Their payloads share one buffer.
func Decode(heads, payloads []byte) ([]Event, error) {
	events, err := DecodeHeads(heads)
	if err != nil {
		return nil, err
	}
	plain, err := expand(payloads, maxMaskedPayloads)
	if err != nil {
		return nil, err
	}
	r := reader{rest: plain}
	for i := range events {
		events[i].Payload = r.take(int64(events[i].size))
	}
	if r.bad || len(r.rest) > 0 {
		return nil, fmt.Errorf("%w: the payloads are not those of its events", ErrDamaged)
	}
	return events, nil
}

// reader returns harmless values in place of malformed ones, and remembers that it did.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) number() int64 {
	v, n := binary.Varint(r.rest)
	r.rest, r.bad = r.rest[max(n, 0):], r.bad || n <= 0
	return v
}

func (r *reader) within(v int64, least, most int) int {
	if v < int64(least) || v > int64(most) {
		r.bad = true
		return least
	}
	return int(v)
}

func (r *reader) take(length int64) (b []byte) {
	n := r.within(length, 0, len(r.rest))
	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

func (r *reader) text() string { return string(r.take(r.number())) }

// A compressor's tables take a megabyte.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(plain []byte) []byte {
	var out bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write(plain) // writing to memory does not fail
	_ = w.Close()
	return out.Bytes()
}

func expand(packed []byte, limit int64) (plain []byte, err error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		plain, err = io.ReadAll(io.LimitReader(r, limit+1))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	if int64(len(plain)) > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrDamaged, limit)
	}
	return plain, nil
}
