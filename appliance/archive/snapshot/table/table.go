// Package table has a hash table for millions of rows.
package table

import (
	"encoding/binary"
	"iter"
	"slices"
)

// Key is half a SHA-256.
type Key [16]byte

// Table maps a key to values. With a million rows it takes half the memory of a Go map, and it never holds two copies while it grows.
// The zero value is empty.
type Table[V any] struct {
	chunks  [][]row[V]
	buckets []uint32 // each the first row of a chain; rows are numbered from 1
	free    uint32   // the chain of removed rows
	made    uint32
	len     int
}

type row[V any] struct {
	key   Key
	next  uint32
	value V
}

const chunkRows = 1024

func (t *Table[V]) row(n uint32) *row[V] { return &t.chunks[(n-1)/chunkRows][(n-1)%chunkRows] }

func (t *Table[V]) bucket(k Key) *uint32 {
	return &t.buckets[binary.LittleEndian.Uint32(k[:])&uint32(len(t.buckets)-1)]
}

// Len counts the rows.
func (t *Table[V]) Len() int { return t.len }

// Add keeps the earlier values of the key.
func (t *Table[V]) Add(k Key, value V) {
	if t.len == len(t.buckets) {
		t.grow()
	}
	n := t.free
	if n != 0 {
		t.free = t.row(n).next
	} else {
		if t.made%chunkRows == 0 {
			t.chunks = append(t.chunks, make([]row[V], chunkRows))
		}
		t.made++
		n = t.made
	}
	first := t.bucket(k)
	*t.row(n), *first = row[V]{k, *first, value}, n
	t.len++
}

func (t *Table[V]) grow() {
	old := t.buckets
	t.buckets = make([]uint32, max(chunkRows, 2*len(old)))
	var chain []uint32
	for _, n := range old {
		for chain = chain[:0]; n != 0; n = t.row(n).next {
			chain = append(chain, n)
		}
		for _, n := range slices.Backward(chain) {
			first := t.bucket(t.row(n).key)
			*first, t.row(n).next = n, *first
		}
	}
}

// link returns what points at the first row of the key; nil if it has none.
func (t *Table[V]) link(k Key) *uint32 {
	if t.len == 0 {
		return nil
	}
	for link := t.bucket(k); *link != 0; link = &t.row(*link).next {
		if t.row(*link).key == k {
			return link
		}
	}
	return nil
}

// Get returns the newest value of the key; nil if it has none.
func (t *Table[V]) Get(k Key) *V {
	if link := t.link(k); link != nil {
		return &t.row(*link).value
	}
	return nil
}

// Pop removes the value that Get returns.
func (t *Table[V]) Pop(k Key) (value V, ok bool) {
	link := t.link(k)
	if link == nil {
		return value, false
	}
	n := *link
	r := t.row(n)
	*link, r.next, t.free = r.next, t.free, n
	t.len--
	return r.value, true
}

// All yields every row. The table must not change meanwhile.
func (t *Table[V]) All() iter.Seq2[Key, *V] {
	return func(yield func(Key, *V) bool) {
		for _, n := range t.buckets {
			for ; n != 0; n = t.row(n).next {
				if r := t.row(n); !yield(r.key, &r.value) {
					return
				}
			}
		}
	}
}

// Values yields those of one key. The table must not change meanwhile.
func (t *Table[V]) Values(k Key) iter.Seq[V] {
	return func(yield func(V) bool) {
		link := t.link(k)
		for link != nil && *link != 0 {
			r := t.row(*link)
			if r.key == k && !yield(r.value) {
				return
			}
			link = &r.next
		}
	}
}
