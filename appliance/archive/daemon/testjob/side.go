package testjob

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/backend/plain"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/clock"
)

// side is one of the job's two daemons. It implements work.Roots.
type side struct {
	*scratch
	id      uuid.UUID
	content string // the ID of its content root
	backend *plain.Backend
	worker  *work.Worker
}

func newSide(dirs *scratch, content string, o work.Options) (s *side, err error) {
	s = &side{scratch: dirs, id: uuid.New(), content: content}
	o.Roots, o.Clock, o.Cache, o.CopyShared = s, clock.System(), hashcache.NewMemory(), true
	s.backend, err = plain.New(plain.Options{Roots: []plain.Root{{ID: content, Dir: dirs.roots[content]}}, Cache: o.Cache, Clock: o.Clock,
		QuietTime: time.Nanosecond})
	o.Backend = s.backend
	s.worker = work.New(o)
	return s, err
}

func (s *side) Root(id string) (*beneath.Root, error)       { return s.roots[id], nil }
func (s *side) Shared(marker string) (*beneath.Root, error) { return s.roots[marker], nil }
func (s *side) ContentRoots() []string                      { return []string{s.content} }

// journal is a daemon.Journal in memory.
type journal struct {
	mu      sync.Mutex
	entries []daemon.JournalEntry // in order
}

func byKey(a, b daemon.JournalEntry) int {
	return cmp.Or(cmp.Compare(a.Step, b.Step), cmp.Compare(a.Index, b.Index), strings.Compare(a.Name, b.Name))
}

func (j *journal) Put(_ context.Context, entries ...daemon.JournalEntry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range entries {
		if i, known := slices.BinarySearchFunc(j.entries, e, byKey); known {
			j.entries[i] = e
		} else {
			j.entries = slices.Insert(j.entries, i, e)
		}
	}
	return nil
}

func (j *journal) List(_ context.Context, fn func(daemon.JournalEntry) bool, steps ...pb.JobStep) error {
	j.mu.Lock()
	all := slices.Clone(j.entries)
	j.mu.Unlock()
	for _, e := range all {
		if (len(steps) == 0 || slices.Contains(steps, e.Step)) && !fn(e) {
			break
		}
	}
	return nil
}

func (j *journal) Get(_ context.Context, step pb.JobStep, index int64, name string) (daemon.JournalEntry, bool, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if i, known := slices.BinarySearchFunc(j.entries, daemon.JournalEntry{Step: step, Index: index, Name: name}, byKey); known {
		return j.entries[i], true, nil
	}
	return daemon.JournalEntry{}, false, nil
}
