package store

import (
	"slices"
	"sync"
	"time"
)

// lazyValue is a column's value that waits in memory.
type lazyValue struct {
	by    *Refresher
	row   int64
	value any
	over  any // the stored value that it replaces. Once another is stored, this one is outdated.
}

type lazyKey struct {
	column string
	row    int64
}

type lazyStatement struct {
	key   any
	query string
	args  []any
	bytes int64
}

// lazyWrites are those since the last were stored. The set is then replaced and not emptied, because a View that began earlier
// still needs it. Only the writer changes it.
type lazyWrites struct {
	mu     sync.RWMutex // for values
	values map[lazyKey]lazyValue

	statements []lazyStatement
	bytes      int64
	since      time.Duration // of the first, by Clock.Elapsed
}

func newLazyWrites() *lazyWrites { return &lazyWrites{values: map[lazyKey]lazyValue{}} }

func (l *lazyWrites) count() int { return len(l.values) + len(l.statements) }

// add takes over the lazy writes of a transaction that has succeeded.
func (l *lazyWrites) add(tx *Tx, now time.Duration) {
	if l.count() == 0 {
		l.since = now
	}
	for _, s := range tx.lazyStatements {
		if i := slices.IndexFunc(l.statements, func(o lazyStatement) bool { return o.key == s.key }); i >= 0 {
			l.bytes -= l.statements[i].bytes
			l.statements = slices.Delete(l.statements, i, i+1)
		}
		l.statements = append(l.statements, s)
		l.bytes += s.bytes
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range tx.lazyValues {
		l.values[lazyKey{v.by.column, v.row}] = v
	}
}

func (l *lazyWrites) isDue(now time.Duration) bool {
	return l.count() >= maxLazyWrites || l.bytes >= maxLazyBytes || l.count() > 0 && now-l.since >= MaxLazyAge
}

// latest returns the value that waits to replace stored, or else stored.
func (l *lazyWrites) latest(key lazyKey, stored any) any {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if v, ok := l.values[key]; ok && v.over == stored {
		return v.value
	}
	return stored
}

func (l *lazyWrites) store(tx *Tx) error {
	for _, v := range l.values {
		if err := tx.Do(v.by.store, v.value, v.row, v.over); err != nil {
			return err
		}
	}
	for _, s := range l.statements {
		if err := tx.Do(s.query, s.args...); err != nil {
			l.dropStatements()
			return err
		}
	}
	return nil
}

// dropStatements is for when they could not be stored. Trying again might repeat them, or fail every write from then on.
func (l *lazyWrites) dropStatements() { l.statements, l.bytes = nil, 0 }

// callWithLazyWrites runs one caller, and stores the lazy writes in its transaction unless they can wait on.
func (w *writer) callWithLazyWrites(tx *Tx, r *request) error {
	b, waiting := &w.batch, w.lazy.Load()
	w.conn.lazy.writes = waiting
	if b.storesLazy {
		return w.call(tx, r)
	}
	// After a failed commit, only one that writes can show that the trouble is over.
	tx.isLazy = r.isLazy && w.trouble.Load() == nil && !waiting.isDue(w.clock.Elapsed())
	if !tx.isLazy {
		if err := waiting.store(tx); err != nil {
			return err
		}
	}
	if err := w.call(tx, r); err != nil {
		return err
	}
	if !tx.isLazy {
		return nil
	}
	waiting.add(tx, w.clock.Elapsed())
	if !tx.hasChanged {
		return nil
	}
	return waiting.store(tx)
}

// storeLazyWrites commits those that wait, when the writer stops.
func (w *writer) storeLazyWrites() {
	if w.lazy.Load().count() > 0 {
		w.runBatch(&request{op: "flush", fn: func(*Tx) error { return nil }, done: make(chan error, 1)})
	}
}
