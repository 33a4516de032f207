package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/term"
	"signalbox/transport/api/shape"
)

func previewRoutes() []route {
	return []route{act("/previews", previewJob), show("/previews/{id}", previewPage)}
}

// previewView is a preview with the names of what it is about.
type previewView struct {
	shape.Preview
	Asked                shape.PreviewRequest
	Name, Source, Target string
	ByDigests            bool // it belongs to no torrent

	Tree    *planTree
	Notable []shape.PlannedFile // left out, or gone at the source: never hidden in a folder
	More    bool                // of those
}

func (v *visit) readPreview(id string) (*previewView, error) {
	p := &previewView{}
	if err := v.get(path("job-previews", id), &p.Preview); err != nil {
		return nil, err
	}
	if p.Request == nil {
		return nil, fault.New(fault.Conflict, "this preview cannot be read any more: make a new one")
	}
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, err
	}
	p.Asked = *p.Request
	p.ByDigests = p.dropWarning(term.CodeByDigests) // every plain directory gets it: as a warning, it would teach people to skip the others
	p.Source, p.Target = labelOf(daemons, p.Asked.SourceID), labelOf(daemons, p.Asked.TargetID)
	if p.JobID == nil {
		p.Name, err = v.resourceName(p.Asked.SourceID, p.Asked.ResourceID)
		return p, err
	}
	var j jobRow
	err = v.getIfAllowed(path("jobs", p.JobID), &j)
	p.Name = j.Name()
	return p, err
}

// dropWarning takes the warning with that code away, and reports whether there was one.
func (p *previewView) dropWarning(code string) bool {
	i := slices.Index(p.WarningCodes, code)
	if i >= 0 {
		p.Warnings, p.WarningCodes = slices.Delete(p.Warnings, i, i+1), slices.Delete(p.WarningCodes, i, i+1)
	}
	return i >= 0
}

func (p *previewView) givesUp() bool { return p.Operation == "evict" || p.Asked.EvictAfter }

// plan is the verb on the button, and what pressing it does.
func (p *previewView) plan() (verb string, text []string) {
	s := p.Summary
	what := p.Name
	if p.Planned() {
		what += " (" + count(s.Requested, "file") + ", " + size(s.RequestedBytes) + ")"
	}
	switch {
	case p.Operation == "adopt":
		verb, text = "Adopt", []string{"Verify and adopt " + what + " on " + p.Target + "."}
	case p.Operation == "evict":
		verb, text = "Evict", []string{"Evict " + what + " on " + p.Source + ", and keep it on " + p.Target + "."}
	case p.Asked.Mend:
		verb, text = "Repair", []string{"Replace the corrupt files of " + p.Name + " on " + p.Target + " from " + p.Source + ".", "The corrupt files stay in the trash."}
	case s.Refresh != nil:
		verb, text = "Refresh", []string{"Make " + what + " on " + p.Target + " equal to the one on " + p.Source + ".", "Old versions stay in the trash."}
	case p.Asked.EvictAfter:
		verb, text = "Move", []string{"Move " + what + " from " + p.Source + " to " + p.Target + "."}
	default:
		verb, text = "Copy", []string{"Copy " + what + " from " + p.Source + " to " + p.Target + ".", "The source stays as it is."}
	}
	if p.givesUp() {
		when := "at once"
		if p.Asked.RetentionSeconds > 0 {
			when = "after " + seconds(p.Asked.RetentionSeconds) + ". Until then you can restore them"
		}
		text = append(text, "Once the copy on "+p.Target+" is verified, the files on "+p.Source+" go to the trash and are deleted "+when+".")
	}
	if s.LeftOut > 0 && p.State == "passed" {
		text = append(text, count(s.LeftOut, "file is", "files are")+" left out.")
	}
	return verb, text
}

// Status is the state in the words of the page.
func (p *previewView) Status() string {
	switch {
	case p.Started:
		return "started"
	case p.WantsConsent():
		return "needs consent"
	}
	return cmp.Or(map[string]string{"passed": "ready", "failed": "refused"}[p.State], p.State)
}

func previewPage(v *visit) (*page, error) {
	p, err := v.readPreview(v.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if p.WantsConsent() { // the refusal names the same files
		p.dropWarning(term.CodeLeftOut)
	}
	if p.Planned() {
		if err := v.readPlan(p); err != nil {
			return nil, err
		}
	}
	verb, text := p.plan()
	out := &page{View: "preview", Data: p, Title: "Preview: " + p.Name, State: p.Status(), Lead: strings.Join(text, " "), Live: true, Assets: archiveStyle,
		Crumbs: []link{{Label: "Jobs", URL: v.url("jobs")}}, CLI: cli("jobs", "preview", "show", p.ID)}
	asked := v.URL.Query()
	asked.Del("folder")
	asked.Del("cursor")
	if form := v.url("jobs", "new"); asked.Has("what") && !p.Started && (p.Operation != "evict" || asked.Has("key")) {
		if p.Operation == "evict" {
			form = v.url("copies", asked.Get("key"), "give-up")
		}
		out.Actions = v.ifOperates(action{Label: "Change…", Icon: "pencil", URL: withQuery(form, asked)})
	}
	switch {
	case p.JobID != nil:
		out.Actions = []action{{Label: "View job", URL: v.url("jobs", p.JobID), Link: true}}
	case p.State == "passed" && !p.Started:
		out.Actions = append(out.Actions, v.ifOperates(action{Label: verb + "…", Icon: "play", Tone: "primary", URL: query(v.url("jobs", "new"), "preview", p.ID)})...)
	case p.WantsConsent() && asked.Has("what"): // the next preview names them again before anything starts
		asked.Set("leave_out", "true")
		out.Actions = append(out.Actions, v.ifOperates(action{Label: "Preview without them", Post: true, Tone: "primary", URL: withQuery(v.url("previews"), asked)})...)
	}
	return out, nil
}

func (v *visit) readPlan(p *previewView) (err error) {
	var notable shape.Page[shape.PlannedFile]
	q := shape.PreviewFilesQuery{Change: "left_out,gone", Limit: pageRows}
	if err := v.get(apiQuery(path("job-previews", p.ID, "files"), q), &notable); err != nil {
		return err
	}
	p.Notable, p.More = notable.Items, notable.NextCursor != nil
	p.Tree, err = v.planTree(p.ID)
	return err
}

func startJobForm(v *visit, id string) (*form, error) {
	p, err := v.readPreview(id)
	if err != nil {
		return nil, err
	}
	verb, text := p.plan()
	f := &form{Title: verb + " " + clip(80, p.Name) + "?", Text: text, Verb: verb, Danger: p.givesUp(), Cancel: v.url("previews", p.ID)}
	for _, w := range p.Warnings {
		f.Text = append(f.Text, "Warning: "+sentence(inPageTerms(w)))
	}
	if p.givesUp() {
		f.Confirm = nameToType(p.Name)
	}
	f.Do = func() (*page, error) {
		var j shape.Job
		err := v.call(http.MethodPost, "/jobs", shape.NewJob{PreviewID: shape.UUID(p.ID)}, &j)
		return done(v.url("jobs", j.ID), "The job has started."), err
	}
	return f, nil
}
