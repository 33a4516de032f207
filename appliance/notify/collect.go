package notify

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// Bounds of what one occurrence may bring along, in characters; the key is cut to bytes.
const (
	maxTitle  = 200
	maxDetail = 1000
	maxLinks  = 12
	maxLink   = 300
	maxKey    = 200
)

// maxGroups is how many groups a rule keeps; what comes after them is counted together. So a rule sends at most one
// message more than this in its group time.
const maxGroups = 50

// Due is woken when a group or a message may be due earlier than the dispatcher sleeps.
type Due struct{}

// sample is an occurrence as a group keeps it.
type sample struct {
	Name   string            `json:"name"`
	Title  string            `json:"title"`
	Detail string            `json:"detail,omitempty"`
	At     time.Time         `json:"at"`
	Links  map[string]string `json:"links,omitempty"`

	Trigger  Trigger  `json:"trigger"`
	Audience audience `json:"audience"`
	Label    string   `json:"label,omitempty"`
	Skip     []int64  `json:"skip,omitempty"` // channels that do not get it

	// Set by refresh.
	unretried  string
	isRepaired bool // its retry has succeeded, and no task of its failure group is left to retry
}

// index finds the rules of an occurrence without reading the database.
type index struct {
	rules atomic.Pointer[ruleSet]
	stale atomic.Bool // the rules may have changed: nobody knows whether a COMMIT happened

	mu      sync.Mutex
	changes int // transactions that changed rules, or may have
}

// ruleSet holds the enabled rules by project and trigger. Project 0 has those of all projects.
type ruleSet map[indexKey][]IndexRow

func newRuleSet(rows []IndexRow) ruleSet {
	set := ruleSet{}
	for _, r := range rows {
		for _, k := range []indexKey{{r.ProjectNo, r.Trigger}, {0, r.Trigger}} {
			set[k] = append(set[k], r)
		}
	}
	return set
}

type indexKey struct {
	project int64
	trigger Trigger
}

// doubt says that the rules may have changed.
func (x *index) doubt() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.changes++
	x.stale.Store(true)
}

// set gives the rules as they are stored.
func (x *index) set(rows []IndexRow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.put(rows)
}

// reread gives the rules of a snapshot that was taken when so many changes had come; when another has come since, it is
// dropped.
func (x *index) reread(rows []IndexRow, changes int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changes == changes {
		x.put(rows)
	}
}

func (x *index) put(rows []IndexRow) {
	x.rules.Store(new(newRuleSet(rows)))
	x.stale.Store(false)
}

// seen is how many changes have come.
func (x *index) seen() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.changes
}

// current returns the rules in memory.
func (x *index) current() ruleSet { return optional.Value(x.rules.Load()) }

// rules returns the rules from memory, or as the transaction reads them while nobody knows whether the memory is right.
func (s *Service) rules(tx store.Reader) (ruleSet, error) {
	if !s.index.stale.Load() {
		return s.index.current(), nil
	}
	rows, err := selectIndex(tx)
	return newRuleSet(rows), err
}

// follow reads the rules again after a COMMIT of unknown outcome. It does nothing, and costs nothing, at any other time.
func (s *Service) follow(ctx context.Context) error {
	for s.index.stale.Load() {
		changes := s.index.seen()
		var rows []IndexRow
		err := s.st.View(ctx, func(tx store.Reader) (err error) {
			rows, err = selectIndex(tx)
			return err
		})
		if err != nil {
			return err
		}
		s.index.reread(rows, changes)
	}
	return nil
}

func (s *Service) wakeDue() { s.hub.Wake(Due{}) }

// key is the group's; never "", which is the group of all others.
func (o *Occurrence) key() string {
	k := o.GroupKey
	if k == "" {
		k = o.Name
	}
	if k == "" {
		return "-"
	}
	return cutBytes(k, maxKey)
}

func (o *Occurrence) asSample() sample {
	s := sample{Name: cut(o.Name, maxTitle), Title: oneLine(cut(o.Title, maxTitle)), Detail: cut(o.Detail, maxDetail), At: o.At.UTC(),
		Trigger: o.Trigger, Audience: o.audience(), Label: oneLine(cut(o.Label, maxTitle))}
	for k, v := range o.Links {
		if len(s.Links) == maxLinks {
			break
		}
		if s.Links == nil {
			s.Links = map[string]string{}
		}
		s.Links[k] = oneLine(cut(v, maxLink))
	}
	return s
}

func (o *Occurrence) sample(skip []int64) ([]byte, error) {
	s := o.asSample()
	s.Skip = skip
	text, err := json.Marshal(s)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "encode an occurrence")
	}
	return text, nil
}

// cut keeps at most n characters, and makes the text valid UTF-8 without NUL.
func cut(s string, n int) string { return truncate.FitRunes(storable(s), n) }

// cutBytes keeps at most n bytes of whole characters.
func cutBytes(s string, n int) string { return truncate.Bytes(storable(s), n) }

// oneLine turns control characters into spaces, so that a text can stand in a header.
func oneLine(s string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 || r == '\u2028' || r == '\u2029' {
			return ' '
		}
		return r
	}, s))
}

// storable replaces what SQLite text cannot hold: invalid UTF-8 and NUL.
func storable(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}
