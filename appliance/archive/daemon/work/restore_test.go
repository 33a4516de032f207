//go:build linux

package work_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

const restore = pb.JobStep_JOB_STEP_RESTORE

// holdings are the content and the torrent files of the source. Directories are made anew, so their inodes are left out.
func (r *rig) holdings() map[string]line {
	out := map[string]line{}
	for _, root := range []string{"content", "metainfo"} {
		for name, l := range listing(r.t, r.src.paths[root]) {
			if l.mode.IsDir() {
				l.inode = 0
			}
			out[root+"/"+name] = l
		}
	}
	return out
}

func (r *rig) inTrash(name string) string {
	return r.src.at("content", ".archive-control/trash/"+r.def.GetJobId()+"/"+name)
}

func TestRestoreKilledAtEveryPoint(t *testing.T) {
	for _, version := range []torrenttest.Version{0, torrenttest.V2} {
		for n, stopped := 1, true; stopped; n += stride() {
			r := evicting(t, version)
			must(t, os.Chmod(r.src.at("content", "shows"), 0o700))
			had := r.holdings()
			r.steps(verifying, release)
			stop := &stopper{n: n}
			_, stopped = r.until(stop, []pb.JobStep{restore})
			r.restart(nil)
			r.steps(restore)
			r.close()
			same(t, "restored", r.holdings(), had)
			r.noLeftovers()
			if e := r.src.evidence[restore].GetRestore(); e.GetFiles() == 0 || e.GetLogicalBytes() == 0 {
				t.Errorf("evidence %v", e)
			}
			if t.Failed() {
				t.Fatalf("killed at change %d, %s", n, stop.what())
			}
			_ = os.RemoveAll(filepath.Dir(r.src.dir))
		}
	}
}

func TestRestoreWithoutAJournal(t *testing.T) {
	for _, version := range []torrenttest.Version{0, torrenttest.V1} {
		r := evicting(t, version)
		had := r.holdings()
		r.steps(verifying, release)
		r.next()
		r.steps(restore)
		same(t, "restored", r.holdings(), had)
	}
}

func TestRestoreReplacesNothing(t *testing.T) {
	r := evicting(t, 0)
	had := r.holdings()
	r.steps(verifying, release)
	r.src.put("shows/one.mkv", []byte("newer"), 0o644)
	since := r.holdings()
	if d := r.fails(restore, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT); d.GetDetails()["path"] != "shows/one.mkv" {
		t.Errorf("%v", d)
	}
	same(t, "refused", r.holdings(), since)
	// The same file under both names is what a crash leaves where a rename is a link and an unlink.
	must(t, os.Remove(r.src.at("content", "shows/one.mkv")))
	must(t, os.Link(r.inTrash("shows/one.mkv"), r.src.at("content", "shows/one.mkv")))
	r.steps(restore)
	same(t, "restored", r.holdings(), had)
}

func TestRestoreTellsWhatIsMissing(t *testing.T) {
	r := evicting(t, torrenttest.V1)
	files := len(fileNames(listing(t, r.src.paths["content"])))
	r.steps(verifying, release)
	must(t, os.Remove(r.inTrash("shows/a/first.bin")))
	if d := r.fails(restore, pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE); d.GetDetails()["path"] != "shows/a/first.bin" {
		t.Errorf("%v", d)
	}
	if back := fileNames(listing(t, r.src.paths["content"])); len(back) != files-1 || len(listing(t, r.src.paths["metainfo"])) != 0 {
		t.Errorf("back are %v, and the torrent file must not be", back)
	}
	r.next()
	r.fails(restore, pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE)
}

// TestRestoreOfALongTorrentName: the name is cut in the trash, anywhere before or in its ending.
func TestRestoreOfALongTorrentName(t *testing.T) {
	for _, n := range []int{166, 170, 240} {
		r := evicting(t, torrenttest.V1)
		was := fileNames(listing(t, r.src.paths["metainfo"]))[0]
		must(t, os.Rename(r.src.at("metainfo", was), r.src.at("metainfo", strings.Repeat("n", n)+".torrent")))
		r.restart(nil)
		r.steps(verifying, release, restore)
		if got := fileNames(listing(t, r.src.paths["metainfo"])); len(got) != 1 || strings.TrimLeft(got[0], "n") != ".torrent" {
			t.Errorf("%d: %v", n, got)
		}
	}
}

func TestRestoreReadsFilesThatWereWrittenTo(t *testing.T) {
	for version, name := range map[torrenttest.Version]string{0: "shows/one.mkv", torrenttest.V1: "shows/a/first.bin"} {
		r := evicting(t, version)
		r.steps(verifying, release)
		good, err := os.ReadFile(r.inTrash(name))
		must(t, err)
		must(t, os.WriteFile(r.inTrash(name), make([]byte, len(good)), 0o644))
		must(t, os.Chtimes(r.inTrash(name), time.Time{}, time.Unix(1e9, 0)))
		r.fails(restore, pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE)
		must(t, os.WriteFile(r.src.at("content", name), good, 0o644))
		r.steps(restore)
	}
}

func TestRestoreTellsOfAMissingTorrentFile(t *testing.T) {
	r := evicting(t, torrenttest.V1)
	r.steps(verifying, release)
	entries, err := filepath.Glob(r.inTrash("*.released"))
	must(t, err)
	for _, name := range entries {
		must(t, os.Remove(name))
	}
	r.fails(restore, pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE)
}

func TestRestoreKeepsADirectoryShared(t *testing.T) {
	const mode = os.ModeDir | os.ModeSetgid | os.ModeSticky | 0o777
	r := evicting(t, 0)
	must(t, os.Chmod(r.src.at("content", "shows"), mode))
	r.steps(verifying, release, restore)
	st, err := os.Stat(r.src.at("content", "shows"))
	if must(t, err); st.Mode() != mode {
		t.Errorf("%v, was %v", st.Mode(), mode)
	}
}
