package console

import (
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// The {id} is that of a policy, which is also that of its folder.
func largeChangeRoutes() []route {
	return []route{
		show("/folders/{id}/large-change", about((*visit).heldChanges, largeChangePage)),
		act("/folders/{id}/large-change/restore", about((*visit).heldChanges, undoLargeChange)),
		archiveDialog("/folders/{id}/large-change/approve", approveChangeForm),
	}
}

// changesShown is how many files the page names before its button.
const changesShown = 8

// heldChanges has one for each directory, since a decision reaches all its destinations.
func (v *visit) heldChanges() (all []shape.HeldRefresh, err error) {
	err = eachPage(v, v.policyPath("plan"), shape.PolicyPlanQuery{Verdict: "unmet"}, func(unmet []shape.PolicyDecision) bool {
		for _, d := range unmet {
			for _, h := range d.Held {
				if !slices.ContainsFunc(all, func(other shape.HeldRefresh) bool { return other.Path == h.Path }) {
					all = append(all, h)
				}
			}
		}
		return false
	})
	return all, err
}

type largeChange struct {
	Steps  []changeStep
	Chosen changeStep
	// Undone is all that a restore takes back. Later is what came after the last step, and may well be the user's work.
	Undone, Later       *fileList
	UndoneURL, LaterURL string
	Unreadable          string // why the backup cannot be asked
	Restore, Approve    []action
}

type changeStep struct {
	shape.ChangeStep
	IsChosen, IsUndone    bool
	ChooseURL, ChangesURL string
}

// largeChangePage proposes the state before the first step. Only the user knows which steps were theirs, and that one leaves no damage.
func largeChangePage(v *visit, all []shape.HeldRefresh) (_ *page, err error) {
	if len(all) == 0 {
		return done(v.url("folders"), "That large change no longer waits for a decision."), nil
	}
	h := all[max(0, slices.IndexFunc(all, func(h shape.HeldRefresh) bool { return h.Path == v.lines("path") }))]
	c := &largeChange{}
	p := &page{View: "large-change", Data: c, Title: h.Path, State: "held", HasFileNames: true, Crumbs: []link{{Label: "Folders", URL: v.url("folders")}},
		Lead: "Many files were replaced or removed at once. Ransomware looks like this, so the backup keeps the earlier files until you decide."}
	for i := 0; i < len(all) && len(all) > 1; i++ {
		p.Tabs = append(p.Tabs, link{Label: all[i].Path, URL: query(v.here(), "path", all[i].Path), Current: all[i].Path == h.Path})
	}
	changesURL := func(since shape.Time, until any) string {
		return query(v.url("folders", "changes"), "path", h.Path, "daemon", h.DaemonID, "since", exactTime(since), "as_of", exactTime(until))
	}
	chosen := max(0, slices.IndexFunc(h.Steps, func(s shape.ChangeStep) bool { return exactTime(s.Before) == v.value("before") }))
	for i, s := range h.Steps {
		c.Steps = append(c.Steps, changeStep{s, i == chosen, i >= chosen, query(v.here(), "path", h.Path, "before", exactTime(s.Before)), changesURL(s.Before, s.After)})
	}
	c.Chosen = c.Steps[chosen]
	last := h.Steps[len(h.Steps)-1]
	c.UndoneURL, c.LaterURL = changesURL(c.Chosen.Before, nil), changesURL(last.After, nil)
	c.Approve = v.ifOperates(action{Label: "Keep the change…", URL: query(v.here()+"/approve", "path", h.Path, "change", h.PreviewID)})

	changesSince := func(t shape.Time) (*fileList, error) {
		return v.fileList("changes", shape.SnapshotChangesQuery{Since: shape.Timestamp(exactTime(t)),
			SnapshotsQuery: shape.SnapshotsQuery{BackupPath: shape.BackupPath{Path: h.Path, Daemon: shape.UUID(h.DaemonID)}, Limit: changesShown}})
	}
	if c.Undone, err = changesSince(c.Chosen.Before); err == nil {
		c.Later, err = changesSince(last.After)
	}
	if fault.Is(err, fault.Unavailable) {
		c.Unreadable = v.folderNames().inText(fault.Message(err))
		return p, nil
	}
	c.Restore = v.ifOperates(action{Label: "Restore my files", Tone: "primary", Post: true,
		URL: query(v.here()+"/restore", "path", h.Path, "daemon", h.DaemonID, "as_of", exactTime(c.Chosen.Before))})
	return p, err
}

// undoLargeChange refuses a page that was left open, because its button would take back all the work since.
func undoLargeChange(v *visit, all []shape.HeldRefresh) (*page, error) {
	if !slices.ContainsFunc(all, func(h shape.HeldRefresh) bool {
		return h.Path == v.lines("path") && slices.ContainsFunc(h.Steps, func(s shape.ChangeStep) bool { return exactTime(s.Before) == v.value("as_of") })
	}) {
		return nil, fault.New(fault.Conflict, "that large change no longer waits for a decision, so nothing was restored")
	}
	return v.createRestore(shape.NewRestore{Path: v.lines("path"), From: shape.UUID(v.value("daemon")), AsOf: shape.Timestamp(v.value("as_of")),
		Delete: true, Start: true, Approve: true})
}

// approveChangeForm approves what the page before it has shown, and no later damage.
func approveChangeForm(v *visit) (*form, error) {
	return &form{Title: "Keep the change?", Verb: "Keep the change", Danger: true, Cancel: v.url("folders", v.PathValue("id"), "large-change"),
		Text: []string{"The copy of " + v.value("path") + " follows the change, at all its destinations. The earlier files become old versions, which can expire.",
			"Open a few of your files first, to see that they are intact."},
		Do: func() (*page, error) {
			body := shape.RefreshApproval{Previews: []shape.UUID{shape.UUID(v.value("change"))}}
			return done(v.url("folders"), "Approved. The copy follows the change."), v.call(http.MethodPost, v.policyPath("approve"), body, nil)
		}}, nil
}
