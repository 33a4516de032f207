package rebuild

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/s3/s3test"
)

func hour(n int) time.Time { return time.Date(2027, 3, 1, n, 0, 0, 0, time.UTC) }

func replica(generation, since, last int) Source {
	return Source{Kind: Litestream, Name: fmt.Sprint("replica-", generation), generation: generation, since: hour(since), At: hour(last)}
}

func onDisk(mark string, at int) Source {
	return Source{Kind: Directory, Name: fmt.Sprint(mark, at), mark: mark, At: hour(at)}
}

// The replicas of version 0.3.0, and all copies of a server without a bucket, are in no stored history.
func TestCandidatesAmongUnrecordedCopies(t *testing.T) {
	server, dir := s3test.Mock(t), t.TempDir()
	bucket := testkit.Must(offsite.Open(server.Config(), offsite.NewKey()))
	defer bucket.Close()
	catalog := func(_ offsite.Owner, err error) offsite.Catalog {
		testkit.NoError(t, err)
		for _, name := range server.Names("/owners/0/") {
			server.Remove(name)
		}
		return testkit.Must(bucket.Catalog(t.Context(), hour(0)))
	}
	var none offsite.Catalog
	first := catalog(bucket.Claim(t.Context(), dir, hour(0)))
	recoveredAt10 := catalog(bucket.Claim(t.Context(), t.TempDir(), hour(10)))
	own := testkit.Must(offsite.NewOwnership(bucket, dir, clock.NewFake(hour(20)), zerolog.Nop()))
	takenBackAt20 := catalog(own.TakeOver(t.Context(), func(offsite.Owner) error { return nil }))

	for _, c := range []struct {
		name              string
		catalog           offsite.Catalog
		replicas, backups []Source
		want              string
	}{
		{"a restore", first, []Source{replica(2, 6, 9), replica(1, 1, 5)}, nil, "replica-2"},
		{"a backup that was not sent", first, []Source{replica(1, 1, 5)}, []Source{onDisk("a", 6)}, "a6"},
		{"a test that made no claim", first, []Source{replica(2, 6, 7), replica(1, 1, 9)}, nil, "replica-1 replica-2"},
		{"a recovery", recoveredAt10, []Source{replica(2, 11, 15), replica(1, 1, 9)}, nil, "replica-2"},
		{"a recovery that wrote nothing", recoveredAt10, []Source{replica(1, 1, 9)}, nil, "replica-1"},
		{"a test that wrote nothing", recoveredAt10, []Source{replica(1, 1, 11)}, nil, "replica-1"},
		{"a test without a take-over", recoveredAt10, []Source{replica(2, 12, 15), replica(1, 1, 11)}, nil, "replica-1 replica-2"},
		{"a test", takenBackAt20, []Source{replica(2, 11, 15), replica(1, 1, 25)}, nil, "replica-1"},
		{"a test with the newest data", takenBackAt20, []Source{replica(2, 11, 15), replica(1, 1, 9)}, nil, "replica-1"},
		{"a test that ran on", takenBackAt20, []Source{replica(2, 11, 21), replica(1, 1, 25)}, nil, "replica-1 replica-2"},
		{"a test and anybody's backup", takenBackAt20, []Source{replica(2, 11, 15), replica(1, 1, 9)}, []Source{onDisk("b", 14)}, "b14 replica-1"},
		{"no bucket, a recovery", none, []Source{replica(2, 11, 15), replica(1, 1, 9)}, []Source{onDisk("b", 12), onDisk("a", 8)}, "replica-2"},
		{"no bucket, a test", none, []Source{replica(2, 11, 15), replica(1, 20, 25)}, nil, "replica-1 replica-2"},
		{"no bucket, a recovery after a test", none, []Source{replica(3, 26, 27), replica(2, 11, 15), replica(1, 1, 25)}, nil, "replica-3"},
		{"no bucket, a clone", none, nil, []Source{onDisk("b", 4), onDisk("a", 3), onDisk("b", 2), onDisk("a", 1)}, "a3 b4"},
	} {
		var got []string
		for _, h := range candidates(histories(c.catalog, c.replicas, c.backups)) {
			got = append(got, h.Newest().Name)
		}
		if slices.Sort(got); strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

func TestAsksBeforeItTakesAClonesBackup(t *testing.T) {
	bucket := s3test.Mock(t)
	l := newLost(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	l.Stop()
	dir := filepath.Join(appliancetest.ShortDir(t), "clone")
	testkit.NoError(t, exec.Command("cp", "-a", l.Config.DataDir, dir).Run())
	l.Restart() // which gives it a history of its own
	l.Stop()    // or it would stop the clone's backups, sooner or later
	clone := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		c.DataDir, c.Offsite, c.Agent.DiskFreeWarning = dir, bucket.Config(), 0
	}))
	clone.Mint("junk")
	var offered []History
	o := l.into(appliancetest.ShortDir(t))
	o.Choose = func(all []History) (string, error) {
		offered = all
		return "", fs.ErrClosed
	}
	for i, s := range []*appliancetest.Server{clone, l.Server} {
		if s == l.Server {
			l.Restart()
		}
		backUp(s)
		l.Eventually("the upload", func() bool { return len(bucket.Names("/backups/")) > i })
		l.Eventually("the alert", func() bool { return s.Metric("signalbox_offsite_failing") == 1 })
		s.Stop()
		testkit.NoError(t, os.RemoveAll(s.Config.BackupDir()))
		if r, err := Run(t.Context(), o); !errors.Is(err, fs.ErrClosed) || len(offered) != i+1 || exists(r.Database) {
			t.Fatalf("offered %+v: %v", offered, err)
		}
	}
	production := slices.IndexFunc(offered, func(h History) bool { return !strings.Contains(h.Server, "copied") })
	o.Choose = func([]History) (string, error) { return offered[production].ID, nil }
	testkit.Must(Run(t.Context(), o))
	l.start(o)
}
