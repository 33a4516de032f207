package console

import (
	"cmp"
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const foldersRoute = "/archive/folders"

func folderRoutes() []route {
	return []route{
		show("/folders", foldersPage),
		dialog("/folders/new", askingAgain(newFolderForm)),
		archiveDialog("/folders/{id}/settings", aboutStored("/archive/policies", folderSettingsForm)),
		act("/folders/check", checkFolders),
		{path: "/folders/progress", post: folderProgressPage},
	}
}

type folderList struct {
	Rows     list[shape.Folder]
	Operates bool
}

func foldersPage(v *visit) (*page, error) {
	var rows []shape.Folder
	if err := v.get(foldersRoute, &rows); err != nil {
		return nil, err
	}
	p := &page{View: "folders", Data: folderList{pageOfAll(v, rows), v.operates()}, Title: "Folders", Live: true, HasFileNames: true,
		CLI: cli("folders", "list")}
	if v.may(http.MethodPost, daemonInviteRoute) {
		p.Actions = []action{{Label: "Back up a directory…", Icon: "plus", URL: v.url("folders", "new"), Tone: "primary"}}
	}
	if len(rows) == 0 {
		return p, nil
	}
	safe := slices.DeleteFunc(slices.Clone(rows), func(f shape.Folder) bool { return f.State != "safe" })
	p.Lead = number(len(safe)) + " of " + count(len(rows), "backup") + " safe."
	p.Actions = append(p.Actions, v.ifOperates(action{Label: "Check now", Icon: "rotate-cw", URL: v.url("folders", "check"), Post: true})...)
	return p, nil
}

func checkFolders(v *visit) (*page, error) {
	var rows []shape.Folder
	err := v.call(http.MethodPost, foldersRoute+"/check", nil, &rows)
	return done(v.url("folders"), "The directories whose machines are online were checked."), err
}

// newFolderForm proposes the machines and the destination of the latest backup.
func newFolderForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, daemonInviteRoute); err != nil {
		return nil, err
	}
	var rows []shape.Folder
	if err := v.get(foldersRoute, &rows); err != nil {
		return nil, err
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	var last shape.Folder
	if len(rows) > 0 {
		last = rows[len(rows)-1]
	}
	return &form{Title: "Back up a directory", Verb: "Continue", Cancel: v.url("folders"),
		Text: []string{"The copy is plain files. It follows your edits, and old versions are kept."},
		Fields: []field{
			{Name: "from.path", Label: "Directory", Placeholder: "/home/ana/Documents", Required: true},
			{Name: "from.machine", Label: "Its machine", Value: last.From.Machine, Placeholder: "desk", Required: true, Help: "A name for the computer, such as its host name."},
			{Name: "to.path", Label: "Destination", Value: last.To.Path, Placeholder: "/mnt/backup", Required: true,
				Help: "An existing directory on another disk. The copy goes to MACHINE/DIRECTORY in it."},
			{Name: "to.machine", Label: "Machine of the destination", Value: last.To.Machine, Placeholder: "nas", Help: "Leave empty for the same machine."},
			{Name: "max_away_seconds", Label: "The destination may be away for", Help: "Such as 30d, for a disk that is usually unplugged."},
			addressField(address, "each machine")},
		Do: v.beginFolder}, nil
}

type folderSetup struct {
	shape.FolderSetup
	Request  shape.NewFolder
	Progress string // the URL that continues it
	Problem  string

	// The server keeps no link, so the page sends these back with each check.
	Reach reach
	Joins []folderJoin
}

// folderJoin is the command for one machine.
type folderJoin struct{ Machine, Command string }

// continueFolder takes a setup as far as it goes. Its form and its progress have the same fields.
func (v *visit) continueFolder() (*page, *folderSetup, error) {
	s := &folderSetup{Request: shape.NewFolder{
		From:          shape.Directory{Machine: v.value("from.machine"), Path: v.value("from.path")},
		To:            shape.Directory{Machine: cmp.Or(v.value("to.machine"), v.value("from.machine")), Path: v.value("to.path")},
		SeparateDisks: v.value("separate_disks") != "",
	}}
	a, maxAway := amounts{v: v}, v.value("max_away_seconds")
	if maxAway != "" {
		s.Request.MaxAwaySeconds = new(a.seconds("max_away_seconds"))
	}
	if a.err != nil {
		return nil, nil, a.err
	}
	from, to := s.Request.From, s.Request.To
	s.Progress = query(v.url("folders", "progress"), "from.machine", from.Machine, "from.path", from.Path, "to.machine", to.Machine, "to.path", to.Path,
		"separate_disks", tickedIf(s.Request.SeparateDisks), "max_away_seconds", maxAway)
	p := &page{View: "folder-setup", Data: s, Title: "Back up " + from.Path, CLI: cli("folders", "add", from.String(), "--to", to.String()),
		Crumbs: []link{{Label: "Folders", URL: v.url("folders")}}}
	if maxAway != "" {
		p.CLI = cli("folders", "add", from.String(), "--to", to.String(), "--max-away", maxAway)
	}
	return p, s, v.call(http.MethodPost, foldersRoute, s.Request, &s.FolderSetup)
}

func (v *visit) beginFolder() (*page, error) {
	p, s, err := v.continueFolder()
	if err != nil {
		return nil, err
	}
	var machines []string
	invited, links := map[string][]shape.AwaitedDaemon{}, map[string]string{}
	for _, d := range s.Waiting {
		if d.ID != nil {
			continue
		}
		var inv shape.DaemonInvitation
		if err := v.call(http.MethodPost, daemonInviteRoute, shape.NewDaemonInvitation{Name: d.Name, Address: v.value("address")}, &inv); err != nil {
			return nil, err
		}
		s.Reach = reach{URL: v.value("address"), Loopback: inv.LocalOnly && s.Request.From.Machine != s.Request.To.Machine}
		machine := d.Directory.Machine
		if invited[machine] = append(invited[machine], d); links[machine] == "" {
			machines, links[machine] = append(machines, machine), inv.Link
		}
	}
	for _, machine := range machines {
		var words []any
		for _, word := range shape.JoinArguments(links[machine], invited[machine]...) {
			words = append(words, word)
		}
		s.Joins = append(s.Joins, folderJoin{machine, cli(words...)})
	}
	return p, nil
}

// folderProgressPage shows a refusal in its place, because an error page would not reach the part of the page that polls.
func folderProgressPage(v *visit) (*page, error) {
	p, s, err := v.continueFolder()
	if fault.Is(err, fault.Conflict) {
		s.Problem = sentence(fault.Message(err))
	} else if err != nil {
		return nil, err
	}
	if s.Problem == "" && len(s.Waiting) == 0 {
		return p, nil
	}
	s.Reach = reach{URL: v.PostForm.Get("loopback"), Loopback: v.PostForm.Has("loopback")}
	machines, commands := v.PostForm["join.machine"], v.PostForm["join.command"]
	for i := range min(len(machines), len(commands)) {
		s.Joins = append(s.Joins, folderJoin{machines[i], commands[i]})
	}
	return p, nil
}
