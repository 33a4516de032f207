package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestADeletedFileIsFoundDownloadedAndRestored(t *testing.T) {
	const name = "Re\u0301sume\u0301 <b>#1? "
	r := newFolderRig(t, `mkdir -p a/b; echo first > 'a/b/`+name+`'; echo y > old`)
	r.backsUp(`echo x > ` + r.from.DaemonName())
	r.backsUp(`echo 'the second' > 'a/b/` + name + `'; echo z > new`)
	r.backsUp(`rm a/b/R*; mv old older`)
	path := "?path=" + url.QueryEscape(r.from.String())
	list := r.get("/folders/snapshots"+path).shows("4 snapshots on "+r.to.String(), "2 added", "1 added, 1 changed", "1 removed, 1 renamed")
	r.get(list.leads("1 added, 1 changed")).shows("2 changes", "in a/b changed", "new added")
	r.get(list.leads("Files")).shows("older", r.from.DaemonName()).lacks("old ")

	found := r.get(list.leads("Search")+"&q=r%C3%A9sum").shows("1 name matches", "<b>#1? deleted in a/b")
	versions := r.get(found.leads("<bdi>Re")).shows("2 versions", "11 B", "6 B")
	if file := r.get(versions.leads("Download")); file.html != "the second\n" || !strings.HasPrefix(file.header.Get("Content-Disposition"), "attachment") {
		t.Errorf("the download is %q, as %q", file.html, file.header.Get("Content-Disposition"))
	}
	viewer := signedIn(t, r.s, "viewer")
	viewer.get(versions.path).shows("2 versions").lacks("Download", "Restore")
	viewer.get(versions.leads("Download")).is(http.StatusForbidden)

	older := versions
	_, older.html, _ = strings.Cut(versions.html, "</li>")
	ask := r.get(older.leads("Restore…"))
	preview := r.until(r.post(ask.path, "as_of", ask.offered("as_of"), "path", ask.offered("path")).path, "1 added, 0 replaced")
	r.post(preview.leads("Restore<"))
	undo := r.until(preview.path, "The restore is completed").leads("Undo…")
	if got := r.shell(`cat 'a/b/` + name + `'`); got != "first" {
		t.Errorf("the file has %q", got)
	}
	r.get(undo).shows("This changes the files").lacks("not touched")
	r.get("/folders/snapshots?path=/nothing").shows("No snapshots", "known backup has")
}

func TestAsOfIsInTheVisitorsZone(t *testing.T) {
	r := newFolderRig(t, `echo a > first`)
	var log shape.SnapshotPage
	r.s.Do("GET", "/archive/snapshots?path="+url.QueryEscape(r.from.String()), nil, http.StatusOK, &log)
	r.header.Set("Cookie", "signalbox_zone=Pacific/Honolulu")
	taken := log.Items[0].AsOf.Std().UTC().Add(-10 * time.Hour)
	for at, want := range map[string]string{
		taken.Format("2006-01-02+15:04:05"):                   "",
		taken.Format("2+Jan,+15:04:05"):                       "",
		taken.Add(-time.Second).Format("2006-01-02+15:04:05"): "is no backup of",
		"last+week": "Must be yesterday",
	} {
		p := r.get("/folders/files?path="+url.QueryEscape(r.from.String())+"&as_of="+at).shows("first", want)
		if want == "" {
			p.lacks("instead")
		}
	}
	ask := r.get(r.get("/folders/files?path=" + url.QueryEscape(r.from.String())).leads("Restore this folder…")).shows("Pacific/Honolulu")
	if got, want := ask.offered("as_of"), taken.Format("2 Jan 2006, 15:04:05 HST"); got != want {
		t.Errorf("the form offers %q, want %q", got, want)
	}
	r.post(ask.path, "as_of", "last week").is(http.StatusUnprocessableEntity, "Must be yesterday")
}

func TestPagesNameDirectoriesAndCommandsTheirDaemons(t *testing.T) {
	r := newFolderRig(t, `mkdir a; echo a > a/a`)
	r.attic.Stop()
	commands := regexp.MustCompile(`(?s)<(pre|code|textarea)\b.*?</(pre|code|textarea)>`)
	for _, path := range []string{"/", "/folders", "/copies", "/scrubs", "/batches", "/batches/" + r.id, "/policies", "/policies/" + r.id, "/policies/" + r.id + "/edit",
		"/daemons", "/daemons/" + r.nas.ID.String(), "/daemons/" + r.attic.ID.String(), "/routes", "/routes/new", "/folders/restore", "/search?q=desk",
		"/folders/files?path=" + url.QueryEscape(r.from.String())} {
		p := r.get(path)
		p.html = commands.ReplaceAllString(p.html, "")
		if name := regexp.MustCompile(`\S*_[0-9a-f]{6}\S*`).FindString(p.text()); name != "" {
			t.Errorf("%s shows %s: %s", path, name, p.text())
		}
	}
	r.get("/daemons").shows(r.from.String(), r.to.String())
	r.get("/daemons/" + r.attic.ID.String()).shows("signalbox inventory resources " + r.to.DaemonName())
}
