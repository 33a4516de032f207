package broker

import "time"

// Writes is what a broker's own figures say about new tasks. The server never tries a write.
type Writes string

// The values. All but the first three are refusals.
const (
	WritesUnknown  Writes = ""
	WritesAccepted Writes = "accepted"
	// WritesNearlyFull neither begins nor ends a refusal for lack of memory, since a full broker hovers around its limit.
	WritesNearlyFull Writes = "nearly_full"
	WritesFull       Writes = "full"
	WritesUnsaved    Writes = "unsaved"
	WritesReadOnly   Writes = "read_only"
)

var refusals = map[Writes]string{
	WritesFull:     "Redis is out of memory. Free some, or raise its maxmemory.",
	WritesUnsaved:  "Redis cannot save to its disk. Look for a full disk or a wrong permission in its log.",
	WritesReadOnly: "Redis is a read-only replica. Point the application at the master, or promote the replica.",
}

// Refusal says why the broker refuses new tasks, in sentences; "" if it is not known to.
func (w Writes) Refusal() string { return refusals[w] }

// Intake is whether a broker took new tasks when it was last read.
type Intake struct {
	Writes        Writes    `json:"writes,omitzero"`
	RefusingSince time.Time `json:"refusing_since,omitzero"`
}

// after returns the state that follows from a successful read.
func (i Intake) after(w Writes, now time.Time) Intake {
	switch {
	case w == WritesNearlyFull && i.Writes == WritesFull:
		return i
	case w.Refusal() == "":
		return Intake{Writes: w}
	case i.RefusingSince.IsZero():
		return Intake{w, now}
	}
	return Intake{w, i.RefusingSince}
}
