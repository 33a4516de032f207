package console

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func copyRoutes() []route {
	return []route{
		show("/copies", copiesPage),
		show("/scrubs", scrubsPage),
		archiveDialog("/scrubs/new", scrubAllForm),
		show("/copies/{key}", contentPage),
		act("/copies/{key}/scrub", scrubContent),
		act("/copies/{key}/mend", mendContent),
		archiveDialog("/copies/{key}/accept", acceptContentForm),
		archiveDialog("/copies/dismiss", dismissContentForm),
		archiveDialog("/copies/{key}/give-up", giveUpForm),
	}
}

// copyVerdicts are in the order of their danger.
var copyVerdicts = []string{"lost", "rotten", "unlisted", "incomplete", "single", "shared", "unread", "unproven", "downloading", "kept", "safe"}

type contentList struct {
	Filters filters
	Rows    list[shape.Content]
	shape.ContentTotals
	Operates bool
}

// contentListPage is what the lists of copies and of scrubs share.
func (v *visit) contentListPage(rows int64) (*page, *contentList, error) {
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, nil, err
	}
	daemon := oneOf("daemon", "Daemon")
	daemon.Options = append(daemon.Options, daemons...)
	l := &contentList{Operates: v.operates(), Filters: v.filters(field{Name: "text", Label: "Name", Kind: "search"}, daemon,
		field{Name: "verdict", Kind: "hidden"}, field{Name: "unsafe", Kind: "hidden"}, field{Name: "missing", Kind: "hidden"})}
	var verdicts []string
	for word := range strings.SplitSeq(v.value("verdict"), ",") {
		verdicts = append(verdicts, shape.VerdictValues(word)...)
	}
	if v.value("verdict") == "" && v.value("unsafe") == "true" {
		verdicts = copyVerdicts[:slices.Index(copyVerdicts, "downloading")]
	}
	var found shape.ContentPage
	q := shape.CopiesQuery{Text: v.value("text"), Daemon: v.chosenDaemon(), Verdict: shape.VerdictList(strings.Join(verdicts, ",")),
		Missing: v.value("missing") == "true", Cursor: v.value("cursor"), Limit: rows}
	err = v.get(apiQuery("/copies", q), &found)
	l.Rows, l.ContentTotals = pageUpTo(v, found.Items, found.NextCursor), found.ContentTotals
	p := &page{Data: l, Live: true, CLI: cli(withFlags("copies list", "daemon", v.value("daemon"), "verdict", v.value("verdict"), "unsafe?", v.value("unsafe"),
		"missing?", v.value("missing"))...)}
	if len(daemons) > 0 {
		p.Actions = v.ifOperates(action{Label: "Rescan", Icon: "rotate-cw", URL: v.url("inventory"), Post: true})
	}
	return p, l, err
}

func copiesPage(v *visit) (*page, error) {
	p, l, err := v.contentListPage(pageRows)
	if err != nil {
		return nil, err
	}
	p.View, p.Title = "copies", "Copies"
	all := 0
	for _, n := range l.Counts {
		all += n
	}
	if all == 0 {
		return p, nil
	}
	p.Tabs = v.verdictTabs(copyVerdicts, l.Counts)
	p.Lead = number(l.Counts["safe"]) + " of " + count(l.Wanted(), "piece") + " of content safe."
	if n := l.Counts["downloading"]; n > 0 {
		p.Lead += " " + count(n, "more is", "more are") + " still downloading."
	}
	if n := l.Counts["kept"]; n > 0 {
		p.Lead += " " + count(n, "more was", "more were") + " deleted at the source, and kept."
	}
	if n := l.Counts["lost"]; n > 0 {
		p.Lead += " " + count(n, "is", "are") + " lost."
	}
	if slices.ContainsFunc(l.Rows.Items, shape.Content.Dismissible) {
		p.Actions = append(p.Actions, v.ifOperates(action{Label: "Dismiss missing…", URL: v.url("copies", "dismiss")})...)
	}
	if n := l.Counts["rotten"]; n > 0 {
		p.Lead += " " + count(n, "has", "have") + " corrupt files."
	}
	p.Lead += " Safe means two intact copies that share neither bytes nor a disk, one verified within " + seconds(l.MaxAgeSeconds) + "."
	return p, nil
}

func scrubsPage(v *visit) (*page, error) {
	p, l, err := v.contentListPage(pageRows / 2) // each has a row for every copy
	if err != nil {
		return nil, err
	}
	if len(l.Rows.Items) > 0 {
		p.Actions = append(p.Actions, v.ifOperates(action{Label: "Scrub everything…", Icon: "shield-check", URL: v.url("scrubs", "new")})...)
	}
	p.View, p.Title, p.Lead = "scrubs", "Scrubs", "A scrub reads every byte of a copy to detect bit rot. Copies made by a job are scrubbed periodically, others on request."
	return p, nil
}

func contentPage(v *visit) (*page, error) {
	key := v.PathValue("key")
	var c shape.Content
	if err := v.get(path("copies", key), &c); fault.Is(err, fault.NotFound) || fault.Is(err, fault.Invalid) {
		return v.findContent(key)
	} else if err != nil {
		return nil, err
	}
	daemons := map[string]bool{}
	for _, x := range c.Copies {
		daemons[x.DaemonID] = true
	}
	here := v.url("copies", c.Key)
	var actions []action
	if c.RestoreJob() != "" {
		actions = append(actions, action{Label: "Restore…", URL: v.url("jobs", c.RestoreJob(), "restore"), Tone: "primary"})
	}
	// A folder can also be repaired from an earlier version, which is listed as other content.
	if len(rottenCopies(c)) == 1 && (len(c.Copies) > 1 || strings.HasPrefix(c.Key, "tree:")) {
		actions = append(actions, action{Label: "Preview repair", URL: here + "/mend", Post: true, Tone: "primary"})
	}
	if slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Online }) {
		actions = append(actions, action{Label: "Scrub now", Icon: "shield-check", URL: here + "/scrub", Post: true})
	}
	if len(c.Copies) > 0 {
		actions = append(actions, action{Label: "Copy to another machine…", Icon: "copy", URL: query(v.url("jobs", "new"), "content", c.Key)})
	}
	if c.Dismissible() {
		actions = append(actions, action{Label: "Dismiss…", URL: query(v.url("copies", "dismiss"), "content", c.Key)})
	}
	if len(daemons) > 1 {
		actions = append(actions, action{Label: "Evict one copy…", Icon: "trash-2", URL: here + "/give-up"})
	}
	actions = v.ifOperates(actions...)
	if strings.HasPrefix(c.Key, "tree:") && len(c.Copies) > 0 {
		actions = append(actions, action{Label: "Snapshots", URL: query(v.url("folders", "snapshots"), "path", c.Name), Link: true})
	}
	return &page{View: "content", Title: c.Name, State: c.Label(), Live: true, Actions: actions,
		Lead:   count(len(c.Copies), "copy", "copies") + " on " + count(len(daemons), "daemon") + ". " + size(c.Bytes) + " in " + count(c.Files, "file") + ".",
		Crumbs: []link{{Label: "Copies", URL: v.url("copies")}}, CLI: cli("copies", "show", c.Key),
		Data: struct {
			shape.Content
			Operates bool
		}{c, v.operates()}}, nil
}

func rottenCopies(c shape.Content) []shape.Copy {
	return slices.DeleteFunc(slices.Clone(c.Copies), func(x shape.Copy) bool { return x.RottenFiles == 0 })
}

// findContent leads from a name or the beginning of a key to its page, or to the list of what it may mean.
func (v *visit) findContent(text string) (*page, error) {
	var found shape.ContentPage
	switch err := v.get(apiQuery("/copies", shape.CopiesQuery{Text: text, Limit: 2}), &found); {
	case err != nil:
		return nil, err
	case len(found.Items) == 0 || found.Items[0].Key == text:
		return nil, fault.New(fault.NotFound, "no daemon has this content: it may have been changed or removed")
	case len(found.Items) == 1:
		return goTo(v.url("copies", found.Items[0].Key)), nil
	}
	return goTo(query(v.url("copies"), "text", text)), nil
}

func (v *visit) chosenDaemon() shape.UUID { return shape.UUID(v.value("daemon")) }

func scrubContent(v *visit) (*page, error) {
	var order shape.ScrubOrder
	err := v.call(http.MethodPost, path("copies", v.PathValue("key"), "scrub"), shape.ScrubRequest{Daemon: v.chosenDaemon()}, &order)
	var names []string
	for _, x := range order.Copies {
		names = append(names, x.Daemon)
	}
	return done(v.back(v.url("copies", v.PathValue("key"))), "Scrubbing on "+strings.Join(names, " and ")+"."), err
}

func scrubAllForm(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	f := &form{Title: "Scrub everything?", Verb: "Scrub", Cancel: v.url("scrubs"),
		Text: []string{"Every byte of every listed copy is read and compared. That changes no file, but keeps the disks busy, perhaps for days."},
		Fields: []field{{Name: "daemon", Label: "On", Kind: "select", Options: append([]option{{Label: "All daemons that are online"}}, daemons...)},
			{Name: "in_hours", Label: "Only within the hours that are set for scrubs", Kind: "checkbox"}}}
	f.Do = func() (*page, error) {
		body := shape.ScrubAllRequest{Daemon: v.chosenDaemon(), InHours: v.value("in_hours") != ""}
		var asked shape.Sweeps
		err := v.call(http.MethodPost, "/copies/scrub", body, &asked)
		var said []string
		for _, d := range asked.Daemons {
			if d.Refusal != nil {
				said = append(said, "Not on "+d.Name+": "+*d.Refusal+".")
			} else {
				said = append(said, "Scrubbing "+count(d.Copies, "copy", "copies")+" on "+d.Name+".")
			}
		}
		return done(f.Cancel, strings.Join(said, " ")), err
	}
	return f, err
}

// dismissContentForm forgets the missing copies of one piece of content, or of all.
func dismissContentForm(v *visit) (*form, error) {
	f := &form{Title: "Dismiss missing copies?", Verb: "Dismiss", Cancel: v.url("copies")}
	var keys, names []string
	err := eachPage(v, "/copies", shape.CopiesQuery{Missing: true, Text: v.value("content")}, func(found []shape.Content) bool {
		for _, c := range found {
			keys, names = append(keys, c.Key), append(names, shape.Qualified(clip(60, c.Name), clip(60, c.Qualifier)))
		}
		return false
	})
	if len(keys) == 0 {
		f.Verb, f.Text = "", []string{"No copy is missing."}
		return f, err
	}
	const shown = 10
	if len(names) > shown {
		names = append(names[:shown], "and "+number(len(names)-shown)+" more")
	}
	f.Text = []string{strings.Join(names, ", ") + ".", "Copies that are gone, lack files or are unlisted are forgotten, and their alerts end. No file is changed."}
	// What goes missing while the form is open must not be dismissed unseen.
	seen := fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(keys, " "))))
	f.Fields = []field{{Name: "content", Kind: "hidden", Value: v.value("content")}, {Name: "seen", Kind: "hidden", Value: seen}}
	f.Do = func() (*page, error) {
		if v.value("seen") != seen {
			return nil, fault.New(fault.Conflict, "what is missing has changed meanwhile; open this form again")
		}
		for _, key := range keys {
			if err := v.call(http.MethodPost, path("copies", key, "dismiss"), nil, nil); err != nil {
				return nil, err
			}
		}
		return done(f.Cancel, "Dismissed "+count(len(keys), "piece")+" of content."), nil
	}
	return f, err
}

func mendContent(v *visit) (*page, error) {
	var made shape.MendPreview
	err := v.call(http.MethodPost, path("copies", v.PathValue("key"), "mend"), shape.RepairRequest{Daemon: v.chosenDaemon()}, &made)
	return goTo(v.url("previews", made.ID)), err
}

// giveUpForm offers the copies that may go: those for which a job has verified another.
func giveUpForm(v *visit) (*form, error) {
	var c shape.Content
	if err := v.get(path("copies", v.PathValue("key")), &c); err != nil {
		return nil, err
	}
	what := field{Name: "what", Label: "Which copy", Kind: "radio", Required: true}
	var unproven []action
	for _, kept := range c.Copies {
		if !kept.Complete || kept.RottenFiles > 0 {
			continue
		}
		proofs, err := v.proofsFor(c, kept)
		if err != nil {
			return nil, err
		}
		if what.Options = append(what.Options, proofs...); len(proofs) == 0 {
			unproven = append(unproven, action{Label: "Adopt on " + clip(30, kept.Daemon) + "…",
				URL: query(v.url("jobs", "new"), "what", whatOf(kept.DaemonID, kept.ResourceID), "operation", "adopt")})
		}
	}
	f := &form{Title: "Evict one copy of " + clip(80, c.Name), View: "give-up", Data: unproven, Cancel: v.url("copies", c.Key),
		Text: []string{"A copy is evicted only when a job has verified the one that stays."}}
	if len(what.Options) == 0 {
		return f, nil
	}
	f.Verb, f.Text = "Preview", append(f.Text, "The preview changes nothing.")
	if len(what.Options) == 1 {
		what.Value = what.Options[0].Value
	}
	more := giveUpFields()
	more[1].Advanced, more[2].Advanced = true, true
	f.Fields = append([]field{what, {Name: "operation", Kind: "hidden", Value: "evict"}, {Name: "key", Kind: "hidden", Value: c.Key}}, more...)
	f.takeQuery(v)
	f.Do = func() (*page, error) { return previewJob(v) }
	return f, nil
}

// proofsFor are the copies that may go for the one that is kept, each with the newest job that allows it.
func (v *visit) proofsFor(c shape.Content, kept shape.Copy) (choices []option, err error) {
	others := slices.DeleteFunc(slices.Clone(c.Copies), func(x shape.Copy) bool { return x.DaemonID == kept.DaemonID })
	if len(others) == 0 {
		return nil, nil
	}
	err = eachPage(v, "/jobs", shape.JobsQuery{State: "completed", Daemon: shape.UUID(kept.DaemonID)}, func(jobs []shape.Job) bool {
		for _, j := range jobs {
			others = slices.DeleteFunc(others, func(x shape.Copy) bool {
				proves := j.Committed && j.Source != nil && j.Target != nil && j.Target.DaemonID == kept.DaemonID &&
					(j.Operation == "adopt" && j.ResourceID == kept.ResourceID ||
						j.Operation == "transfer" && j.Source.DaemonID == x.DaemonID && j.ResourceID == x.ResourceID)
				if proves {
					choices = append(choices, option{Value: j.ID + "/" + whatOf(x.DaemonID, x.ResourceID), Label: "Evict the copy on " + x.Daemon,
						Help: "The one on " + kept.Daemon + " stays, and is verified again first."})
				}
				return proves
			})
		}
		return len(others) == 0
	})
	return choices, err
}
