package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// CaseID names a case. The key stays the same while the case lasts, also across restarts.
type CaseID struct{ Condition, Key string }

// Subject is what the ledger keeps of a case to find out later how it has ended.
type Subject struct {
	CaseID    `json:"-"`
	ID        uuid.UUID         `json:"id,omitzero"`
	ProjectNo int64             `json:"project_no,omitempty"` // 0: the whole server
	Since     time.Time         `json:"since,omitzero"`
	LastAt    time.Time         `json:"last_at,omitzero"` // when it last happened, if it happens again and again
	Links     map[string]string `json:"links,omitempty"`
	Seen      bool              `json:"-"` // this process has found the case
}

// Case is a condition that holds for one subject.
type Case struct {
	Subject
	Row        *condition.Condition
	Level      condition.Level
	Stage      string // a change to any value but "" is a turn for the worse
	StageGrows bool   // only a change to a greater value is
	Remains    bool   // see the row's field

	Due bool // it has lasted long enough to notify; until then it only holds back its effects
	// Tentative keeps a case that is due from needs_attention rules, because it may yet pass by itself.
	Tentative bool
	Over      bool // it has ended, and is reported only to a channel that has missed it

	Causes []CaseID // any one of them explains it
	// CoveredBy are those of the causes whose alert leaves nothing to add. To needs_attention rules, a case that remains then
	// counts as one that passes with them.
	CoveredBy []CaseID
	// Follows are outages whose end brings the case to light, as when a worker comes back and discards what has expired.
	Follows []CaseID
	// Leads turns that round for rules for its own trigger and for automation rules, which have always had it as the cause.
	Leads bool
	// Group names the cases that share a message if they begin together. With SharesCause, later ones join their incident too.
	Group       string
	SharesCause bool
	// Gist is what the case adds to its incident. If a channel knows of a case with the same, it joins without a message.
	Gist string
	// Series replaces Group for rules for one trigger, which get the first case of each. It may be empty.
	Series string

	Occurrence Occurrence // decides which rules fit, and is what rules for one trigger get
	Wording    Wording    // for needs_attention rules
	// AdminWording replaces Wording if the owners of the rule and the channel are admins of AdminScope.
	AdminWording *Wording
	AdminScope   string
	// Complete adds what is too costly to read at every check, just before a message is written. It may be nil.
	Complete func(store.Reader, *Case) error
}

// Wording describes a case to people.
type Wording struct {
	Title  string // the thing, what is wrong with it, and how much
	Plural string // the title for several cases of a Group, with {n} and {names}; may be empty
	Name   string // in {names}
	Detail string // the cause
	Next   string // a command; may be empty
	// AllClear is the title after a recovery, for a subject whose name not every channel may read. It may be empty.
	AllClear string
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
	// IsBack says that the outage is over although it is no recovery, so that the cases which follow it come to light.
	IsBack bool `json:"-"`
}

// Standing is what a check has found of one condition.
type Standing struct {
	Cases []*Case
	// ForAutomation are the cases as automation rules count them. They can be coarser, so that a rule acts no more often than it did.
	ForAutomation []*Case
	Endings       map[string]Ending // by key, of the open subjects that are not among the cases
}

// remindsDaily reports whether the case leaves data at risk.
func (c *Case) remindsDaily() bool { return c.Level == condition.AtRisk || c.Row.Reminds }

// latest is when the case began or last happened.
func (x *Subject) latest() time.Time {
	if x.LastAt.After(x.Since) {
		return x.LastAt
	}
	return x.Since
}
