package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
)

const (
	maxLines = 20 // of one list in a message
	maxNames = 3  // in one title
)

// FittingTitle is the first of some titles that a message would not cut off, or else the last.
func FittingTitle(titles ...string) string {
	const forCount = 4 // {n} may grow
	for _, title := range titles {
		if utf8.RuneCountInString(title)+forCount <= maxTitle {
			return title
		}
	}
	return titles[len(titles)-1]
}

// body words an alert. People read its subject and text; ids are in its data.
func (a *alert) body(id uuid.UUID, project bodyRef) *body {
	first, now := a.first(), a.to.now.UTC()
	title := oneLine(cut(a.title(), maxTitle))
	b := &body{SchemaVersion: 1, ID: id.String(), Type: string(a.trigger()), Timestamp: now, Project: project,
		Rule: &bodyRef{a.rule.RuleID.String(), a.rule.RuleName}, Subject: cut("["+cmp.Or(a.projectsOfParts(), project.Name)+"] "+title, maxSubject),
		Collected: a.count(), IsFollowUp: a.phase == Worse || a.phase == Reminder, FirstAt: now, LastAt: now,
		Data: map[string]string{"phase": string(a.phase)}, URL: a.to.link("/")}
	if a.phase != Summary && a.phase != Reminder {
		a.describeSubject(b, first)
	}
	if a.to.pages {
		b.Data["incident_id"] = a.incident.String()
	}
	if n := a.failuresInSummary(); n > 0 {
		b.Data[failuresKey] = strconv.Itoa(n)
	}
	b.Text = b.textOf(slices.Concat([]string{title}, a.endingCutFrom(title), a.paragraphs()))
	return b
}

// endingCutFrom says what has ended, if that came so late in the title that it was cut off. The details refer to it.
func (a *alert) endingCutFrom(title string) []string {
	if len(a.ended) == 0 || strings.Contains(title, oneLine(a.ended[0].Ending.Title)) {
		return nil
	}
	return []string{oneLine(a.ended[0].closingTitle())}
}

// failuresKey is where a summary counts the failure groups that it announces.
const failuresKey = "failure_groups"

func (a *alert) failuresInSummary() (n int) {
	for _, part := range a.parts {
		if len(part.cases) > 0 && part.first().Links["failure_id"] != "" {
			n++
		}
	}
	return n
}

func (a *alert) describeSubject(b *body, first *Subject) {
	for name, value := range first.Links {
		b.Data[name] = oneLine(cut(value, maxLink))
	}
	b.Data["condition"], b.Data["incident_id"] = first.Condition, a.incident.String()
	b.URL = a.to.link(Page(Trigger(b.Type), b.Project.Name, b.Data))
	if len(a.ended) > 0 {
		b.Name, b.Detail = a.ended[0].Pattern, a.ended[0].Ending.Detail
		return
	}
	c := a.cases[0]
	a.to.describeReturn(b, c)
	b.Name, b.Detail = cut(c.Occurrence.Name, maxTitle), cut(c.Occurrence.Detail, maxDetail)
	if !c.Since.IsZero() {
		b.FirstAt, b.LastAt = c.Since.UTC(), c.latest().UTC()
	}
}

func (a *alert) trigger() Trigger {
	isRemoval := func(part *alert) bool { return part.phase == Phase(Removed) }
	switch {
	case slices.ContainsFunc(a.all(), isRemoval):
		return Closed
	case len(a.all()[0].ended) > 0:
		return Resolved
	case a.phase == Summary, a.phase == Reminder:
		return NeedsAttention
	}
	return a.cases[0].Occurrence.Trigger
}

func (a *alert) count() (n int64) {
	for _, part := range a.all() {
		n += int64(len(part.cases) + len(part.ended))
	}
	return n
}

func (a *alert) words(c *Case) *Wording {
	words, _ := a.to.wording(a.rule, c)
	return words
}

// title is the first line, which must be enough on a lock screen.
func (a *alert) title() string {
	switch {
	case a.phase == Summary:
		return a.summaryTitle()
	case a.phase == Reminder:
		return "Still at risk: " + strings.Join(a.titlesByGroup(a.cases), "; ")
	case len(a.ended) > 0:
		return a.closingTitle()
	}
	title := a.titleOf(a.wholeGroup())
	effects := slices.DeleteFunc(slices.Clone(a.effects), func(c *Case) bool { return c.Row.Implied })
	return strings.Join(append([]string{title}, a.titlesByGroup(effects)...), "; ")
}

// wholeGroup adds to the announced cases those with the same cause that the channel knows of, so that the title has the total.
func (a *alert) wholeGroup() []*Case {
	all := slices.Clone(a.cases)
	for _, c := range a.to.cases.ordered {
		if c.SharesCause && c.Group == a.cases[0].Group && a.to.knowsOf(c.CaseID) && !slices.Contains(a.cases, c) {
			all = append(all, c)
		}
	}
	return all
}

// projectsOfParts is "" unless a summary covers several.
func (a *alert) projectsOfParts() string {
	var slugs []string
	for _, part := range a.parts {
		if part.inProject != "" && !slices.Contains(slugs, part.inProject) {
			slugs = append(slugs, part.inProject)
		}
	}
	if len(slugs) > maxNames {
		return human.Count(len(slugs), "project")
	}
	return strings.Join(slugs, ", ")
}

func (a *alert) titlesOfParts() (titles []string) {
	for _, part := range a.parts {
		title := part.title()
		if part.inProject != "" {
			title = "[" + part.inProject + "] " + title
		}
		titles = append(titles, title)
	}
	return titles
}

func (a *alert) summaryTitle() string {
	titles := a.titlesOfParts()
	what := " problems: "
	switch {
	case a.trigger() == Closed:
		what = " alerts are closed: "
	case a.trigger() == Resolved:
		what = " problems are over: "
	}
	return strconv.Itoa(len(titles)) + what + strings.Join(titles, "; ")
}

func (a *alert) closingTitle() string {
	first := a.ended[0]
	title := first.closingTitle()
	alike := len(slices.DeleteFunc(slices.Clone(a.ended), func(e *entry) bool { return e.Condition != first.Condition }))
	if alike > 1 {
		title += fmt.Sprintf(" (and %d more like it)", alike-1)
	}
	switch left := strings.Join(a.left(), "; "); {
	case left == "":
	case first.Ending.IsBack: // what it has brought to light is worse than the outage, so this must not read like an end
		title = "Still open: " + left + "; " + first.Ending.Title
	case slices.ContainsFunc(a.stillOpen, a.leavesDataAtRisk):
		title = "Still open: " + left + "; " + title
	default:
		title += "; still open: " + left
	}
	if unknown := a.unconfirmed(); len(unknown) > 0 {
		title += "; not yet known to be over: " + strings.Join(unknown, "; ")
	}
	return title
}

func (a *alert) leavesDataAtRisk(e *entry) bool {
	c := a.to.cases.byID[e.CaseID]
	return c != nil && c.remindsDaily()
}

func (e *entry) closingTitle() string {
	if e.Ending.Outcome == Recovered {
		return "Resolved: " + cmp.Or(e.Ending.Title, e.AllClear, e.Title, e.formerTitle())
	}
	return "Closed: " + cmp.Or(e.Ending.Title, e.Title, e.formerTitle())
}

// left returns what remains of an incident that ends in part.
func (a *alert) left() []string {
	var cases []*Case
	for _, e := range a.stillOpen {
		if c := a.to.cases.byID[e.CaseID]; c != nil {
			cases = append(cases, c)
		}
	}
	return a.titlesByGroup(cases)
}

// unconfirmed returns the cases of the incident that are no longer found, while nothing shows how they have ended.
func (a *alert) unconfirmed() (titles []string) {
	for _, e := range a.stillOpen {
		if a.to.cases.byID[e.CaseID] == nil {
			titles = append(titles, cmp.Or(e.Title, e.formerTitle()))
		}
	}
	return titles
}

func (a *alert) titlesByGroup(cases []*Case) (titles []string) {
	groups := map[string][]*Case{}
	for _, c := range cases {
		groups[c.Group] = append(groups[c.Group], c)
	}
	for _, c := range cases {
		group := groups[c.Group]
		if group[0] != c {
			continue
		}
		if title := a.titleOf(group); !slices.Contains(titles, title) { // one agent has a case in each of its rooms
			titles = append(titles, title)
		}
	}
	return titles
}

// titleOf words the cases of one group.
func (a *alert) titleOf(cases []*Case) string {
	cases = a.distinct(cases)
	first := a.words(cases[0])
	switch {
	case len(cases) == 1:
		return first.Title
	case first.Plural == "":
		return fmt.Sprintf("%s (and %d more like it)", first.Title, len(cases)-1)
	}
	var names []string
	for _, c := range cases[:min(len(cases), maxNames)] {
		names = append(names, a.words(c).Name)
	}
	list := strings.Join(names, ", ")
	if more := len(cases) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return strings.NewReplacer("{n}", strconv.Itoa(len(cases)), "{names}", list).Replace(first.Plural)
}

// distinct leaves out a case that reads like an earlier one with its cause, as when two policies keep one folder.
func (a *alert) distinct(cases []*Case) (list []*Case) {
	seen := map[string]bool{}
	for _, c := range cases {
		title := a.words(c).Title
		if !seen[title] || c.Gist == "" {
			list = append(list, c)
		}
		seen[title] = true
	}
	return list
}

// paragraphs follow the title: the cause, what else belongs to it, and the next step.
func (a *alert) paragraphs() []string {
	const seeStatus = "Next step: `signalbox status`"
	switch {
	case a.phase == Summary:
		return []string{bullets("", a.titlesOfParts()), a.untold(), cmp.Or(a.stepsAfterEnd(), seeStatus)}
	case a.phase == Reminder:
		return []string{bullets("", a.titlesByGroup(a.cases)), seeStatus}
	case len(a.ended) > 0:
		return a.closingParagraphs()
	}
	first := a.words(a.cases[0])
	out := []string{cut(first.Detail, maxDetail)}
	if a.to.isBack(a.cases[0]) {
		out = append(out, "This is back, so the last all-clear no longer holds.")
	}
	if cases := a.distinct(a.cases); len(cases) > 1 {
		out = append(out, bullets("", a.titles(cases)))
	}
	out = append(out, bullets("Because of it:", a.effectLines()))
	if e := a.to.opened(a.cases[0], a.incident); e.Returns >= freeReturns {
		out = append(out, "This keeps coming back, so the all-clear waits until it has been gone for "+human.Span(e.quietTime(a.rule))+".")
	}
	return append(out, a.nextSteps())
}

// nextSteps gives each case of an incident with one cause its own, since they may belong to several policies.
func (a *alert) nextSteps() string {
	var lines []string
	for i, c := range a.cases {
		line := nextStep(a.words(c).Next)
		if (i == 0 || c.SharesCause && c.Row.Scope == condition.Archive) && len(lines) < maxNames && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// effectLines gives its own next step to an effect that remains when the cause is fixed.
func (a *alert) effectLines() (lines []string) {
	var passing []*Case
	for _, c := range a.effects {
		switch words := a.words(c); {
		case c.Remains:
			lines = append(lines, words.Title+". "+nextStep(words.Next))
		case words.Title != a.words(a.cases[0]).Title: // one runner has a case in each of its rooms
			passing = append(passing, c)
		}
	}
	return append(a.titlesByGroup(passing), lines...)
}

func (a *alert) closingParagraphs() []string {
	first := a.ended[0]
	out := []string{first.Ending.Detail, a.untold()}
	var others []string
	for _, e := range a.ended[1:] {
		others = append(others, e.closingTitle())
	}
	out = append(out, bullets("Also:", others))
	out = append(out, bullets("Still open:", a.left()), bullets("Not yet known to be over:", a.unconfirmed()))
	// No message follows if these end in time, so this must stay true then.
	heading := "These should pass now, and are reported if they last " + human.Span(recoveryTime) + ":"
	out = append(out, bullets(heading, a.titlesByGroup(a.effects)))
	if ago := a.sinceOpening(); ago >= time.Minute && !first.HeldBack {
		out = append(out, "It was reported about "+human.RoundedSpan(ago)+" ago.")
	}
	return append(out, a.stepsAfterEnd())
}

// untold lists the cases that have ended while the ceiling held back their alert.
func (a *alert) untold() string {
	var lines []string
	for _, part := range a.all() {
		for _, e := range part.ended {
			if e.HeldBack {
				lines = append(lines, e.Title+" (found at "+e.OpenedAt.UTC().Format(time.TimeOnly)+" UTC)")
			}
		}
	}
	return bullets("Not reported at the time, because this channel had too many alerts:", lines)
}

// stepsAfterEnd leads to what the ended cases have left behind; "" if that is nothing.
func (a *alert) stepsAfterEnd() string {
	var lines []string
	for _, part := range a.all() {
		for _, e := range part.ended {
			if line := nextStep(e.Ending.Next); line != "" && len(lines) < maxLines && !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return strings.Join(lines, "\n")
}

// sinceOpening goes by the first alert, because what a case takes for its beginning can be renewed, or shared with other subjects.
func (a *alert) sinceOpening() (longest time.Duration) {
	for _, e := range a.ended {
		if !e.OpenedAt.IsZero() {
			longest = max(longest, a.to.now.Sub(e.OpenedAt))
		}
	}
	return longest
}

func (a *alert) titles(cases []*Case) (titles []string) {
	for _, c := range cases {
		titles = append(titles, a.words(c).Title)
	}
	return titles
}

func bullets(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	out := heading
	for _, line := range lines[:min(len(lines), maxLines)] {
		out += "\n- " + oneLine(cut(line, 2*maxTitle))
	}
	if more := len(lines) - maxLines; more > 0 {
		out += fmt.Sprintf("\n- and %d more", more)
	}
	return strings.TrimPrefix(out, "\n")
}

func nextStep(command string) string {
	if command == "" {
		return ""
	}
	return "Next step: `" + command + "`"
}

// formerTitle is for an entry that an earlier version has left without words.
func (e *entry) formerTitle() string { return condition.Named(e.Condition).TitleOf(e.ID) }
