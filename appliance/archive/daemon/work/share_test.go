//go:build linux

package work_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// overAShare is a staged job with a file of four blocks of data and a hole, which cannot be linked. Every read of it at the target
// is told to the function, with whether it is of the share.
func overAShare(t *testing.T, read func(ofShare bool) error) *rig {
	r := newRig(t)
	r.src.put("shows/large", torrenttest.Bytes(7, 4<<20), 0o644)
	must(t, errors.Join(os.Truncate(r.src.at("content", "shows/large"), 6<<20), os.Chtimes(r.src.at("content", "shows/large"), old, old)))
	for _, root := range append(slices.Collect(maps.Keys(r.dst.shared)), "receive") {
		r.dst.hooks[root] = func(op beneath.Op, name string) error {
			if op == beneath.OpRead && strings.HasSuffix(name, largeFile) {
				return read(root != "receive")
			}
			return elsewhere(op, name)
		}
	}
	r.start()
	r.transfer("shows")
	r.steps(stage)
	return r
}

// appending is a carrier that, as rsync, adds the rest to what it finds.
type appending struct {
	r    *rig
	upTo int
	sent int
}

func (a *appending) Carry(ctx context.Context, d *work.Delivery) (string, error) {
	dir, err := d.Begin(func(name string, _ int64) ([]byte, error) { return os.ReadFile(a.r.jobDir(a.r.src, "outbox", name)) })
	must(a.r.t, err)
	must(a.r.t, dir.Settle(ctx))
	content, err := os.ReadFile(a.r.jobDir(a.r.src, "outbox", largeFile))
	must(a.r.t, err)
	there, _ := os.ReadFile(dir.Path() + "/" + largeFile)
	a.sent = a.upTo - len(there)
	must(a.r.t, os.WriteFile(dir.Path()+"/"+largeFile, append(there, content[len(there):a.upTo]...), 0o600))
	_, err = dir.Grown(0)
	return "", errors.Join(err, syscall.ECONNRESET)
}

func TestAShareIsReadOnce(t *testing.T) {
	for name, between := range map[string]func(r *rig) (blocks int){
		"after a restart": func(r *rig) int {
			r.dst.start(nil)
			return 0
		},
		"after a time over another way": func(r *rig) int {
			other := &appending{r: r, upTo: 3 << 20}
			_, _ = r.dst.worker.Fetch(r.t.Context(), &daemon.Task{Job: r.job(r.dst), Execute: r.command(transfer), Progress: func(*pb.Progress) {}}, other)
			if other.sent != 1<<20 {
				r.t.Errorf("the other way has sent %d bytes for one block", other.sent)
			}
			return 1
		},
	} {
		t.Run(name, func(t *testing.T) {
			reads, lost := 0, false
			r := overAShare(t, func(ofShare bool) error {
				if !ofShare {
					t.Error("the copy is read")
				} else if reads == 2 && !lost {
					lost = true
					return syscall.ESTALE
				}
				reads++
				return nil
			})
			if _, err := r.runWith(t.Context(), transfer); err == nil {
				t.Fatal("a share that went away was not noticed")
			}
			otherwise := between(r)
			r.steps(transfer)
			got, err := os.ReadFile(r.jobDir(r.dst, "receive", largeFile))
			if want := append(torrenttest.Bytes(7, 4<<20), make([]byte, 2<<20)...); err != nil || !bytes.Equal(got, want) || reads+otherwise != 4 {
				t.Errorf("%d reads of the share for %d blocks, or other bytes (%v)", reads, 4-otherwise, err)
			}
		})
	}
}
