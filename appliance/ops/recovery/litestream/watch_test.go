package litestream

import (
	"encoding/binary"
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
	"signalbox/appliance/kit/clock"
	"signalbox/transport/s3/s3test"
)

// impatient is a clock by which every wait is over at once.
type impatient struct {
	clock.Clock
	elapsed time.Duration
}

func (c *impatient) Elapsed() time.Duration {
	c.elapsed += checkEvery
	return c.elapsed
}

func write(t *testing.T, path string, content []byte) {
	testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
}

// scripted has sh for Litestream, which then runs the scripts ltx and version. It has read one frame, as transaction 10.
func scripted(t *testing.T, store config.Offsite) *watcher {
	t.Chdir(t.TempDir())
	write(t, "ltx", []byte(`echo "$@" >>calls; cat listing`))
	header := make([]byte, 100)
	binary.BigEndian.PutUint32(header[8:], 4096)
	binary.BigEndian.PutUint64(header[48:], 32)
	binary.BigEndian.PutUint64(header[56:], 24+4096)
	write(t, localFile("db", 10), header)
	write(t, localFile("db", 11)+".tmp", nil)
	commit(t, 1, 0)
	c := &config.Config{Offsite: store, Backup: config.Backup{LitestreamReplica: "s3://offsite/replica"}}
	r := testkit.Must(Open(c, "/bin/sh", nil))
	return &watcher{replica: r, clock: &impatient{}, database: "db", generation: 1}
}

func commit(t *testing.T, frames uint32, salt byte) {
	index := make([]byte, 48)
	binary.NativeEndian.PutUint32(index[16:], frames)
	index[32] = salt
	write(t, "db-shm", index)
}

func holding(first, last txid) []byte {
	return fmt.Appendf(nil, `[{"min_txid":"%s","max_txid":"%s","timestamp":"2027-01-02T03:04:05Z"}]`, first, last)
}

func TestReplicaIsComparedWithTheDatabase(t *testing.T) {
	for _, c := range []struct {
		frames  uint32
		salt    byte
		listing []byte
		want    string
	}{
		{1, 0, holding(1, 10), "<nil>"},
		{2, 0, holding(1, 10), "is not reading"},
		{0, 1, holding(1, 10), "is not reading"},
		{1, 0, holding(1, 12), "another server has written"},
		{1, 0, holding(1, 9), "behind, and was last written on 2027-01-02 03:04"},
		{1, 0, holding(10, 10), "were deleted"},
		{1, 0, []byte("[]"), "were deleted"},
		{1, 0, []byte("denied"), "litestream ltx"},
	} {
		w := scripted(t, config.Offsite{})
		commit(t, c.frames, c.salt)
		write(t, "listing", c.listing)
		if err := w.check(t.Context()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", c.listing, err, c.want)
		}
	}
}

func TestANewReplicaIsNotTakenForAnEmptiedOne(t *testing.T) {
	w := scripted(t, config.Offsite{})
	write(t, localFile("db", 1), nil)
	write(t, "listing", []byte("[]"))
	if err := w.check(t.Context()); !strings.Contains(fmt.Sprint(err), "still empty") {
		t.Error(err)
	}
}

func TestReplicaInTheOffsiteStore(t *testing.T) {
	store := s3test.Mock(t)
	w := scripted(t, store.Config())
	now := clock.NewFake(time.Now())
	w.clock = now
	var heads, others atomic.Int32
	store.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("location"):
			fmt.Fprint(w, "<LocationConstraint>garage</LocationConstraint>")
			return true
		case r.Method == http.MethodHead:
			heads.Add(1)
		default:
			others.Add(1)
		}
		return false
	})
	testkit.NoError(t, w.replica.Locate(t.Context()))
	store.Put("replica/0000/"+txid(10).fileName(), []byte("x"))
	write(t, "listing", holding(1, 10))
	const checks = 7 * 60
	for range checks {
		testkit.NoError(t, w.check(t.Context()))
		now.Advance(checkEvery)
	}
	calls := string(testkit.Must(os.ReadFile("calls")))
	if strings.Count(calls, "region=garage") != 2 || heads.Load() != 2*checks || others.Load() != 1 {
		t.Errorf("%d HEAD and %d other requests, and these calls:\n%s", heads.Load(), others.Load(), calls)
	}

	store.Put("replica/0000/"+txid(11).fileName(), []byte("x"))
	write(t, "listing", holding(1, 11))
	if err := w.check(t.Context()); err != ErrShared {
		t.Errorf("beside a clone: %v", err)
	}
}

func TestOldLitestreamIsNamedInOneLine(t *testing.T) {
	w := scripted(t, config.Offsite{})
	write(t, "ltx", []byte("echo 'flag provided but not defined: -json' >&2; echo Usage; exit 1"))
	write(t, "version", []byte("echo v0.5.10"))
	_, err := w.replica.Generations(t.Context(), 1)
	if fmt.Sprint(err) != "the installed Litestream (v0.5.10) is too old: install 0.5.12 or newer" {
		t.Error(err)
	}
}

func FuzzParseName(f *testing.F) {
	f.Add(txid(10).fileName())
	f.Fuzz(func(t *testing.T, name string) {
		parsed, ok := parseName(name)
		again, _ := parseName(parsed.Last.fileName())
		if ok && (again.Last != parsed.Last || !filepath.IsLocal(name)) {
			t.Errorf("%q gives %+v", name, parsed)
		}
	})
}
