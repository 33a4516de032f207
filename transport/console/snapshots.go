package console

import (
	"net/http"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const (
	snapshotsRoute = "/archive/snapshots"
	downloadRoute  = snapshotsRoute + "/download"
)

// snapshotRoutes are not live, because each of them asks a destination.
func snapshotRoutes() []route {
	return []route{
		show("/folders/snapshots", snapshotsPage),
		show("/folders/changes", changesPage),
		show("/folders/files", filesPage),
		show("/folders/search", fileSearchPage),
		show("/folders/versions", versionsPage),
		show("/folders/download", func(v *visit) (*page, error) { return v.pass(downloadRoute) }),
	}
}

// backupView is a place in a backup. Its links stay at the destination that was read.
type backupView struct {
	shape.BackupPlace
	v *visit
}

// URL leads to a page about a path below the directory. asOf is a time or nil.
func (b backupView) URL(page, below string, asOf any) string {
	return query(b.v.url("folders", page), "path", b.FullPath(below), "daemon", b.DaemonID, "as_of", exactTime(asOf))
}

// Open leads into a directory, or to the versions of a file.
func (b backupView) Open(f shape.SnapshotFile) string {
	if f.Kind == "directory" {
		return b.URL("files", f.Path, f.AsOf)
	}
	return b.URL("versions", f.Path, nil)
}

// Actions get one version back.
func (b backupView) Actions(f shape.SnapshotFile) (actions []action) {
	if f.Kind == "file" && b.v.may(http.MethodGet, downloadRoute) {
		actions = append(actions, action{Label: "Download", URL: b.URL("download", f.Path, f.AsOf), Link: true})
	}
	return append(actions, b.v.ifOperates(action{Label: "Restore…", URL: b.URL("restore", f.Path, f.AsOf)})...)
}

// page has the title, the way up and the tabs. Going up keeps asOf.
func (b backupView) page(view string, data any, asOf *shape.Time) *page {
	p := &page{View: view, Data: data, Title: b.Directory, HasFileNames: true, Crumbs: []link{{Label: "Folders", URL: b.v.url("folders")}}}
	if b.Path != "" {
		above := ""
		for name := range strings.SplitSeq(b.Path, "/") {
			p.Crumbs = append(p.Crumbs, link{Label: p.Title, URL: b.URL("files", above, asOf)})
			p.Title, above = name, strings.TrimPrefix(above+"/"+name, "/")
		}
	}
	for _, tab := range [][2]string{{"Files", "files"}, {"Snapshots", "snapshots"}, {"Search", "search"}} {
		p.Tabs = append(p.Tabs, link{Label: tab[0], URL: b.URL(tab[1], b.Path, nil), Current: tab[1] == b.v.URL.Path[len(Prefix+"/folders/"):]})
	}
	return p
}

// backupView puts the warnings in the page's words.
func (v *visit) backupView(place shape.BackupPlace) backupView {
	if len(place.Warnings) > 0 {
		names := v.folderNames()
		for i, warning := range place.Warnings {
			place.Warnings[i] = names.inText(warning)
		}
	}
	return backupView{place, v}
}

// snapshotsQuery does not trim the path, since a name may end with a space.
func (v *visit) snapshotsQuery() shape.SnapshotsQuery {
	return shape.SnapshotsQuery{BackupPath: shape.BackupPath{Path: v.lines("path"), Daemon: shape.UUID(v.value("daemon"))},
		Cursor: shape.IndexCursor(v.value("cursor")), Limit: pageRows}
}

// placeFilters keep the visitor at the same place.
func (v *visit) placeFilters(asked field) filters {
	f := v.filters(asked, field{Name: "path", Kind: "hidden"}, field{Name: "daemon", Kind: "hidden"})
	f.Fields[1].Value = v.lines("path")
	return f
}

func snapshotsPage(v *visit) (*page, error) {
	var found shape.SnapshotPage
	if err := v.get(apiQuery(snapshotsRoute, v.snapshotsQuery()), &found); fault.Is(err, fault.NotFound) {
		// Every folder links here, since only its destinations know whether it has any.
		_, why := fault.FieldOf(err)
		return &page{View: "error", Data: struct{ Back, Request string }{Back: v.url("folders")}, Title: "No snapshots", Lead: sentence(why)}, nil
	} else if err != nil {
		return nil, err
	}
	b := v.backupView(found.BackupPlace)
	p := b.page("snapshots", struct {
		backupView
		Rows list[shape.Snapshot]
	}{b, pageUpTo(v, found.Items, found.NextCursor)}, nil)
	p.Lead, p.CLI = count(found.Total, "snapshot")+" on "+b.Holder+".", cli("snapshots", "list", b.FullPath(b.Path))
	return p, nil
}

// changeCounts leaves out those that are zero.
func changeCounts(c *shape.ChangeCounts) string {
	var parts []string
	for i, n := range []uint64{c.Added, c.Changed, c.Removed, c.Renamed} {
		if n > 0 {
			parts = append(parts, number(n)+" "+[]string{"added", "changed", "removed", "renamed"}[i])
		}
	}
	return strings.Join(parts, ", ")
}

// fileList is a page of files, of their changes or of their versions.
type fileList struct {
	backupView
	Found   shape.SnapshotFilePage
	Rows    list[shape.SnapshotFile]
	Filters filters
}

func (v *visit) fileList(topic string, q any) (*fileList, error) {
	l := &fileList{}
	err := v.get(apiQuery(snapshotsRoute+"/"+topic, q), &l.Found)
	l.backupView, l.Rows = v.backupView(l.Found.BackupPlace), pageUpTo(v, l.Found.Items, l.Found.NextCursor)
	return l, err
}

// Name is the last part of a file's path.
func (*fileList) Name(f shape.SnapshotFile) string { return f.Path[strings.LastIndex(f.Path, "/")+1:] }

// Parent is the rest, and empty at the top.
func (*fileList) Parent(f shape.SnapshotFile) string {
	return f.Path[:max(0, strings.LastIndex(f.Path, "/"))]
}

// filesPage shows the last snapshot if the time is of no use, and says why at its field.
func filesPage(v *visit) (*page, error) {
	q := shape.SnapshotFilesQuery{SnapshotsQuery: v.snapshotsQuery()}
	var l *fileList
	var err error
	if q.AsOf, err = v.asOf(); err == nil {
		l, err = v.fileList("files", q)
	}
	asked := field{Name: "as_of", Label: "As of", Placeholder: "yesterday, or 2026-06-01 14:30"}
	if name, why := fault.FieldOf(err); name == asked.Name {
		asked.Error, q.AsOf = sentence(why), ""
		l, err = v.fileList("files", q)
	}
	if err != nil {
		return nil, err
	}
	if l.Found.File.Kind != "directory" {
		return goTo(l.Open(*l.Found.File)), nil
	}
	l.Filters = v.placeFilters(asked)
	l.Filters.Fields[0].Value = v.typedAsOf()
	p := l.page("snapshot-files", l, &l.Found.Snapshot.AsOf)
	p.Actions = v.ifOperates(action{Label: "Restore this folder…", URL: l.URL("restore", l.Path, l.Found.Snapshot.AsOf)})
	p.CLI = cli("snapshots", "ls", l.FullPath(l.Path), "--as-of", exactTime(l.Found.Snapshot.AsOf))
	return p, nil
}

func changesPage(v *visit) (*page, error) {
	l, err := v.fileList("changes", shape.SnapshotChangesQuery{SnapshotsQuery: v.snapshotsQuery(),
		AsOf: shape.Timestamp(v.value("as_of")), Since: shape.Timestamp(v.value("since"))})
	if err != nil {
		return nil, err
	}
	p := l.page("snapshot-changes", l, nil)
	p.Actions = []action{{Label: "Browse this snapshot", URL: l.URL("files", l.Path, l.Found.Snapshot.AsOf), Link: true}}
	p.CLI = cli(append(withFlags("snapshots diff", "since", v.value("since"), "as-of", exactTime(l.Found.Snapshot.AsOf)), l.FullPath(l.Path))...)
	return p, nil
}

func fileSearchPage(v *visit) (*page, error) {
	q := shape.SnapshotSearchQuery{SnapshotsQuery: v.snapshotsQuery(), Q: v.value("q")}
	topic, asked := "search", any(q)
	if q.Q == "" { // only the place is needed
		topic, asked = "files", shape.SnapshotsQuery{BackupPath: q.BackupPath, Limit: 1}
	}
	l, err := v.fileList(topic, asked)
	if err != nil {
		return nil, err
	}
	l.Filters = v.placeFilters(field{Name: "q", Label: "Part of a name", Kind: "search", Placeholder: "invoice"})
	p := l.page("snapshot-search", l, nil)
	if p.Lead = "Search all snapshots, also for deleted files."; q.Q == "" {
		l.Rows = list[shape.SnapshotFile]{}
		return p, nil
	}
	p.Lead, p.CLI = count(l.Found.Total, "name matches", "names match")+", in all snapshots.", cli("snapshots", "search", l.FullPath(l.Path), q.Q)
	return p, nil
}

func versionsPage(v *visit) (*page, error) {
	l, err := v.fileList("versions", v.snapshotsQuery())
	if err != nil {
		return nil, err
	}
	p := l.page("snapshot-versions", l, nil)
	p.Tabs, p.Lead, p.CLI = nil, count(l.Found.Total, "version")+" on "+l.Holder+".", cli("snapshots", "versions", l.FullPath(l.Path))
	return p, nil
}
