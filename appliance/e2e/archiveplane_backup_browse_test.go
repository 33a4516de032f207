package e2e

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// browse lists a page of files as "PATH CHANGE" each.
func (r *backupRig) browse(route, path, more string) (page shape.SnapshotFilePage, rows []string) {
	r.t.Helper()
	r.Do("GET", "/archive/snapshots/"+route+"?path="+url.QueryEscape(path)+more, nil, 200, &page)
	for _, f := range page.Items {
		rows = append(rows, strings.TrimSpace(f.Path+" "+optional.Value(f.Change)))
	}
	return page, rows
}

func asOfParameter(t shape.Time) string { return "&as_of=" + string(shape.At(t.Std())) }

func (r *backupRig) download(path, more string) (*http.Response, []byte, error) {
	r.t.Helper()
	return r.downloadWith(path, more, "archive:read", "archive:write")
}

func (r *backupRig) downloadWith(path, more string, scopes ...string) (*http.Response, []byte, error) {
	r.t.Helper()
	var key struct{ Token string }
	r.Do("POST", "/api-keys", fields{"name": rand.Text(), "role": access.Operator, "scopes": scopes}, 201, &key)
	request, err := http.NewRequest("GET", r.URL()+"/api/v1/archive/snapshots/download?path="+url.QueryEscape(path)+more, nil)
	must(r.t, err)
	request.Header.Set("Authorization", "Bearer "+key.Token)
	response, err := r.Client().Do(request)
	must(r.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response, body, err
}

func TestADeletedFileIsFoundAndEachOfItsVersionsDownloaded(t *testing.T) {
	const name = "taxes/Re\u0301sume\u0301 \"1\".html"
	r, s := backedUp(t, `mkdir taxes; echo one > '`+name+`'; echo a > a.txt; echo b > b.txt`)
	for _, script := range []string{`echo second > '` + name + `'; mv a.txt c.txt`, `rm -r taxes; echo d > d.txt`} {
		s.shell(t, script)
		r.are(verified)
	}
	var list shape.SnapshotPage
	r.Do("GET", "/archive/snapshots?limit=2&path="+url.QueryEscape(s.path), nil, 200, &list)
	if len(list.Items) != 2 || list.Total != 3 || list.NextCursor == nil || *list.Items[0].Changes != (shape.ChangeCounts{Added: 1, Removed: 1}) ||
		*list.Items[1].Changes != (shape.ChangeCounts{Changed: 1, Renamed: 1}) {
		t.Fatalf("the snapshots are %+v", list)
	}
	for _, c := range []struct {
		route, path, more string
		want              []string
	}{
		{"files", "", "", []string{"b.txt", "c.txt", "d.txt"}},
		{"files", "", "&cursor=1&limit=1", []string{"c.txt"}},
		{"files", "", asOfParameter(list.Items[1].AsOf), []string{"b.txt", "c.txt", "taxes"}},
		{"changes", "", "", []string{"d.txt added", name + " removed"}},
		{"changes", "", asOfParameter(list.Items[1].AsOf), []string{"c.txt renamed", name + " changed"}},
		{"search", "", "&q=" + url.QueryEscape("R\u00c9SUM"), []string{name + " removed"}},
		{"versions", name, "", []string{name + " removed", name + " changed"}},
		{"versions", "b.txt", "", []string{"b.txt"}},
	} {
		if _, got := r.browse(c.route, list.FullPath(c.path), c.more); !slices.Equal(got, c.want) {
			t.Errorf("%s of %q%s: %q, want %q", c.route, c.path, c.more, got, c.want)
		}
	}
	versions, _ := r.browse("versions", list.FullPath(name), "")
	for i, want := range []string{"second\n", "one\n"} {
		response, body, err := r.download(versions.Items[i].FullPath, asOfParameter(versions.Items[i].AsOf))
		kind, parameters, _ := mime.ParseMediaType(response.Header.Get("Content-Disposition"))
		if err != nil || string(body) != want || kind != "attachment" || parameters["filename"] != filepath.Base(name) ||
			response.Header.Get("Content-Type") != "application/octet-stream" {
			t.Errorf("version %d is %q, with %v: %v", i, body, response.Header, err)
		}
	}
	if response, _, _ := r.downloadWith(s.path+"/b.txt", "", "archive:read"); response.StatusCode != 403 {
		t.Errorf("a key that may not restore gets %s", response.Status)
	}
	if n := r.Count(`SELECT count(*) FROM audit_log WHERE action = 'archive.snapshot.download'`); n != 2 {
		t.Errorf("%d downloads are audited", n)
	}
	r.Do("GET", "/archive/snapshots/download?path="+url.QueryEscape(s.path), nil, 422, nil)
	r.Do("GET", "/archive/snapshots/files?as_of=2001-01-01T00:00:00Z&path="+url.QueryEscape(s.path), nil, 409, nil)
}

func TestADownloadIsCompleteOnlyIfItsHashIsRight(t *testing.T) {
	r, s := backedUp(t, `head -c 1500000 /dev/urandom > large; echo small > small; : > empty; truncate -s 1M holes; echo x >> holes; truncate -s 3M holes`)
	for _, name := range []string{"large", "small", "empty", "holes"} {
		want, readErr := os.ReadFile(filepath.Join(s.path, name))
		response, body, err := r.download(s.path+"/"+name, "")
		if err := cmp.Or(readErr, err); err != nil || response.StatusCode != 200 || sha256.Sum256(body) != sha256.Sum256(want) {
			t.Errorf("%s: %s with %d bytes: %v", name, response.Status, len(body), err)
		}
	}
	for _, name := range []string{"large", "small"} {
		r.to.shell(t, fmt.Sprintf(`f=desk/docs/%s; cp -p $f ../was; printf ROT | dd of=$f conv=notrunc 2>&1; touch -r ../was $f`, name))
		if response, body, err := r.download(s.path+"/"+name, ""); err == nil && response.StatusCode != 409 {
			t.Errorf("the corrupt %s: %s with %d bytes", name, response.Status, len(body))
		}
	}
}
