//go:build linux

package work_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

const tag = "a tag that no copy has"

// tagged names the file that the tests edit in the content of evicting.
func tagged(version torrenttest.Version) string {
	if version == 0 {
		return "shows/one.mkv"
	}
	return "shows/a/first.bin"
}

// writeTag edits a file in place and keeps its size and mtime, as some taggers do.
func writeTag(t *testing.T, file string) {
	t.Helper()
	st, err := os.Stat(file)
	must(t, err)
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte(tag)[:min(int64(len(tag)), st.Size())], 0)
	must(t, errors.Join(err, f.Close()))
	setMtime(t, file, st)
}

// setMtime gives a file its earlier mtime, in a later tick of the file system's clock than its last change.
func setMtime(t *testing.T, file string, was fs.FileInfo) {
	t.Helper()
	for {
		must(t, os.Chtimes(file, time.Time{}, was.ModTime()))
		now, err := os.Stat(file)
		if must(t, err); ctime(now) != ctime(was) {
			return
		}
	}
}

func ctime(st fs.FileInfo) syscall.Timespec { return st.Sys().(*syscall.Stat_t).Ctim }

// hasTag reports whether the edit is in some file below the directory.
func hasTag(t *testing.T, dir string) (found bool) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(name)
			found = found || bytes.Contains(data, []byte(tag))
		}
		return err
	}))
	return found
}

// namesFile checks that a step was refused or held because of the file.
func namesFile(t *testing.T, err error, name string) *pb.ErrorDetail {
	t.Helper()
	var d *pb.ErrorDetail
	if step := new(daemon.StepError); errors.As(err, &step) {
		d = step.Detail
	} else if hold := new(daemon.Held); errors.As(err, &hold) {
		d = hold.Detail
	}
	if d.GetCode() != pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT || !strings.Contains(d.GetMessage(), name) {
		t.Fatalf("%v, want STALE_FINGERPRINT with %s", err, name)
	}
	return d
}

// unreading is a torrent client: it reports files as complete without having read them.
type unreading struct {
	backend.Backend
	tree *backend.Tree
}

func (u unreading) Describe(ctx context.Context) (backend.Description, error) {
	d, err := u.Backend.Describe(ctx)
	d.Client = true
	return d, err
}

func (u unreading) ContentTree(context.Context, string, backend.TreeOptions) (*backend.Tree, error) {
	tree := *u.tree
	tree.Digest = nil
	return &tree, nil
}

func (unreading) Unquiesce(context.Context, string, pb.BackendState) error { return nil }

func TestReleaseRefusesATorrentEditedBeforeThePreview(t *testing.T) {
	for _, version := range []torrenttest.Version{torrenttest.V1, torrenttest.V2, torrenttest.Hybrid} {
		for _, client := range []bool{false, true} {
			t.Run(fmt.Sprint(version, client), func(t *testing.T) {
				r := evicting(t, version)
				if client {
					r.src.useBackend(unreading{r.src.backend, r.tree(r.src, r.resource)})
				}
				writeTag(t, r.src.at("content", tagged(version)))
				if !client {
					r.def.SourceContentRevision = r.tree(r.src, r.resource).Header.GetContentRevision()
				}
				had := r.holdings()
				r.steps(verifying)
				_, err := r.run(release)
				namesFile(t, err, tagged(version))
				if same(t, "source", r.holdings(), had); r.src.record != nil {
					t.Error("the release has passed its commit point")
				}
			})
		}
	}
}

// trashEdits are the ways in which a file in the trash gets other bytes. Each is prepared after RELEASE.
var trashEdits = map[string]func(t *testing.T, r *rig, file string){
	"mtime kept": func(t *testing.T, _ *rig, file string) { writeTag(t, file) },
	"hard link": func(t *testing.T, r *rig, file string) {
		link := filepath.Join(r.src.dir, "link")
		must(t, os.Link(file, link))
		writeTag(t, link)
		must(t, os.Remove(link))
	},
	"grown": func(t *testing.T, _ *rig, file string) {
		data, err := os.ReadFile(file)
		must(t, errors.Join(err, os.WriteFile(file, append(data, tag...), 0o644)))
	},
	"replaced": func(t *testing.T, _ *rig, file string) {
		data, err := os.ReadFile(file)
		copy(data, tag)
		must(t, errors.Join(err, os.WriteFile(file+".new", data, 0o644), os.Rename(file+".new", file)))
	},
}

func TestPurgeHoldsForAnEditAndRestoreBringsItBack(t *testing.T) {
	for _, version := range []torrenttest.Version{0, torrenttest.V1} {
		for how, edit := range trashEdits {
			t.Run(fmt.Sprint(version, how), func(t *testing.T) {
				r, name := evicting(t, version), tagged(version)
				files := fileNames(listing(t, r.src.paths["content"]))
				r.steps(verifying, release)
				edit(t, r, r.inTrash(name))
				trash := listing(t, r.inTrash(""))
				_, err := r.run(purge)
				namesFile(t, err, name)
				held(t, err, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
				same(t, "trash", listing(t, r.inTrash("")), trash)

				r.params[restore] = func() *pb.ExecuteStepCommand {
					return &pb.ExecuteStepCommand{Step: restore, Params: &pb.ExecuteStepCommand_Restore{Restore: &pb.RestoreParams{}}}
				}
				r.steps(restore)
				if back := fileNames(listing(t, r.src.paths["content"])); len(back) != len(files) || !hasTag(t, r.src.at("content", "shows")) {
					t.Errorf("restored: %v", back)
				}
				if warning := r.src.evidence[restore].GetRestore().GetWarning(); !strings.Contains(warning, name) {
					t.Errorf("warning %q", warning)
				}
				if left := listing(t, r.src.paths["metainfo"]); len(left) > 0 {
					t.Errorf("a client may download over the edit: %v", left)
				}
			})
		}
	}
}

func TestPurgeSeesAWriteThroughADescriptorOpenedBeforeTheRelease(t *testing.T) {
	r := evicting(t, 0)
	f, err := os.OpenFile(r.src.at("content", tagged(0)), os.O_WRONLY, 0)
	must(t, err)
	r.steps(verifying, release)
	was, err := f.Stat()
	must(t, err)
	_, err = f.WriteString(tag)
	must(t, errors.Join(err, f.Close()))
	setMtime(t, r.inTrash(tagged(0)), was)
	_, err = r.run(purge)
	namesFile(t, err, tagged(0))
}

func TestPurgeRemovesFilesThatWereOnlyTouched(t *testing.T) {
	r := evicting(t, 0)
	r.steps(verifying, release)
	must(t, os.Chtimes(r.inTrash("shows/run"), time.Time{}, time.Unix(1e9, 0)))
	file := r.inTrash(tagged(0)) // gets another inode, as after a move to another disk
	data, err := os.ReadFile(file)
	must(t, errors.Join(err, os.WriteFile(file+".new", data, 0o644), os.Rename(file+".new", file)))
	r.steps(purge)
	r.close()
	r.noLeftovers()
}

// A PURGE that has read for long is sent again after a new check of the copy. It must not start over.
func TestPurgeReadsTheTrashOnce(t *testing.T) {
	r := evicting(t, 0)
	r.steps(verifying, release)
	var mu sync.Mutex
	opened, late := 0, errors.New("late")
	r.src.hooks["content"] = func(op beneath.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if op == beneath.OpOpen && strings.HasSuffix(name, tagged(0)) {
			opened++
		}
		return nil
	}
	_, err := r.src.worker.Run(t.Context(), &daemon.Task{Job: r.job(r.src), Execute: r.command(purge), Progress: func(*pb.Progress) {},
		Confirmed: func(context.Context) error { return late }})
	if !errors.Is(err, late) || opened != 1 {
		t.Fatalf("%v after %d readings", err, opened)
	}
	if r.steps(purge); opened != 1 {
		t.Errorf("%d readings", opened)
	}
}

// TestEditAtAnyMomentOfAnEvictSurvives edits the source before each file system call of RELEASE and PURGE in turn. Only the call
// that removes the file comes after the last check.
func TestEditAtAnyMomentOfAnEvictSurvives(t *testing.T) {
	for _, version := range []torrenttest.Version{0, torrenttest.V1} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			t.Parallel()
			for n, edited := 1, true; edited; n += stride() {
				r, name := evicting(t, version), tagged(version)
				r.steps(verifying)
				var mu sync.Mutex
				calls, at := 0, ""
				edited = false
				r.src.hooks["content"] = func(op beneath.Op, on string) error {
					mu.Lock()
					defer mu.Unlock()
					if calls++; calls != n || op == beneath.OpUnlink && strings.HasSuffix(on, name) {
						return nil
					}
					for _, file := range []string{r.src.at("content", name), r.inTrash(name)} {
						if _, err := os.Stat(file); err == nil {
							writeTag(t, file)
							edited, at = true, string(op)+" "+on
						}
					}
					return nil
				}
				_, err := r.run(release)
				if err == nil {
					_, err = r.run(purge)
				}
				if edited && (err == nil || !hasTag(t, r.src.dir)) {
					t.Fatalf("edited before call %d, %s: the evict ended with %v, and the edit is kept: %v", n, at, err, hasTag(t, r.src.dir))
				}
				r.discard()
			}
		})
	}
}

func TestCancelKeepsAFileEditedAtTheTarget(t *testing.T) {
	for _, intoExisting := range []bool{false, true} {
		r := newRig(t)
		r.plainTree()
		if intoExisting {
			r.dst.put("shows/other", nil, 0o644)
		}
		r.start()
		r.transfer("shows")
		r.def.Policies.StageMethods = methods{bySparse}
		r.steps(stage, transfer, materialize)
		writeTag(t, r.dst.at("content", tagged(0)))
		must(t, os.Chmod(r.dst.at("content", "shows/run"), 0o700)) // another ctime, the same bytes
		must(t, r.undoTarget())
		left := listing(t, r.dst.paths["content"])
		if _, run := left["shows/run"]; run || !hasTag(t, r.dst.at("content", "")) {
			t.Errorf("left: %v", fileNames(left))
		}
	}
}

func TestRefreshReplacesNoFileEditedAfterItsLastListing(t *testing.T) {
	r, _ := refreshing(t)
	r.dst.reached = func(point string) {
		if point == "refresh: checked" {
			writeTag(t, r.dst.at("content", "t/edited"))
		}
	}
	_, err := r.run(materialize)
	namesFile(t, err, "t/edited")
	if data, _ := os.ReadFile(r.dst.at("content", "t/edited")); string(data) != tag[:3] {
		t.Errorf("the copy has %q", data)
	}
}

func TestCancelledRefreshKeepsAnEditWithTheSameMtime(t *testing.T) {
	r, _ := refreshing(t)
	r.steps(materialize)
	writeTag(t, r.dst.at("content", "t/edited"))
	heldFor(t, r.undoTarget(), pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
	if data, _ := os.ReadFile(r.dst.at("content", "t/edited")); string(data) != tag[:3] {
		t.Errorf("the copy has %q", data)
	}
}

// releasedByOlderDaemon runs RELEASE and leaves the journal as versions did that recorded no digests.
func (r *rig) releasedByOlderDaemon() {
	r.steps(verifying, release)
	must(r.t, r.src.journal.List(r.t.Context(), func(e daemon.JournalEntry) bool {
		e.SHA256 = ""
		must(r.t, r.src.journal.Put(r.t.Context(), e))
		return true
	}, release))
}

func TestTrashWithoutDigestsIsHeldAndCanBeRestored(t *testing.T) {
	for _, version := range []torrenttest.Version{0, torrenttest.V1} {
		r := evicting(t, version)
		r.releasedByOlderDaemon()
		trash := listing(t, r.inTrash(""))
		_, err := r.run(purge)
		if hold := new(daemon.Held); !errors.As(err, &hold) || !strings.Contains(hold.Detail.GetMessage(), "Restore the job") {
			t.Fatal(err)
		}
		same(t, "trash", listing(t, r.inTrash("")), trash)
		r.steps(restore)
		if _, err := os.Stat(r.src.at("content", tagged(version))); err != nil {
			t.Error(err)
		}
		r.close()
		r.noLeftovers()
	}
}

func TestReleaseHoldsForAFileEditedAfterItsRecord(t *testing.T) {
	for _, wayOn := range []pb.JobStep{restore, release} {
		r := evicting(t, 0)
		file := r.src.at("content", tagged(0))
		r.src.reached = func(point string) {
			if point == "release: after the record" {
				must(t, os.WriteFile(file, []byte(tag), 0o644))
			}
		}
		r.steps(verifying)
		_, err := r.run(release)
		namesFile(t, err, tagged(0))
		held(t, err, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
		if r.src.reached = nil; wayOn == release {
			must(t, os.Rename(file, filepath.Join(r.src.dir, "saved")))
			r.steps(release, purge)
		} else {
			r.steps(restore)
		}
		r.close()
		if r.noLeftovers(); !hasTag(t, r.src.dir) {
			t.Error("the edit is lost")
		}
	}
}

// A file that arrived corrupt has the wrong digest too, but nobody has written to it.
func TestCancelRemovesAFileThatArrivedCorrupt(t *testing.T) {
	for _, intoExisting := range []bool{false, true} {
		r := newRig(t)
		r.plainTree()
		if intoExisting {
			r.dst.put("shows/other", nil, 0o644)
		}
		r.start()
		had := fileNames(listing(t, r.dst.paths["content"]))
		r.transfer("shows")
		r.def.Policies.StageMethods, r.def.Policies.MaterializeMethods = methods{bySparse}, methods{byRename}
		r.steps(stage, transfer)
		flip(t, r.jobDir(r.dst, "receive", "payload/"+payloadOf(t, r, tagged(0))), 10_000)
		r.steps(materialize)
		r.fails(verifying, pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE)
		must(t, r.undoTarget())
		if left := fileNames(listing(t, r.dst.paths["content"])); len(left) != len(had) {
			t.Errorf("left: %v", left)
		}
	}
}
