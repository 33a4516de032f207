package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
)

const (
	maxLines = 20 // of one list in a message
	maxNames = 3  // in one title
)

// The data of an alert, besides the links of its subject.
const (
	incidentKey   = "incident_id"
	endedKey      = "ended_incidents" // the ids of those that are wholly over
	failuresKey   = "failure_groups"  // how many a summary announces
	IsBackKey     = "is_back"         // it takes back an all-clear
	besideRuleKey = "beside_rule"     // a rule for the trigger, which reports the case too
)

// body words an alert. People read its subject and text; ids are in its data.
func (a *alert) body() *body {
	whole, isPlain := a.title(), a.rule.Trigger != NeedsAttention && len(a.ended) == 0
	title, _, _ := strings.Cut(whole, "\n")
	title = oneLine(cut(title, maxTitle))
	project, prefix := a.projects()
	b := newBody(a.trigger(), project, "["+prefix+"] "+title, a.to.now)
	b.Rule, b.URL = &bodyRef{a.rule.ID.String(), a.rule.Name}, a.to.link("/")
	b.Collected, b.IsFollowUp = max(a.count(), 1), a.phase == Worse || a.phase == Reminder
	if isPlain || a.phase != Summary && !a.isList() {
		a.all()[0].describeSubject(b)
	}
	if !isPlain && !a.isEvent() {
		b.Data["phase"] = string(a.phase)
	}
	if a.to.pages || b.Data["phase"] != "" && a.phase != Summary && !a.isList() {
		b.Data[incidentKey] = a.incident.String()
	}
	if isPlain {
		if next := nextStep(a.all()[0].words(a.all()[0].cases[0]).Next); next != "" && !a.all()[0].isEvent() {
			b.Detail = strings.TrimSpace(b.Detail + "\n" + next)
		}
		b.Text = b.withData(cut(whole, maxDetail))
		return b
	}
	failures := 0
	for _, part := range a.all() {
		if len(part.ended) > 0 && len(part.stillOpen) == 0 {
			b.Data[endedKey] = strings.TrimSpace(b.Data[endedKey] + " " + part.incident.String())
		}
		if a.phase == Summary && len(part.cases) > 0 && part.first().Links["failure_id"] != "" {
			failures++
			b.Data[failuresKey] = strconv.Itoa(failures)
		}
	}
	b.Text = b.textOf(append([]string{title}, a.paragraphs()...))
	return b
}

func (a *alert) describeSubject(b *body) {
	first := a.first()
	for name, value := range first.Links {
		b.Data[name] = oneLine(cut(value, maxLink))
	}
	if !a.isEvent() {
		b.Data["condition"] = first.Condition
	}
	b.Name, b.URL = cut(first.Pattern, maxTitle), a.to.link(Page(Trigger(b.Type), b.Project.Name, b.Data))
	if len(a.ended) > 0 {
		b.Detail = a.ended[0].Ending.Detail
		return
	}
	c := a.cases[0]
	b.Detail = cut(a.words(c).Detail, maxDetail)
	if !c.Since.IsZero() {
		b.FirstAt, b.LastAt = c.Since.UTC(), c.latest().UTC()
	}
	for _, c := range a.cases {
		b.FirstAt = clock.Earlier(b.FirstAt, cmp.Or(c.Since.UTC(), b.FirstAt))
		if c.Links[IsBackKey] != "" || !c.isEvent() && a.to.isBack(c) {
			b.Data[IsBackKey] = "true"
		}
	}
	if beside := a.to.route(c).beside; beside != nil && b.Data[IsBackKey] != "" {
		b.Data[besideRuleKey] = beside.Name
	}
}

// projects returns the project of the message, which is the rule's unless all parts have the same, and what stands before its title.
func (a *alert) projects() (project bodyRef, prefix string) {
	var slugs []string
	project = cmp.Or(a.all()[0].project, a.rule.project)
	for _, part := range a.all() {
		if part.project != a.all()[0].project {
			project = a.rule.project
		}
		if part.project.Name != "" && !slices.Contains(slugs, part.project.Name) {
			slugs = append(slugs, part.project.Name)
		}
	}
	if len(slugs) > maxNames {
		return project, human.Count(len(slugs), "project")
	}
	return project, cmp.Or(strings.Join(slugs, ", "), project.Name)
}

func (a *alert) trigger() Trigger {
	switch first := a.all()[0]; {
	case slices.ContainsFunc(a.all(), func(part *alert) bool { return part.phase == Phase(Removed) }):
		return Closed
	case len(first.ended) > 0:
		return Resolved
	case a.rule.Trigger == NeedsAttention && (a.phase == Summary || a.isList()):
		return NeedsAttention
	default:
		return Trigger(first.cases[0].Row.Trigger)
	}
}

func (a *alert) count() (n int64) {
	for _, part := range a.all() {
		n += occurrences(part.cases) + int64(len(part.ended))
	}
	return n
}

func occurrences(cases []*Case) (n int64) {
	for _, c := range cases {
		if n++; c.isEvent() {
			n += c.Count - 1
		}
	}
	return n
}

func (a *alert) words(c *Case) Wording {
	words, _ := a.to.words(a.rule, c)
	return words
}

// title is the first line, which must be enough on a lock screen.
func (a *alert) title() string {
	switch {
	case a.phase == Summary && a.rule.Trigger != NeedsAttention:
		return human.Count(a.count(), "occurrence") + " in other groups of rule " + a.rule.Name + bullets("\n", a.titlesOfParts())
	case a.phase == Summary:
		what := map[Trigger]string{NeedsAttention: " problems: ", Closed: " alerts are closed: ", Resolved: " problems are over: "}
		return strconv.Itoa(len(a.parts)) + listAfter(what[a.trigger()], a.titlesOfParts())
	case a.isEvent() && a.phase == Worse && (len(a.cases) == 1 || a.cases[0].Plural == ""):
		return fmt.Sprintf("%d more of: %s", a.count(), a.cases[0].Title)
	case a.phase == Reminder:
		return "Still at risk: " + strings.Join(a.titlesByGroup(a.cases), "; ")
	case len(a.ended) > 0, a.phase == Restored:
		return a.closingTitle()
	}
	title := a.titleOf(a.wholeGroup())
	return title + listAfter("; ", a.titlesByGroup(slices.DeleteFunc(slices.Clone(a.effects), func(c *Case) bool { return c.Row.Implied })))
}

// listAfter is "" without titles.
func listAfter(prefix string, titles []string) string {
	if len(titles) == 0 {
		return ""
	}
	return prefix + strings.Join(titles, "; ")
}

// wholeGroup adds to the announced cases those with the same cause that the channel knows of, so that the title has the total.
func (a *alert) wholeGroup() []*Case {
	all := slices.Clone(a.cases)
	for _, c := range a.to.cases {
		if c.SharesCause && a.to.groupOf(c) == a.to.groupOf(a.cases[0]) && a.to.knowsOf(c.CaseID) && !slices.Contains(a.cases, c) {
			all = append(all, c)
		}
	}
	return all
}

// titlesOfParts names the project of each part, unless they all have the same.
func (a *alert) titlesOfParts() (titles []string) {
	isMixed := slices.ContainsFunc(a.parts, func(part *alert) bool { return part.project != a.parts[0].project })
	for _, part := range a.parts {
		title := part.title()
		if isMixed && part.project.Name != "" {
			title = "[" + part.project.Name + "] " + title
		}
		titles = append(titles, title)
	}
	return titles
}

func (a *alert) closingTitle() string {
	cases, unconfirmed := a.left()
	open, unknown := a.titlesByGroup(cases), listAfter("; not yet known to be over: ", unconfirmed)
	if a.phase == Restored {
		return "Signalbox's database went back to an earlier state" + cmp.Or(listAfter("; open now: ", open)+unknown, "; no problem is open now")
	}
	alike := slices.DeleteFunc(slices.Clone(a.ended[1:]), func(e *entry) bool {
		isSameAgent := e.RoomID != a.ended[0].RoomID && e.closingTitle() == a.ended[0].closingTitle() // in another of its rooms
		return e.Condition != a.ended[0].Condition || isSameAgent
	})
	title := Wording{Title: a.ended[0].closingTitle()}.TitleOf(int64(1+len(alike)), nil)
	if slices.ContainsFunc(cases, (*Case).remindsDaily) { // that must not read like an end
		return listAfter("Still open: ", open) + "; " + title + unknown
	}
	return title + listAfter("; still open: ", open) + unknown
}

func (e *entry) closingTitle() string {
	if e.Ending.Outcome == Recovered {
		return "Resolved: " + cmp.Or(e.Ending.Title, e.Title)
	}
	return "Closed: " + cmp.Or(e.Ending.Title, e.Title)
}

// left returns what remains of an incident, and what is no longer found while nothing shows how it has ended.
func (a *alert) left() (open []*Case, unconfirmed []string) {
	open = slices.Clone(a.cases)
	for _, e := range a.stillOpen {
		if c := a.to.byID[e.CaseID]; c != nil {
			open = append(open, c)
		} else {
			unconfirmed = append(unconfirmed, e.Title)
		}
	}
	return open, unconfirmed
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
		if title := a.titleOf(group); !slices.Contains(titles, title) {
			titles = append(titles, title)
		}
	}
	return titles
}

// titleOf words the cases of one group.
func (a *alert) titleOf(cases []*Case) string {
	cases = a.distinct(cases)
	first := a.words(cases[0])
	if n := occurrences(cases); cases[0].isEvent() && first.Plural == "" && n > 1 {
		return fmt.Sprintf("%s (%d times)", first.Title, n)
	}
	var names []string
	for _, c := range cases {
		if name := a.words(c).Name; !c.isEvent() || !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return first.TitleOf(occurrences(cases), names)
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
	switch {
	case a.phase == Summary:
		return []string{bullets("", a.titlesOfParts()), a.nextSteps()}
	case a.phase == Reminder:
		return []string{bullets("", a.titlesByGroup(a.cases)), a.nextSteps()}
	case len(a.ended) > 0, a.phase == Restored:
		return a.closingParagraphs()
	}
	first := a.words(a.cases[0])
	out := []string{cut(first.Detail, maxDetail)}
	if !a.isEvent() && a.to.isBack(a.cases[0]) {
		out = append(out, "This is back, so the last all-clear no longer holds.")
	}
	if cases := a.distinct(a.cases); len(cases) > 1 {
		var titles []string
		for _, c := range cases {
			titles = append(titles, a.titleOf([]*Case{c}))
		}
		out = append(out, bullets("", titles))
	}
	out = append(out, bullets("Because of it:", a.effectLines()))
	if e := a.to.opened(a.cases[0], a.incident); e.Returns >= freeReturns {
		out = append(out, "This keeps coming back, so the all-clear waits until it has been gone for "+human.Span(e.quietTime(a.rule))+".")
	}
	return append(out, a.nextSteps())
}

// nextSteps leads to what ended cases have left behind. The cases of one cause in the archive may belong to several policies, so
// each has its own.
func (a *alert) nextSteps() string {
	var commands []string
	for _, part := range a.all() {
		for _, e := range part.ended {
			commands = append(commands, e.Ending.Next)
		}
	}
	for i, c := range a.cases {
		if !a.isList() && (i == 0 || c.SharesCause && c.Row.Scope == condition.Archive) {
			next := a.words(c).Next
			if c.isEvent() && next != "" && a.project.Name != "" {
				next += " --project " + a.project.Name
			}
			commands = append(commands, next)
		}
	}
	if a.phase == Summary || a.isList() {
		commands = append(commands, "signalbox status")
	}
	var lines []string
	for _, command := range commands {
		if line := nextStep(command); line != "" && len(lines) < maxLines && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// effectLines gives its own next step to an effect that remains when the cause is fixed.
func (a *alert) effectLines() (lines []string) {
	var passing []*Case
	for _, c := range a.effects {
		if words := a.words(c); c.Remains {
			lines = append(lines, words.Title+". "+nextStep(words.Next))
		} else {
			passing = append(passing, c)
		}
	}
	return append(a.titlesByGroup(passing), lines...)
}

func (a *alert) closingParagraphs() []string {
	cases, unconfirmed := a.left()
	evidence := "It does not know which alerts it has sent since then, so those may get no all-clear. Go by this message instead."
	var ended []string
	var ago string
	if len(a.ended) > 0 {
		first := a.ended[0]
		evidence = first.Ending.Detail
		if since := a.to.now.Sub(first.OpenedAt); since >= time.Minute && !first.OpenedAt.IsZero() {
			ago = "It was reported about " + human.RoundedSpan(since) + " ago."
		}
	}
	for i := 0; i < len(a.ended) && len(a.ended)+len(cases) > 1; i++ { // the title may have been cut
		ended = append(ended, a.ended[i].closingTitle())
	}
	// No message follows if these end in time, so this must stay true then.
	passing := "Not over yet, and reported if they last another " + human.Span(recoveryTime) + ":"
	return []string{evidence, bullets("", ended), bullets("Still open:", a.titlesByGroup(cases)), bullets("Not yet known to be over:", unconfirmed),
		bullets(passing, a.titlesByGroup(a.effects)), ago, a.nextSteps()}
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
