package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/transport/api/shape"
)

// sameRoot is sameTree for a root.
func sameRoot(t *testing.T, got, want string, flags ...string) {
	t.Helper()
	sameTree(t, got, want, append(flags, "--exclude=/.archive-control")...)
}

// sameEntries is sameRoot for the root of a copy, which has attributes of its own.
func sameEntries(t *testing.T, got, want string, flags ...string) {
	t.Helper()
	lend := func(from os.FileInfo) {
		must(t, os.Chmod(want, from.Mode()))
		must(t, os.Chtimes(want, time.Time{}, from.ModTime()))
	}
	own, err := os.Stat(want)
	must(t, err)
	defer lend(own)
	top, err := os.Stat(got)
	must(t, err)
	lend(top)
	sameRoot(t, got, want, flags...)
}

// originalRoot keeps the entries of a root as they are now.
func originalRoot(t *testing.T, root string) string {
	kept := filepath.Join(t.TempDir(), "original")
	rsync(t, "-aH", "--modify-window=-1", "--exclude=/.archive-control", root+"/", kept)
	return kept
}

// lacking gives the connections of a daemon from before a capability.
type lacking struct {
	daemon.Dialer
	capability string
}

func (d lacking) Dial(ctx context.Context) (daemon.Conn, error) {
	c, err := d.Dialer.Dial(ctx)
	return lackingConn{c, d.capability}, err
}

type lackingConn struct {
	daemon.Conn
	capability string
}

func (c lackingConn) Register(ctx context.Context, e *pb.Envelope) (*pb.Envelope, error) {
	m := e.GetRegisterRequest()
	m.Capabilities = slices.DeleteFunc(slices.Clone(m.Capabilities), func(name string) bool { return name == c.capability })
	return c.Conn.Register(ctx, e)
}

func TestAFolderEvictedWithoutAListOfItsFilesRefills(t *testing.T) {
	needs.Time(t)
	var upgraded []daemon.Dialer
	r := startFolderRig(t, true, func(r *folderRig) {
		for _, h := range r.holders {
			upgraded = append(upgraded, h.Options.Dialer)
			h.Options.Dialer = lacking{h.Options.Dialer, "content.folders"}
		}
	})
	r.between(r.from, r.to)
	r.from.fill("Camera", 3)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(3600))}
	})
	r.Eventually("the eviction", func() bool { return r.Count(`SELECT count(*) FROM archive_evicted_checks`) == 1 })
	r.plans("Camera met")
	upgrade := func() { // from release 0.3.0
		for i, h := range r.holders {
			h.Stop()
			h.Options.Dialer = upgraded[i]
		}
		r.restartWith(func() {
			for _, table := range []string{"archive_evicted_checks", "archive_comparisons", "archive_evicted_files"} {
				r.Write(`DELETE FROM ` + table + ` WHERE job_no = (SELECT min(job_no) FROM archive_given_up)`)
			}
		})
		for _, h := range r.holders {
			h.Start()
			r.online(h.machine)
		}
	}
	upgrade()
	r.from.put("Camera/new.jpg", "a new picture")
	r.Eventually("the second eviction", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return len(trash(t, r.from.machine)) == 4
	})
	r.plans("Camera met: 1 copy")
	r.later(2 * time.Hour)
	r.Eventually("the purges", func() bool { return len(trash(t, r.from.machine)) == 0 })

	must(t, os.Remove(r.to.at("Camera/01.jpg")))
	r.plans("lacks 1 file (Camera/01.jpg)", "Camera met")
}
