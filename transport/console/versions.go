package console

import (
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

type versionList struct {
	Filters  filters
	Rows     list[shape.FileVersion]
	Unasked  []string
	Path     string
	Operates bool
}

func versionsPage(v *visit) (*page, error) {
	l := &versionList{Path: v.value("path"), Operates: v.operates(),
		Filters: v.filters(field{Name: "path", Label: "Folder or file", Kind: "search", Placeholder: "photos/2026"})}
	p := &page{View: "versions", Title: "Versions", Data: l, Crumbs: []link{{Label: "Copies", URL: v.url("copies")}},
		Lead: "Backups keep the files that they replace or remove. Enter the path of a file, a folder or a whole directory."}
	if l.Path == "" {
		return p, nil
	}
	p.CLI = cli("versions", "list", l.Path)
	var found shape.VersionPage
	err := v.get(apiQuery("/archive/versions", shape.VersionsQuery{Path: l.Path, Cursor: shape.IndexCursor(v.value("cursor")), Limit: pageRows}), &found)
	if field, why := fault.FieldOf(err); field == "path" {
		p.Lead, l.Path = sentence(why), ""
		return p, nil
	}
	l.Rows, l.Unasked = pageUpTo(v, found.Items, found.NextCursor), found.Unasked
	p.Lead = count(found.Total, "old version") + ", " + size(found.TotalBytes) + "."
	p.Lead += " The latest backup is not listed, and can be restored too."
	p.Actions = v.ifOperates(action{Label: "Restore all…", Tone: "primary", URL: query(v.url("versions", "restore"), "path", l.Path)})
	return p, err
}

func restoreVersionForm(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	f := &form{Title: "Restore", Verb: "Preview", Cancel: query(v.url("versions"), "path", v.value("path")),
		Text: []string{"The preview changes no file. What a restore replaces is kept, so you can undo it."},
		Fields: []field{{Name: "path", Label: "Folder or file", Required: true, Help: "To restore only a part, add its path."},
			{Name: "as_of", Label: "As of", Placeholder: "2026-06-01", Help: "A date or time in UTC, or yesterday. Leave empty for the latest version."},
			{Name: "beside", Label: "Restore into a new directory beside the folder", Kind: "checkbox"},
			{Name: "delete", Label: "Also take away the files that did not exist then", Kind: "checkbox"},
			{Name: "from", Label: "From", Kind: "select", Options: append([]option{{Label: "Any copy"}}, daemons...), Advanced: true},
			{Name: "to", Label: "To", Kind: "select", Options: append([]option{{Label: "The source"}}, daemons...), Advanced: true},
			{Name: "root", Label: "Content root there", Advanced: true}}}
	f.takeQuery(v)
	f.Do = func() (*page, error) {
		body := shape.NewRestore{Path: v.value("path"), From: shape.UUID(v.value("from")), To: shape.UUID(v.value("to")), Root: v.value("root"),
			Beside: v.value("beside") != "", Delete: v.value("delete") != ""}
		if text := v.value("as_of"); text != "" {
			at, err := input.AsOfNear(text, v.c.Clock.Now().UTC())
			if err != nil {
				return nil, fault.Field("as_of", "must be yesterday, a date such as 2026-06-01, or a time such as 2026-06-01 14:30")
			}
			body.AsOf = shape.At(at)
		}
		var made shape.Restore
		if err := v.call(http.MethodPost, "/archive/restores", body, &made); err != nil {
			return nil, err
		}
		return goTo(v.url("restores", made.ID)), nil
	}
	return f, err
}

func restorePage(v *visit) (*page, error) {
	var r shape.Restore
	if err := v.get(path("archive", "restores", v.PathValue("id")), &r); err != nil {
		return nil, err
	}
	here, all := v.url("restores", r.ID), r.Sum()
	p := &page{View: "restore", Data: &r, Title: "Restore " + r.Path, Live: true, Crumbs: []link{{Label: "Versions", URL: query(v.url("versions"), "path", r.Path)}}}
	switch r.State {
	case "previewed":
		p.Lead = "Nothing has changed yet. What the restore replaces or removes is kept, so you can undo it."
		if all.Files() == 0 {
			p.Lead = "These files equal the backup already. For an earlier state, choose one of the old versions."
		}
		if all.Files()+all.Touched > 0 {
			p.Actions = v.ifOperates(action{Label: "Restore", Tone: "primary", URL: here + "/start", Post: true})
		}
	case "failed":
		p.Actions = v.ifOperates(action{Label: "Retry", Icon: "rotate-cw", URL: here + "/start", Post: true}, action{Label: "Undo…", URL: here + "/undo"})
	case "running", "completed":
		p.Actions = v.ifOperates(action{Label: "Undo…", URL: here + "/undo"})
	}
	return p, nil
}

func startRestore(v *visit) (*page, error) {
	id := v.PathValue("id")
	return goTo(v.url("restores", id)), v.call(http.MethodPost, path("archive", "restores", id, "start"), nil, nil)
}

func undoRestoreForm(v *visit) (*form, error) {
	id := v.PathValue("id")
	return &form{Title: "Undo the restore", Verb: "Undo", Cancel: v.url("restores", id),
		Text: []string{"This changes the files in the directory: those that the restore replaced or removed come back, and those that it brought " +
			"move to .archive-control/restores there."},
		Do: func() (*page, error) {
			return goTo(v.url("restores", id)), v.call(http.MethodPost, path("archive", "restores", id, "undo"), nil, nil)
		}}, nil
}
