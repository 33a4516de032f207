package notify

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// CaseID names a case. The key stays the same while the case lasts, also across restarts.
type CaseID struct{ Condition, Key string }

func (id CaseID) String() string { return id.Condition + " " + id.Key }

// Subject is what a case or an event is about. The ledger keeps it, to find out later how the case has ended.
type Subject struct {
	CaseID    `json:"-"`
	ID        uuid.UUID         `json:"id,omitzero"`
	ProjectNo int64             `json:"project_no,omitempty"` // 0: the whole server
	RoomID    uuid.UUID         `json:"room_id,omitzero"`     // if set, only the room's readers may know of it
	Pattern   string            `json:"pattern,omitempty"`    // the name that the patterns of rules match
	Since     time.Time         `json:"since,omitzero"`
	LastAt    time.Time         `json:"last_at,omitzero"` // when it last happened, if it happens again and again
	Links     map[string]string `json:"links,omitempty"`  // the data of its messages
	Seen      bool              `json:"-"`                // this process has found the case
}

// latest is when the case began or last happened.
func (x *Subject) latest() time.Time { return clock.Later(x.Since, x.LastAt) }

// Wording describes a case to people.
type Wording struct {
	Title  string `json:"title"`            // the thing, what is wrong with it, and how much
	Plural string `json:"plural,omitempty"` // the title for several of a group, with {n} and {names}
	Name   string `json:"name,omitempty"`   // in {names}
	Detail string `json:"detail,omitempty"` // the cause
	Next   string `json:"next,omitempty"`   // a command
	Suffix string `json:"-"`                // what may follow the title of its row, since it names nothing
	Label  string `json:"-"`                // the name of its policy, which also rules for one trigger get if their owners may read the archive
}

// CaseState says who may be notified of a case yet.
type CaseState int

// The states. In the first two, a case keeps its alert open and holds back its effects.
const (
	CasePending   CaseState = iota // nobody, because its grace period runs
	CaseTentative                  // only rules for its trigger, because it may yet pass by itself
	CaseDue
	CaseOver // it has ended, and is reported only to a channel that has missed it
)

// Case is a condition that holds for one subject.
type Case struct {
	Subject
	Wording
	Row   *condition.Condition
	State CaseState

	// A rise of Count, and a change of Stage to any value but "", is a turn for the worse. An event counts its occurrences.
	Count int64
	Stage string

	Causes  []CaseID // any one of them explains it
	Remains bool     // it stays when its cause is fixed, so it is named with the cause or gets a message of its own

	Group       string // cases of one group share a message if they begin together
	SharesCause bool   // later cases of the group join the incident
	Gist        string // a case joins silently if the channel knows of one in its group with the same

	CatchAllsOnly bool     // see the row's field
	Spares        []string // ids of channels that do not get it
	// Complete adds what is too costly to read at every check, just before a message is written. It may be nil.
	Complete func(store.Reader, *Case) error

	recordedAt time.Time // set for events only
}

func (c *Case) isEvent() bool { return !c.recordedAt.IsZero() }

// remindsDaily reports whether the case leaves data at risk.
func (c *Case) remindsDaily() bool { return c.Row.Level == condition.AtRisk || c.Row.Reminds }

// Unnamed returns the words of a row, for those who may know of a case but not of its names.
func Unnamed(row *condition.Condition, id uuid.UUID) Wording {
	return Wording{Title: row.TitleOf(id), Plural: row.Plural, Name: human.ShortID(id.String()), Next: row.RemedyFor(id)}
}

// Outcome is how a case has ended.
type Outcome string

// The outcomes.
const (
	Recovered Outcome = "recovered" // evidence shows that it is well again
	Removed   Outcome = "removed"   // its subject is gone, or somebody has dealt with it
	Expired   Outcome = "expired"   // it is too old to list; the last message about it stays true, so none follows
)

// Ending says how a case has ended. The zero value says that this is not known, which keeps the case open.
type Ending struct {
	Outcome Outcome `json:"outcome,omitempty"`
	Title   string  `json:"title,omitempty"`  // follows "Resolved: " or "Closed: "; the default is the case's title
	Detail  string  `json:"detail,omitempty"` // the evidence
	Next    string  `json:"next,omitempty"`   // the command that shows what the case has left behind
	// LeavesEffects says that nothing was repaired, so the effects of the case will not pass.
	LeavesEffects bool `json:"-"`
}

// Standing is what a check has found of one condition.
type Standing struct {
	Cases   []*Case
	Endings map[string]Ending // by key, of the open subjects that are not among the cases
}

// TitleOf is the title for n cases of a group, of which this is the first.
func (w Wording) TitleOf(n int64, names []string) string {
	switch {
	case n == 1:
		return w.Title
	case w.Plural == "":
		return fmt.Sprintf("%s (and %d more like it)", w.Title, n-1)
	}
	list := strings.Join(names[:min(len(names), maxNames)], ", ")
	if more := len(names) - maxNames; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return strings.NewReplacer("{n}", strconv.FormatInt(n, 10), "{names}", list).Replace(w.Plural)
}
