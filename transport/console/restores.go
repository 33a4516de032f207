package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

const restoresRoute = "/archive/restores"

func restoreRoutes() []route {
	return []route{
		archiveDialog("/folders/restore", restoreForm),
		show("/restores/{id}", restorePage),
		act("/restores/{id}/start", startRestore),
		archiveDialog("/restores/{id}/undo", undoRestoreForm),
	}
}

func restoreForm(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	names := v.folderNames()
	for i := range daemons {
		daemons[i].Label = names.inText(daemons[i].Label)
	}
	f := &form{Title: "Restore", Verb: "Preview", Cancel: v.url("folders"),
		Text: []string{"The preview changes no file. What a restore replaces is kept, so you can undo it."},
		Fields: []field{{Name: "path", Label: "Folder or file", Value: v.lines("path"), Required: true, Help: "To restore only a part, add its path."},
			{Name: "as_of", Label: "As of", Value: v.typedAsOf(), Placeholder: "2026-06-01 14:30",
				Help: "A date or time in your time zone, " + words(v.zone().String()) + ", or yesterday. Leave empty for the latest version."},
			{Name: "beside", Label: "Restore into a new directory, and replace nothing", Kind: "checkbox"},
			{Name: "delete", Label: "Also move the files that did not exist then to the trash", Kind: "checkbox"},
			{Name: "daemon", Label: "From", Kind: "select", Options: append([]option{{Label: "Any copy"}}, daemons...), Value: v.value("daemon"), Advanced: true},
			{Name: "to", Label: "To", Kind: "select", Options: append([]option{{Label: "The source"}}, daemons...), Advanced: true},
			{Name: "root", Label: "Content root there", Advanced: true}}}
	f.Do = func() (*page, error) {
		at, err := v.asOf()
		if err != nil {
			return nil, err
		}
		return v.createRestore(shape.NewRestore{Path: v.lines("path"), AsOf: at, From: shape.UUID(v.value("daemon")), To: shape.UUID(v.value("to")),
			Root: v.value("root"), Beside: v.value("beside") != "", Delete: v.value("delete") != ""})
	}
	return f, err
}

func (v *visit) createRestore(body shape.NewRestore) (*page, error) {
	var made shape.Restore
	err := v.call(http.MethodPost, restoresRoute, body, &made)
	return goTo(v.url("restores", made.ID)), err
}

func restorePage(v *visit) (*page, error) {
	var r struct {
		shape.Restore
		Backups []shape.Folder // of the directories that it has changed
	}
	if err := v.get(restoresRoute+path(v.PathValue("id")), &r.Restore); err != nil {
		return nil, err
	}
	names := v.folderNames()
	if r.Error != nil {
		*r.Error = names.inText(*r.Error)
	}
	for i := range r.Warnings {
		r.Warnings[i] = names.inText(r.Warnings[i])
	}
	here, all := v.url("restores", r.ID), r.Sum()
	p := &page{View: "restore", Data: &r, Title: "Restore " + r.Path[strings.LastIndex(strings.TrimRight(r.Path, "/"), "/")+1:], Live: true, HasFileNames: true,
		Crumbs: []link{{Label: "Folders", URL: v.url("folders")}}}
	switch r.State {
	case "previewed":
		p.Lead = "Nothing has changed yet. What the restore replaces or removes is kept, so you can undo it."
		if all.Files() == 0 {
			p.Lead = "These files equal the backup already. For an earlier state, choose an older version."
		}
		if all.Files()+all.Touched > 0 {
			p.Actions = v.ifOperates(action{Label: "Restore", Tone: "primary", URL: here + "/start", Post: true})
		}
	case "failed":
		p.Actions = v.ifOperates(action{Label: "Retry", Icon: "rotate-cw", URL: here + "/start", Post: true}, action{Label: "Undo…", URL: here + "/undo"})
	case "running", "completed":
		p.Actions = v.ifOperates(action{Label: "Undo…", URL: here + "/undo"})
	}
	if r.State != "completed" {
		return p, nil
	}
	err := v.get(foldersRoute, &r.Backups)
	r.Backups = slices.DeleteFunc(r.Backups, func(f shape.Folder) bool {
		return !slices.ContainsFunc(r.Parts, func(p shape.RestorePart) bool { return strings.HasPrefix(p.Into+"/", f.From.String()+"/") })
	})
	return p, err
}

func startRestore(v *visit) (*page, error) {
	id := v.PathValue("id")
	return goTo(v.url("restores", id)), v.call(http.MethodPost, restoresRoute+path(id, "start"), nil, nil)
}

func undoRestoreForm(v *visit) (*form, error) {
	id := v.PathValue("id")
	return &form{Title: "Undo the restore", Verb: "Undo", Cancel: v.url("restores", id),
		Text: []string{"This changes the files in the directory: those that the restore replaced or removed come back, and those that it brought " +
			"move to the trash, which is .archive-control/restores there."},
		Do: v.sending(http.MethodPost, restoresRoute+path(id, "undo"), goTo(v.url("restores", id)))}, nil
}
