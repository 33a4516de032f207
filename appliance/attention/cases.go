package attention

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// alerting is what a finder adds to a concern for notifications. Every field has a default.
type alerting struct {
	stage      string          // a change to any value but "" notifies again
	stageGrows bool            // only a change to a greater value does
	causes     []notify.CaseID // any one of them explains it; one that is not open does no harm
	follows    []notify.CaseID // see notify.Case
	coveredBy  []notify.CaseID // see notify.Case
	// pending marks a case whose grace period still runs. It is not listed, keeps its alert open, and holds back its effects.
	pending bool
	delay   time.Duration // how long it must have been found, if that is longer than the row says
	atOnce  bool          // it needs no second check
	over    bool          // see notify.Case
	passes  bool          // it can end with its cause, although its row Remains

	catchAllDelay   time.Duration // a delay for needs_attention rules alone
	notForCatchAlls bool          // it is pending for those, and not listed; the other rules have always had it

	leads       bool   // see notify.Case
	group       string // the default is the condition and the project
	sharesCause bool   // see notify.Case
	gist        string // see notify.Case
	series      string // see notify.Case

	headline    string // the first line, with names; the default is the title
	explanation string // the cause, in sentences; the default is the detail
	plural      string // the default is the row's
	// adminWording replaces the words for channels of admins of adminScope.
	adminWording *notify.Wording
	adminScope   string

	links         map[string]string // further data of its messages
	notTo         uuid.UUID         // see notify.Occurrence
	catchAllsOnly bool              // see the row's field
	// reword changes what rules for one trigger get.
	reword   func(*notify.Occurrence)
	complete func(store.Reader, *notify.Case) error // see notify.Case
}

// caseOf names the case of a row whose concerns have the default key.
func caseOf(row *condition.Condition, id uuid.UUID) notify.CaseID {
	return notify.CaseID{Condition: row.Name, Key: row.Kind + "-" + id.String()}
}

// addEntry lists a concern that sums up several cases. Automation rules act once for it.
func (v survey) addEntry(row *condition.Condition, c Concern) {
	if v.takes(row) {
		v.putEntry(v.complete(row, c))
	}
}

// list adds an entry that is only listed.
func (v survey) list(row *condition.Condition, c Concern) {
	if v.takes(row) && !c.pending {
		v.found.concerns = append(v.found.concerns, v.complete(row, c))
	}
}

// addUnlisted adds a case that has no entry of its own in the list, and on which automation rules act.
func (v survey) addUnlisted(row *condition.Condition, c Concern) {
	if v.watching && v.takes(row) {
		c = v.complete(row, c)
		v.found.cases = append(v.found.cases, c)
		v.found.forAutomation = append(v.found.forAutomation, c)
	}
}

// addCase adds a case that has no entry of its own in the list. Automation rules do not act on it.
func (v survey) addCase(row *condition.Condition, c Concern) {
	if v.watching && v.takes(row) {
		v.found.cases = append(v.found.cases, v.complete(row, c))
	}
}

func (v survey) putEntry(c Concern) {
	if !c.pending && !c.notForCatchAlls {
		v.found.concerns = append(v.found.concerns, c)
	}
	if v.watching {
		v.found.forAutomation = append(v.found.forAutomation, c)
	}
}

// limit is how many rows a finder reads. A list is cut, but a case that is missing would count as ended.
func (v survey) limit() int {
	if v.watching {
		return math.MaxInt32
	}
	return maxConcerns + 1
}

func (c *Concern) asCase() *notify.Case {
	row, o := c.Condition, c.occurrence()
	return &notify.Case{
		Subject: notify.Subject{CaseID: notify.CaseID{Condition: row.Name, Key: c.Key}, ID: c.ID, ProjectNo: c.projectNo,
			Since: c.Since, LastAt: c.LastAt, Links: o.Links},
		Row: row, Level: c.Level, Stage: c.stage, StageGrows: c.stageGrows, Remains: row.Remains && !c.passes,
		Over: c.over, Causes: c.causes, Follows: c.follows, Leads: c.leads, CoveredBy: c.coveredBy, Tentative: c.Finding.Tentative || c.notForCatchAlls,
		Group: fmt.Sprint(row.Name, " ", c.projectNo, " ", c.RoomID, " ", c.group), SharesCause: c.sharesCause, Gist: c.gist, Series: c.series,
		Occurrence: o, Wording: c.wording(), AdminWording: c.adminWording, AdminScope: c.adminScope, Complete: c.complete}
}

// takeShortIDs are the kinds of subject whose commands accept the beginning of an id.
var takeShortIDs = []string{"agent", "command", "daemon", "failure", "fire", "job", "notification", "policy", "route", "schedule", "worker"}

// wording is for needs_attention rules, which get a case only if their owners may read it. The watcher reads with every permission,
// so a concern of the server keeps the words of its row: those who may read the status need not be admins.
func (c *Concern) wording() notify.Wording {
	row := c.Condition
	w := notify.Wording{Title: c.Title, Plural: cmp.Or(c.plural, row.Plural), Name: c.Name, Detail: cmp.Or(c.explanation, c.Detail), Next: c.Next}
	switch {
	case c.Of == "":
		w.Title, w.Next = "Signalbox: "+c.Title, ""
	case row.Scope == condition.Server && !row.AdminOnly:
		w.Title, w.Name, w.Detail = row.TitleOf(c.ID), human.ShortID(c.ID.String()), ""
	case row.Scope == condition.Archive && strings.Contains(row.Title, "{id}"):
		w.Title = strings.Replace(c.Title, human.ShortID(c.ID.String()), c.Name, 1)
	case row.Scope == condition.Archive && c.Name != "":
		w.Title = c.Name + ": " + c.Title
	}
	w.Title = cmp.Or(c.headline, w.Title)
	if slices.Contains(takeShortIDs, c.Of) {
		w.Next = strings.Replace(w.Next, " "+c.ID.String(), " "+human.ShortID(c.ID.String()), 1)
	}
	return w
}

// occurrence words a concern for the rules of its trigger. Their readers may have no access to rooms, keys or the archive, so
// these get the words of the row, which name nothing.
func (c *Concern) occurrence() notify.Occurrence {
	o := notify.ServerTrouble(c.Condition, c.Detail)
	if c.Of != "" {
		o = notify.About(c.Condition, c.ID)
	}
	o.CatchAllsOnly = c.catchAllsOnly || c.Condition.CatchAllsOnly
	maps.Copy(o.Links, c.links)
	switch c.Condition.Scope {
	case condition.Project:
		o.ProjectNo, o.Name, o.Title = c.projectNo, c.Name, c.Title
		o.Detail = cmp.Or(c.Detail, c.explanation) + "\nNext step: `" + c.Next + "`"
		o.GroupKey, o.NotTo = c.Key, c.notTo
	case condition.Archive:
		o.Label = c.Name
	case condition.Room:
		o.RoomID, o.Name = c.RoomID, c.RoomID.String()
		o.Links["room_id"] = o.Name
		if c.Position > 0 {
			o.Links["position"] = fmt.Sprint(c.Position)
		}
	}
	if c.reword != nil {
		c.reword(&o)
	}
	return o
}
