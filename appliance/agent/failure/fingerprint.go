package failure

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"signalbox/appliance/agent/task"
)

// Identity is what the failures of one group have in common.
type Identity struct {
	Fingerprint string // 64 hex digits, of all the others and of the causes in an exception group
	Engine      string
	TaskName    string
	Class       string   // of the exception, as the agent names it; "" when no text names one
	Frames      []string // at most 5, innermost first: "billing/tasks.py in charge"; empty without a traceback
}

// CatchAll is the fingerprint of the group that takes what lies beyond the cap of groups.
var CatchAll = strings.Repeat("0", 2*sha256.Size)

// unnamed is the name of a task that nobody has named.
const unnamed = "unknown"

// Identify says which group a failure belongs to. It looks at engine, name of the task, class of the exception and the
// frames at the top of the stack, never at the message: two failures that differ in values, in line numbers, or in where
// the code is installed, are the same.
//
// exception is a class, "class: message", what repr gives, or, as RQ's agent sends it, the whole traceback. Both texts may
// be cut, empty, or of another language; then fewer things tell groups apart.
func Identify(engine, taskName, exception, traceback string) Identity {
	id, _ := identities(engine, taskName, exception, traceback)
	return id
}

// identities returns the identity of a failure, and the coarse one that earlier versions gave it. Mostly they are the same.
func identities(engine, taskName, exception, traceback string) (id, coarse Identity) {
	first, reported := readFailure(exception, traceback)
	t := lastTrace(first)
	id = Identity{Engine: engine, TaskName: cmp.Or(taskName, unnamed), Class: cmp.Or(reported, t.class), Frames: t.top()}
	coarse = id
	causes := t.causes()
	if len(causes) == 1 { // the exception group is only a wrapper
		class := causes[0].class
		if reported != "" && !strings.Contains(reported, ".") {
			class = task.BareClass(class)
		}
		id.Class, id.Frames, causes = cmp.Or(class, id.Class), causes[0].frames, nil
	}
	id.Fingerprint = fingerprint(&id, causes)
	switch {
	case first.doubted || first.parts != "":
		if first.doubted {
			first.frames = first.frames[:len(first.frames)-1]
		}
		coarse.Class, coarse.Frames = cmp.Or(reported, first.class), first.top()
	case reported == task.NotRegistered && traceback == "":
		coarse.TaskName = unnamed
	default:
		return id, id
	}
	coarse.Fingerprint = fingerprint(&coarse, nil)
	return id, coarse
}

// readFailure finds the traceback in either text, and the class that the agent reported beside it.
func readFailure(exception, traceback string) (t trace, reported string) {
	t, ok := parseTrace(traceback)
	if !ok {
		t, _ = parseTrace(exception)
	}
	return t, classOf(strings.TrimSpace(exception))
}

// Classes returns the names that a failure's exception goes by: its class and, of an exception group with a single cause, the class
// of that. Each has its module if the texts tell it; Celery's agent reports none, and a cut traceback has lost its last line.
func Classes(exception, traceback string) []string {
	t, class := readFailure(exception, traceback)
	t = lastTrace(t)
	qualified := func(class string) string {
		if class == "" || strings.Contains(class, ".") {
			return class
		}
		return "builtins." + class // Python leaves this module out of tracebacks
	}
	if class == "" || !t.cut && class == task.BareClass(t.class) {
		class = qualified(t.class)
	}
	if causes := t.causes(); len(causes) == 1 && causes[0].class != "" {
		return []string{class, qualified(causes[0].class)}
	}
	return []string{class}
}

// fingerprint hashes what the failures have in common, each part with its length, so that no two lists of parts are alike.
func fingerprint(id *Identity, causes []cause) string {
	b := make([]byte, 0, 1024)
	part := func(s string) {
		b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
		b = append(b, s...)
	}
	part("1")
	part(id.Engine)
	part(id.TaskName)
	part(id.Class)
	for _, f := range id.Frames {
		part(f)
	}
	for _, c := range causes {
		part(c.class)
		part(strings.Join(c.frames, "\n"))
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
