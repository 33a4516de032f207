//go:build linux

package work_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// The data of plainTree and of mixed, and what one stream may add to it: its handshake, its frames and the marker.
const (
	plainData = 70_000 + 300 + 40_001
	mixedData = plainData + 2<<20 + 2*4096
	framing   = 20 << 10
)

// mixed is a job with a large, a sparse, an empty and some small files.
func mixed(t *testing.T) *rig {
	r := newRig(t)
	r.plainTree()
	r.src.put("shows/large", torrenttest.Bytes(7, 2<<20), 0o644)
	f, err := os.Create(r.src.at("content", "shows/sparse"))
	must(t, err)
	for _, at := range []int64{1 << 19, 1 << 20} {
		_, err = f.WriteAt(torrenttest.Bytes(8, 4096), at)
		must(t, err)
	}
	must(t, errors.Join(f.Truncate(2<<20), f.Close(), os.Chtimes(f.Name(), old, old)))
	r.start()
	r.transfer("shows")
	return r
}

// whole reads every byte of the target's job directory, and holds what the network has carried to a bound.
func (s *streams) whole(most int64) {
	s.t.Helper()
	report, err := layout.Verify(s.t.Context(), s.jobDir(s.dst, "receive", ""), nil)
	if err != nil || !report.OK() {
		s.t.Fatalf("%v, %+v", err, report)
	}
	if came := s.came.Load(); came > most {
		s.t.Errorf("%d bytes came, at most %d were needed", came, most)
	}
}

func TestEveryWayCarriesAJob(t *testing.T) {
	for _, way := range []pb.RouteWay{targetDials, sourceDials, relayed} {
		t.Run(way.String(), func(t *testing.T) {
			s := mixed(t).over(way)
			probe := s.src.at("outbox", beneath.ControlDir+"/route-"+s.route.RouteId+".probe")
			must(t, errors.Join(os.MkdirAll(filepath.Dir(probe), 0o700), os.WriteFile(probe, []byte("nonce"), 0o600)))
			if text, err := s.way.Fetch(t.Context(), s.route); err != nil || string(text) != "nonce" {
				t.Fatalf("probe: %q, %v", text, err)
			}
			must(t, s.fetch(t.Context()))
			s.whole(mixedData + 2*framing)
			if p := s.dst.progress[len(s.dst.progress)-1]; p.FractionComplete != 1 || p.FilesDone != 6 || p.Bytes.AllocatedDone != p.Bytes.AllocatedTotal {
				t.Errorf("progress ends at %v", p)
			}
			s.steps(plan(s.def)[2:]...)
			if n := allocated(t, s.dst.at("content", "shows/sparse")); n != allocated(t, s.src.at("content", "shows/sparse")) {
				t.Errorf("the sparse file takes %d bytes", n)
			}
			s.close()
			if left := leftovers(t, s.dst); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
		t.Run(way.String()+" cut", func(t *testing.T) {
			s := mixed(t).over(way)
			s.cutAt.Store(700_000)
			must(t, s.fetch(t.Context()))
			s.whole(mixedData + 4*(framing+16<<10)) // a cut costs the TLS record that it tears
			if detail := s.dst.evidence[transfer].GetTransfer().GetCarrierDetail(); strings.Contains(detail, "stream 1 ") {
				t.Errorf("nothing was cut: %s", detail)
			}
		})
	}
}

// The target is killed before each change of its disk or journal. What it had written must not come again.
func TestFetchKilledAtEveryChange(t *testing.T) {
	r := newRig(t)
	r.plainTree()
	r.src.put("shows/large", torrenttest.Bytes(7, 600_000), 0o644)
	r.start()
	r.transfer("shows")
	s := r.over(targetDials)
	for n := 1; ; n++ {
		stop := &stopper{n: n}
		s.dst.start(stop)
		if err := s.fetch(t.Context()); !stop.stopped() {
			must(t, err)
			break
		}
		s.dst.start(nil)
		there := int64(0)
		files, _ := filepath.Glob(s.jobDir(s.dst, "receive", "payload/*"))
		for _, file := range files {
			info, err := os.Stat(file)
			must(t, err)
			there += min(info.Size(), allocated(t, file))
		}
		s.came.Store(0)
		if err := s.fetch(t.Context()); err != nil {
			t.Fatalf("killed at %s: %v", stop.what(), err)
		}
		s.whole(600_000 + plainData - there + framing)
		must(t, s.dst.worker.Close(t.Context(), s.job(s.dst)))
	}
}

const largeFile = "payload/00000000"

// onFifthWrite calls fn from halfway through the large file on.
func (s *streams) onFifthWrite(fn func() error) {
	var writes atomic.Int32
	s.dst.hooks["receive"] = func(op beneath.Op, at string) error {
		if op == beneath.OpWrite && strings.HasSuffix(at, largeFile) && writes.Add(1) > 4 {
			return fn()
		}
		return nil
	}
}

// partly runs TRANSFER until the disk is full, halfway through the large file, and returns where that lies.
func (s *streams) partly(t *testing.T) string {
	s.onFifthWrite(func() error { return syscall.ENOSPC })
	if err := s.fetch(t.Context()); err == nil {
		t.Fatal("a full disk went unnoticed")
	}
	delete(s.dst.hooks, "receive")
	s.dst.start(nil)
	s.came.Store(0)
	return s.jobDir(s.dst, "receive", largeFile)
}

// Reports are spaced, but by the last one the daemon tells whether a way that broke has brought anything.
func TestFetchReportsItsLastByte(t *testing.T) {
	for name, fault := range map[string]error{"stopped": nil, "the disk is full": syscall.ENOSPC} {
		t.Run(name, func(t *testing.T) {
			s := mixed(t).over(targetDials)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			s.onFifthWrite(func() error { stop(); return fault })
			_ = s.fetch(ctx) // the rest may have been on its way
			last := s.dst.progress[len(s.dst.progress)-1].GetBytes().GetLogicalDone()
			delete(s.dst.hooks, "receive")
			must(t, s.fetch(t.Context()))
			// A failed write takes back the file's unflushed bytes, which may be all that had come.
			if found := s.dst.progress[0].GetBytes().GetLogicalDone(); found != last || last == 0 && fault == nil {
				t.Errorf("the last report has %d bytes, and the next try finds %d", last, found)
			}
		})
	}
}

// noRecords is the journal of a machine that loses power before any flush.
type noRecords struct{ daemon.Journal }

func (j noRecords) Put(ctx context.Context, list ...daemon.JournalEntry) error {
	if list[0].State == daemon.Built {
		return nil
	}
	return j.Journal.Put(ctx, list...)
}

func TestFetchTrustsOnlyWhatWasFlushed(t *testing.T) {
	t.Run("what is on record is neither sent nor read", func(t *testing.T) {
		s := mixed(t).over(targetDials)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		s.onFifthWrite(func() error { stop(); return nil })
		_ = s.fetch(ctx) // the rest may have been on its way
		s.came.Store(0)
		s.dst.hooks["receive"] = func(op beneath.Op, name string) error {
			if op == beneath.OpRead && strings.Contains(name, "payload/") {
				t.Errorf("%s is read", name)
			}
			return nil
		}
		must(t, s.fetch(t.Context()))
		s.whole(mixedData - 1<<20 + framing)
	})
	t.Run("what came before the disk was full is not sent again", func(t *testing.T) {
		s := mixed(t).over(targetDials)
		s.partly(t)
		must(t, s.fetch(t.Context()))
		s.whole(mixedData - 1<<20 + framing)
	})
	t.Run("the power fails", func(t *testing.T) {
		s := mixed(t).over(targetDials)
		s.dst.journal = noRecords{s.dst.journal}
		file := s.partly(t)
		must(t, os.WriteFile(file, make([]byte, 1<<20), 0o600)) // its size has reached the disk, its bytes have not
		must(t, s.fetch(t.Context()))
		s.whole(mixedData + framing)
	})
	t.Run("a file is shorter than its record, or is the source's own", func(t *testing.T) {
		s := mixed(t).over(targetDials)
		file := s.partly(t)
		must(t, os.Truncate(file, 1000))
		other, source := s.jobDir(s.dst, "receive", "payload/00000001"), s.src.at("content", "shows/run")
		_ = os.Remove(other)
		must(t, os.Link(source, other))
		must(t, s.fetch(t.Context()))
		s.whole(mixedData + framing)
		if info, err := os.Stat(source); err != nil || info.Size() != 300 {
			t.Errorf("written through a link: %v, %v", info, err)
		}
	})
	for _, files := range []int{3, 200} { // flushed one by one, and all at once
		t.Run(fmt.Sprintf("a flush of %d files fails", files), func(t *testing.T) {
			r := newRig(t)
			r.manyFiles(files)
			r.start()
			r.transfer("many")
			s := r.over(targetDials)
			s.dst.hooks["receive"] = func(op beneath.Op, name string) error {
				if op == beneath.OpSync && !strings.Contains(name, ".json") {
					return syscall.EIO
				}
				return nil
			}
			s.failed(transfer, s.fetch(t.Context()), pb.ErrorCode_ERROR_CODE_WRITE_ERROR)
			if left := leftovers(t, s.dst); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
			delete(s.dst.hooks, "receive")
			must(t, s.fetch(t.Context()))
			s.whole(1 << 20)
		})
	}
}

func TestFetchTellsWhatIsWrongAtTheSource(t *testing.T) {
	for _, c := range []struct {
		name, file string
		spoil      func(file string) error
		code       pb.ErrorCode
	}{
		{"gone", "payload/00000001", os.Remove, pb.ErrorCode_ERROR_CODE_NOT_FOUND},
		{"shorter", "payload/00000001", func(f string) error { return os.Truncate(f, 5) }, pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID},
		{"longer", "payload/00000001", func(f string) error { return os.Truncate(f, 1<<20) }, pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID},
		{"a link", "payload/00000001", func(f string) error { return errors.Join(os.Remove(f), os.Symlink("00000000", f)) }, pb.ErrorCode_ERROR_CODE_READ_ERROR},
		{"another manifest", layout.ManifestFile, func(f string) error { return os.WriteFile(f, []byte("{}"), 0o600) }, pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := mixed(t).over(targetDials)
			must(t, c.spoil(s.jobDir(s.src, "outbox", c.file)))
			if d := s.failed(transfer, s.fetch(t.Context()), c.code); !strings.Contains(d.Message, c.file) {
				t.Errorf("%q does not name the file", d.Message)
			}
			if _, err := os.Stat(s.jobDir(s.dst, "receive", layout.MarkerFile)); err == nil {
				t.Error("there is a marker")
			}
		})
	}
}

// More files than may be asked for at once, with a manifest that no single stream lives to bring.
func TestFetchOfManyFilesUnderCuts(t *testing.T) {
	r := newRig(t)
	r.manyFiles(1500)
	r.start()
	r.transfer("many")
	s := r.over(targetDials)
	s.cutAt.Store(300_000)
	must(t, s.fetch(t.Context()))
	s.whole(2 << 20)
}

func TestAFurtherAttemptLeavesTheSpaceThatIsToStayFree(t *testing.T) {
	s := mixed(t).over(targetDials)
	for keep, refused := range map[uint64]bool{1: false, 1 << 60: true} {
		task := &daemon.Task{Job: s.job(s.dst), Execute: s.command(transfer), Progress: func(*pb.Progress) {}}
		task.Execute.StepAttempt, task.Job.Definition.Policies.KeepFreeBytes = 2, keep
		_, err := s.dst.worker.Run(t.Context(), task)
		if step, _ := errors.AsType[*daemon.StepError](err); (step != nil && step.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE) != refused {
			t.Errorf("with %d bytes to stay free: %v", keep, err)
		}
	}
}
