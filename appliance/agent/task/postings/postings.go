// Package postings has the stored forms of the lists of tasks in the search index. Both are sequences of signed varints, and
// the caller keeps task numbers small by subtracting a base.
package postings

import "encoding/binary"

// chunkBytes keeps a chunk, with the word that fills it, small enough for SQLite to store it without an overflow page.
const chunkBytes = 400

// Chunk is consecutive words. Each is its hash, the number of its tasks, and these; hashes and tasks as differences.
type Chunk struct {
	LastHash uint32
	Data     []byte
}

// AppendWord adds a word, whose hash must be above all before. A word without tasks is one that too many have to list them.
func AppendWord(chunks []Chunk, hash uint32, tasks []int64) []Chunk {
	if len(chunks) == 0 || len(chunks[len(chunks)-1].Data) >= chunkBytes {
		chunks = append(chunks, Chunk{})
	}
	c := &chunks[len(chunks)-1]
	c.Data = binary.AppendVarint(c.Data, int64(hash-c.LastHash))
	c.Data = binary.AppendVarint(c.Data, int64(len(tasks)))
	c.LastHash = hash
	var previous int64
	for _, task := range tasks {
		c.Data = binary.AppendVarint(c.Data, task-previous)
		previous = task
	}
	return chunks
}

// EachWord calls fn with each word and its tasks, which it must not keep. It returns false if the chunk is malformed.
func EachWord(chunk []byte, fn func(hash uint32, tasks []int64)) bool {
	d := decoder{rest: chunk}
	var hash uint32
	var tasks []int64
	for ; len(d.rest) > 0; tasks = tasks[:0] {
		hash += uint32(d.next())
		var task int64
		for left := d.next(); left > 0 && !d.malformed; left-- {
			task += d.next()
			tasks = append(tasks, task)
		}
		fn(hash, tasks)
	}
	return !d.malformed
}

// FindWord returns a word's tasks. complete is false if any task may have it: it is common, or the chunk is malformed.
func FindWord(chunk []byte, hash uint32) (tasks []int64, complete bool) {
	isCommon := false
	isWhole := EachWord(chunk, func(at uint32, listed []int64) {
		if at == hash {
			tasks, isCommon = append(tasks, listed...), len(listed) == 0
		}
	})
	return tasks, isWhole && !isCommon
}

// Run is a task with its run time, which is 0 if it has none.
type Run struct{ Task, RuntimeMS int64 }

// EncodeRuns stores the first of all runs, which are sorted slowest first: how many there are in all, then run time and task of each.
func EncodeRuns(all []Run, limit int) []byte {
	data := binary.AppendVarint(nil, int64(len(all)))
	var previous int64
	for _, run := range all[:min(limit, len(all))] {
		data = binary.AppendVarint(data, run.RuntimeMS-previous)
		data = binary.AppendVarint(data, run.Task)
		previous = run.RuntimeMS
	}
	return data
}

// FindRuns returns the tasks that ran at least so long. complete is false if there may be more than were stored.
func FindRuns(data []byte, minRuntimeMS int64) (tasks []int64, complete bool) {
	d := decoder{rest: data}
	var runtime int64
	for left := d.next(); left > 0 && !d.malformed; left-- {
		runtime += d.next()
		if runtime < minRuntimeMS {
			break
		}
		tasks = append(tasks, d.next())
	}
	return tasks, !d.malformed
}

type decoder struct {
	rest      []byte
	malformed bool // or read beyond its end
}

func (d *decoder) next() int64 {
	value, size := binary.Varint(d.rest)
	if size <= 0 {
		d.rest, d.malformed = nil, true
		return 0
	}
	d.rest = d.rest[size:]
	return value
}
