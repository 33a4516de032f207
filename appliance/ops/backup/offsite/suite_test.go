package offsite

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/backup"
	"signalbox/transport/s3/s3test"
)

func TestMockS3(t *testing.T) { runSuite(t, s3test.Mock(t)) }

// runSuite runs each case as an installation of its own, all in one bucket.
func runSuite(t *testing.T, server *s3test.Server) {
	for name, run := range map[string]func(*fixture){
		"round trip":             roundTrip,
		"resumes at every write": resumesAtEveryWrite,
		"forgeries":              forgeries,
		"damaged attachments":    damagedAttachments,
		"damaged local backup":   damagedLocalBackup,
		"truncated attachment":   truncatedAttachment,
		"order":                  order,
		"claims":                 claims,
		"wrong settings":         wrongSettings,
		"prunes":                 prunes,
		"damaged manifest":       damagedManifestKeepsItsParts,
		"emptied":                emptied,
		"lost objects":           lostObjects,
		"no loss":                deletionsThatAreNoLoss,
		"outage":                 outage,
		"restore test":           restoreTest,
		"empty server":           emptyServerWithTheSameKey,
		"replaced":               replacedDuringAnUpload,
		"take-over":              takeOver,
		"clones":                 clones,
		"a clone yields":         aCloneLeavesTheWorkToTheOriginal,
		"a revert goes on":       aServerThatOnlyLooksLikeACloneGoesOn,
		"not a clone":            restartsAndMovesAreNoClones,
		"pruning beside a clone": pruningBesideAClone,
		"shared replica":         sharedReplica,
		"version 0.3.0":          bucketWithoutHistories,
	} {
		t.Run(name, func(t *testing.T) { run(newFixture(t, server)) })
	}
}

var monday = time.Date(2027, 3, 1, 2, 0, 0, 0, time.UTC)

type fixture struct {
	*testing.T
	server *s3test.Server
	key    secret.Text
	store  *Store
	dir    string // of local backups
}

func newFixture(t *testing.T, server *s3test.Server) *fixture {
	f := &fixture{T: t, server: server, key: NewKey(), dir: t.TempDir()}
	f.store = f.open(func(*config.Offsite) {})
	t.Cleanup(func() { server.Intercept(nil) })
	return f
}

func (f *fixture) open(change func(*config.Offsite)) *Store {
	c := f.server.Config()
	c.Prefix = "some/where/"
	change(&c)
	s := testkit.Must(Open(c, f.key))
	f.Cleanup(s.Close)
	return s
}

func (f *fixture) names(dir string) []string { return f.server.Names(f.store.folder + dir) }

func (f *fixture) list() []Backup {
	return testkit.Must(f.store.List(f.Context(), monday.AddDate(1, 0, 0)))
}

func attachmentPath(database, content string) string {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	return filepath.Join(backup.AttachmentDir(database), digest[:2], digest[2:])
}

// local writes a manual backup.
func (f *fixture) local(at time.Time, database string, attachments ...string) backup.File {
	file := backup.File{Path: filepath.Join(f.dir, at.Format("signalbox-20060102T150405Z.db")), At: at}
	for _, content := range attachments {
		path := attachmentPath(file.Path, content)
		testkit.NoError(f, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
	}
	testkit.NoError(f, os.WriteFile(file.Path, []byte(database), 0o600))
	return file
}

func (f *fixture) send(file backup.File) Backup {
	f.Helper()
	b, err := f.store.Send(f.Context(), file, SendOptions{})
	testkit.NoError(f, err)
	return b
}

// holds fetches the backup and compares all of it.
func (f *fixture) holds(b Backup, database string, attachments ...string) {
	f.Helper()
	path, lost, err := f.store.Fetch(f.Context(), b, f.TempDir())
	if err != nil || lost > 0 || b.Attachments != len(attachments) {
		f.Fatalf("fetch of %+v: %d lost, %v", b, lost, err)
	}
	if !bytes.Equal(testkit.Must(os.ReadFile(path)), []byte(database)) {
		f.Error("the database differs")
	}
	for _, content := range attachments {
		testkit.NoError(f, backup.CheckAttachment(attachmentPath(path, content)))
	}
}

// allow refuses requests of a method after the first n, and counts them. Histories are exempt unless n is 0.
func (f *fixture) allow(method string, n int32) *atomic.Int32 {
	var seen atomic.Int32
	f.server.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		history := n > 0 && strings.Contains(r.URL.Path, dirHistories)
		if r.Method != method || history || seen.Add(1) <= n {
			return false
		}
		s3test.Refuse(w, r, "AccessDenied")
		return true
	})
	return &seen
}

func (f *fixture) refused(want string, change func(*config.Offsite)) {
	f.Helper()
	_, err := f.open(change).List(f.Context(), monday)
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter2") || strings.Contains(text, f.server.AccessKeyID) {
		f.Errorf("got %q, want %q and no credentials", text, want)
	}
}

// large fills so many parts and begins another.
func large(parts int) string { return strings.Repeat(rand.Text()[:16], parts*partSize/16+1) }
