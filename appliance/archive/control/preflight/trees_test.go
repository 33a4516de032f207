package preflight_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/wire/valid"
)

// arrange applies circumstances, by their names, and returns the transfer to ask for.
func (r *rig) arrange(names string) job.Request {
	req, root := r.transfer(), r.n.roots[0]
	for name := range strings.FieldsSeq(names) {
		switch name {
		case "refresh":
			req.Refresh = true
		case "consent":
			req.LeaveOut = true
		case "move":
			req.EvictAfter = true
		case "library":
			req.AllowLibraryLinks = true
		case "first":
			req.Requested = archive.Span(0, 1).Message()
		case "link":
			req.Policies = &pb.JobPolicies{StageMethods: []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK}}
		case "fat":
			root.Profile, root.Publishing = &pb.FilesystemProfile{WindowsNames: true, MaxFileBytes: 4}, &pb.Publishing{}
		case "one-time":
			root.Publishing.FirstMtime = timestamppb.New(begin.Add(time.Second))
			root.Publishing.LastMtime = root.Publishing.FirstMtime
		case "file_mode":
			root.Publishing.FileMode = 0o644
		case "root":
			root.Publishing.SetsOwner = true
		case "one-disk":
			r.s.roots[1].TotalBytes = root.TotalBytes
		case "read-only":
			r.s.roots[0].Writable = false
		case "shared":
			r.n.held["r1"].tree.SharedWith = []string{"other"}
		case "torrent":
			r.s.put("r1", "data", "", tree("T", 2))
		case "evicting", "evicted":
			r.exec(`INSERT INTO archive_jobs (job_no, id, operation, target_daemon_no, title, request, state, created_at)
				VALUES (7, randomblob(16), 3, ?, '', '{}', iif(?, 90, 30), 0)`, r.n.link.Daemon.No, name == "evicted")
			r.exec(`INSERT INTO archive_reservations VALUES (1, 7, ?, 'resource', 'r1', iif(?, 1, NULL))`, r.n.link.Daemon.No, name == "evicted")
		default:
			r.t.Fatalf("unknown circumstance %q", name)
		}
	}
	return req
}

func TestTransferOfAPlainTree(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, source, target, with, files string

		refusal, warning, delta, changes, retired string
		bytes                                     uint64 // needed at the target
	}{
		{name: "odd names and links", source: `Icon\x0d=1 l>/etc e/`, delta: `Icon\x0d l`, bytes: 1, warning: "lead out"},
		{name: "patterns for odd names", source: `a\x0d=1 b\xff=1 c=1`, files: `a? b\xff`, delta: `a\x0d b\xff`, bytes: 2},
		{name: "one new file", source: "a=1 b=2222", target: "b=2222 z=3", delta: "a", bytes: 1},
		{name: "into an empty directory", source: "a=1", target: " ", delta: "a", bytes: 1},
		{name: "only a directory is missing", source: "a=1 e/", target: "a=1"},
		{name: "nothing is missing", source: "a=1", target: "a=1", refusal: "every requested file already"},
		{name: "other bytes of the same size", source: "a=1", target: "a=2", refusal: "jobs refresh"},
		{name: "a link where a directory must be", source: "d/ d/a=1", target: "d>/etc", refusal: "a symbolic link"},
		{name: "a name in another case", source: "a=1", target: "A=1", with: "fat", refusal: `"T/A"`},
		{name: "present with another mode", source: "a=1 b=2", target: "a=1,m600", delta: "b", bytes: 1, warning: "until a refresh"},
		{name: "a directory with another mode", source: "d/a=1 d/,m700", target: "d/", delta: "d/a", bytes: 1, warning: `until a refresh (1 entry): "T/d"`},
		{name: "present without their links", source: "a=1,h1 b=1,h1 c=2", target: "a=1 b=1", delta: "c", bytes: 1, warning: "other hard links"},
		{name: "an inode counts once", source: "a=111,h1 b=111,h1", delta: "a b", bytes: 3},
		{name: "a new name of a present file", source: "a=111,h1 b=111,h1", target: "b=111", delta: "a"},
		{name: "no hard links", source: "a=111,h1 b=111,h1", with: "fat", delta: "a b", bytes: 6, warning: "become copies"},
		{name: "file_mode", source: "a=1,m600 b=1,m644 c=1,m755", with: "file_mode", delta: "a b c", bytes: 3, warning: `to 0644 (1 entry): "T/a"`},
		{name: "owner", source: "a=1,u2", delta: "a", bytes: 1, warning: "becomes user 1"},
		{name: "too late a time", source: "a=1,t1 b=1,t2", with: "one-time", delta: "a b", bytes: 2, warning: `gets that one (1 entry): "T/b"`},
		{name: "too early a time", source: "a=1", with: "one-time", delta: "a", bytes: 1, warning: "no modification time before"},
		{name: "set-ID", source: "a=1,u2,m4755", delta: "a", bytes: 1, warning: "set-ID"},

		{name: "its only file keeps changing", source: "a!busy", refusal: `"T/a" keeps changing; stop the program`},
		{name: "its only file cannot be read", source: "d/ d/a!unreadable", refusal: `can be copied: "T/d/a" (unreadable)`},
		{name: "no consent", source: `a=1 s\x0a!socket`, refusal: `"T/s\x0a" (socket)`, changes: `left_out:s\x0a`},
		{name: "consent", source: "a=1 s!socket", with: "consent", delta: "a", bytes: 1, changes: "left_out:s", warning: "(socket)"},
		{name: "not asked for", source: "a=1 s!socket", files: "a", delta: "a", bytes: 1, warning: `"T/s"`},
		{name: "other refusals come first", source: "a=1 s!socket", target: "a=2", refusal: "another file"},
		{name: "what FAT cannot hold", source: "A=1 a=1 big=12345 d:/f=1 l>A d:/ e/", with: "fat consent", delta: "A", bytes: 1,
			changes: "left_out:a left_out:big left_out:d:/f left_out:l left_out:d:"},
		{name: "directories that FAT confuses", source: "D/a=1 d/b=1 D/ d/ e/", with: "fat consent", delta: "D/a", bytes: 1,
			changes: "left_out:d/b left_out:d left_out:e"},
		{name: "nothing would be left", source: "l>a", with: "fat consent", refusal: "no symbolic links"},

		{name: "refresh", source: "a=1 b=22 c=3,m600 l>b n=4 e/", target: "a=1 b=2 c=3 d/g=5 l>a d/", with: "refresh", delta: "b c l n", bytes: 4,
			changes: "changed:b changed:c changed:l new:n new:e gone:d/g gone:d", retired: "b c d/g l d"},
		{name: "up to date as far as can be", source: "a=1,u2,m600 b=1,m700", target: "a=1,m644 b=1,m755", with: "refresh file_mode"},
		{name: "owner and time", source: "a=1,u2 b=1,t1", target: "a=1 b=1", with: "refresh root", delta: "a b", bytes: 2,
			changes: "changed:a changed:b", retired: "a b"},
		{name: "up to date on FAT", source: "a=1,t1,h1 b=1,t1,h1", target: "a=1,m777 b=1", with: "refresh fat"},
		{name: "kinds change", source: "a=1 b/f=2 b/", target: "a/f=1 b=2 a/", with: "refresh", delta: "a b/f", bytes: 2,
			changes: "changed:a new:b/f changed:b gone:a/f", retired: "a/f b a"},
		{name: "unreadable is not gone", source: "a=1 d!unreadable f!unreadable", target: "a=1 d/e/g=2 f=3 d/ d/e/", with: "refresh consent",
			changes: "left_out:d left_out:f"},
		{name: "gone within the pattern", source: "a.j=1 c=1", target: "a.j=1 b.j=2 c=2 d=3", with: "refresh", files: "*.j", changes: "gone:b.j", retired: "b.j"},
		{name: "nothing is gone by index", source: "a=1", target: "a=1 b=2", with: "refresh first"},
		{name: "a socket keeps its directory", source: "a=1", target: "a=1 d/f=1 d/ d/s!socket", with: "refresh", changes: "gone:d/f", retired: "d/f"},
		{name: "a socket is in the way", source: "d=1", target: "d/ d/s!socket", with: "refresh", refusal: "move it away"},
		{name: "links are joined", source: "a=1,h1 b=1,h1", target: "a=1 b=1", with: "refresh", delta: "b", changes: "changed:b", retired: "b"},
		{name: "links are split", source: "a=1 b=1", target: "a=1,h1 b=1,h1", with: "refresh", delta: "b", bytes: 1, changes: "changed:b", retired: "b"},
		{name: "names outside keep their mode", source: "a=1,m600", target: "a=1,n1", with: "refresh", delta: "a", bytes: 1, changes: "changed:a", retired: "a"},
		{name: "a link may have other names", source: "l>a,t1", target: "l>a", with: "refresh", delta: "l", changes: "changed:l", retired: "l"},
		{name: "a shared directory of another user", source: "a=1 d/", target: "a=1 d/,u2,m777", with: "refresh", changes: "attributes:d", warning: "may not set"},
		{name: "a file of another user", source: "a=1,m600", target: "a=1,u2", with: "refresh", delta: "a", bytes: 1, changes: "changed:a", retired: "a"},
		{name: "an empty source empties nothing", target: "a=1", with: "refresh", refusal: "holds no files"},
		{name: "no copy", source: "a=1", with: "refresh", refusal: "no copy to refresh"},
		{name: "refresh of a torrent", with: "torrent refresh", refusal: "is a torrent"},
		{name: "a torrent uses the copy", source: "a=1", target: "a=2", with: "refresh shared", refusal: "uses the files"},
		{name: "an evict rests on the copy", source: "a=1", target: "b=2", with: "refresh evicting", refusal: "must stay as it is"},
		{name: "adding under an evict", source: "a=1", target: "b=2", with: "evicting", delta: "a", bytes: 1, warning: "rests on the copy"},
		{name: "gone because it was moved", source: "a=1", target: "a=1 b=2", with: "refresh evicted", changes: "gone:b", retired: "b", warning: "nowhere else"},

		{name: "move on one disk that must link", source: "a=1", with: "move one-disk link", refusal: "--copy"},
		{name: "a new mode forces a copy", source: "a=1,m600 l>a", with: "move one-disk link file_mode", delta: "a l", bytes: 1},
		{name: "one file keeps its mode", source: "a=1,m600 b=1,m644", with: "move one-disk link file_mode", refusal: "--copy"},
		{name: "move on one disk", source: "a=1", with: "move one-disk", warning: "files are copied", delta: "a", bytes: 1},
		{name: "move on one disk by links", source: "a=1,n1", with: "move one-disk library", delta: "a", bytes: 1},
		{name: "move of half a link group", source: "a=1,h1 b=1,h1", files: "a", with: "move", refusal: "--allow-library-links"},
		{name: "move from a read-only root", source: "a=1", with: "move read-only", refusal: "cannot write"},
		{name: "move of a part of a torrent", with: "torrent move first", refusal: "would be lost"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := treeRig(t, test.source, test.target)
			v := r.preview(r.arrange(test.with), strings.Fields(test.files)...)
			if got := r.changes(v); got != test.changes || int(v.Summary.LeftOut) != strings.Count(got, "left_out") {
				t.Errorf("changes: %s; %d left out", got, v.Summary.LeftOut)
			}
			if refused(t, v.Error, test.refusal) {
				if asks := v.Error.GetDetails()["consent"] == "leave_out"; asks != (test.changes != "") || v.Draft != nil {
					t.Errorf("%v, draft %v", v.Error, v.Draft)
				}
				return
			}
			requested, _ := archive.ReadIndexSet("", v.Draft.GetRequested())
			present, _ := archive.ReadIndexSet("", v.Draft.GetBaseline().GetPresent())
			delta, retired := r.s.names(requested.Minus(present).Message()), r.n.names(v.Draft.GetTree().GetRefresh().GetRetired())
			if bytes := v.Summary.Needs[1].Bytes; delta != test.delta || retired != test.retired || bytes != test.bytes {
				t.Errorf("delta %q, retired %q, %d bytes", delta, retired, bytes)
			}
			if !strings.Contains(strings.Join(v.Warnings, "\n"), test.warning) {
				t.Errorf("warnings: %q", v.Warnings)
			}
			if o := r.check(v); !proto.Equal(o.Definition, v.Draft) {
				t.Errorf("the job is not the previewed one: %+v", o)
			}
			v.Draft.JobId, v.Draft.CreatedAt = v.ID.String(), timestamppb.New(begin)
			if err := valid.Message(v.Draft); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestSumsOfARefresh(t *testing.T) {
	t.Parallel()
	r := treeRig(t, "a=1,t1 b=22 l>a m=333,h1 n=333,h1 e/", "a=1 b=4444 g=55555")
	s := r.passed(r.arrange("refresh")).Summary
	want := preflight.RefreshSummary{New: 4, NewBytes: 6, Changed: 2, ChangedBytes: 3, Gone: 1, GoneBytes: 5, TrashBytes: 10}
	if *s.Refresh != want || s.Transfer != 5 || s.TransferBytes != 6 || s.HardLinks != 1 || s.Symlinks != 1 || s.Directories != 2 || s.Omitted != 0 {
		t.Errorf("%+v, %+v", s, *s.Refresh)
	}
}

func TestJobDoesWhatItsPreviewStated(t *testing.T) {
	t.Parallel()
	const source, target = "a=1,m600 d/ s!socket", "a=1 b=2"
	for _, test := range []struct{ name, source, target, with, refusal string }{
		{name: "time of a directory", source: "a=1,m600 d/,t7 s!socket"},
		{name: "more is left out", source: source + " t!fifo", refusal: "at daemon seedbox since the preview"},
		{name: "a file in the copy", target: target + " c=3", refusal: "since the preview"},
		{name: "shape of the copy", target: "a=1 b=2,m600", refusal: "since the preview"},
		{name: "file_mode", with: "file_mode", refusal: "since the preview"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := treeRig(t, source, target)
			v := r.passed(r.arrange("refresh consent"))
			r.arrange(test.with)
			r.s.hold(cmp.Or(test.source, source))
			r.n.hold(cmp.Or(test.target, target))
			refused(t, r.check(v).Error, test.refusal)
		})
	}
}

func TestScatteredChangesFitADefinition(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for _, with := range []string{"", "refresh"} {
		var source, target strings.Builder
		for i := range 2500 {
			fmt.Fprintf(&source, "%04da=1 %04db=1 ", i, i)
			fmt.Fprintf(&target, "%04da=1 %04dc=1 ", i, i)
		}
		r := treeRig(t, source.String()+"z=large", target.String()+"z=large")
		limits, _ := proto.Marshal(&pb.Limits{MaxEnvelopeBytes: valid.MinEnvelopeBytes})
		r.exec(`UPDATE daemons SET limits = ?`, limits)
		v := r.passed(r.arrange(with))
		if n := v.Summary.Present; n < 400 || n > 2500 || !strings.HasSuffix(r.s.names(v.Draft.GetBaseline().GetPresent()), " z") {
			t.Errorf("%q: %+v", with, v.Summary)
		}
	}
}

func TestEvictionOfAPlainTree(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, source, files, committed string
		sourceNow, targetNow           string
		consent                        bool

		refusal, released string
		allDirectories    bool
	}{
		{name: "links and directories", source: "a=1,h1 b=1,h1 l>/x e/", committed: "a=1 b=1 l>/x e/", released: "a b l", allDirectories: true},
		{name: "a part", source: "a=1 b=2", files: "b", committed: "b=2", released: "b"},
		{name: "a socket stays", source: "a=1 s!socket", committed: "a=1", released: "a", allDirectories: true},
		{name: "into more", source: "b=2", committed: "a=1 b=2 c=3", released: "b", allDirectories: true},
		{name: "a directory that the copy lacks stays", source: "a=1 e/", committed: "a=1", released: "a"},
		{name: "edited since", source: "a=1 b=2", committed: "a=1 b=2", sourceNow: "a=1 b=3", refusal: `"T/b" (the copy has another version)`},
		{name: "a link edited since", source: "l>a", committed: "l>a", sourceNow: "l>b", consent: true, refusal: "another version"},
		{name: "indices have moved", source: "b=2", committed: "b=2", sourceNow: "a=2 b=2", refusal: `"T/a" (it is not in the copy)`},
		{name: "only the rest", source: "b=2", committed: "b=2", sourceNow: "a=2 b=2", consent: true, released: "b", allDirectories: true},
		{name: "the copy was edited", source: "a=1 b=2", committed: "a=1 b=2", targetNow: "a=1 b=3", refusal: `"T/b"`},
		{name: "the copy has got more", source: "a=1", committed: "a=1", targetNow: "a=1 z=1", released: "a", allDirectories: true},
		{name: "both were edited", source: "a=1", committed: "a=1", sourceNow: "a=2", targetNow: "a=2", released: "a", allDirectories: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := treeRig(t, test.source, "")
			parent := r.passed(r.arrange("consent"), strings.Fields(test.files)...).Draft
			r.n.hold(test.committed)
			c := r.completed(parent)
			r.s.hold(cmp.Or(test.sourceNow, test.source))
			r.n.hold(cmp.Or(test.targetNow, test.committed))
			if o, err := r.pre.Check(ctx, c); err != nil || (o.Error == nil) != (test.sourceNow == "" && test.refusal == "") {
				t.Errorf("as the end of a move: %+v, %v", o, err)
			}
			c.Request.LeaveOut = test.consent
			v := r.preview(c.Request)
			if refused(t, v.Error, test.refusal) {
				return
			}
			if got := r.s.names(v.Draft.GetRequested()); got != test.released || v.Draft.GetTree().GetAllDirectories() != test.allDirectories {
				t.Errorf("released %q, %v", got, v.Draft.GetTree())
			}
			c.PreviewNo, c.Request.Requested = v.No, v.Draft.GetRequested()
			if o, err := r.pre.Check(ctx, c); err != nil || !proto.Equal(o.Definition, v.Draft) {
				t.Errorf("the job is not the previewed one: %+v, %v", o, err)
			}
			kept := cmp.Or(test.targetNow, test.committed)
			if proven := v.Draft.GetEviction().GetTargetCommit(); test.targetNow != "" && proto.Equal(proven.GetResource(), c.Commit.GetResource()) {
				t.Errorf("VERIFY would prove another tree than was compared: %v", proven)
			}
			v.Draft.JobId = c.Request.Parent.String()
			for _, now := range []string{kept, kept + " zz=1", strings.ReplaceAll(kept, "=", "=9"), ""} {
				r.n.hold(now)
				d, err := r.pre.CheckKept(ctx, job.Peer{No: r.n.link.Daemon.No, ID: r.n.link.Daemon.ID}, v.Draft, "")
				if err != nil || (d == nil) != strings.HasPrefix(now, kept) {
					t.Errorf("before the purge, with %q: %v, %v", now, d, err)
				}
			}
		})
	}
}

// evicting previews the eviction of a tree whose copy is the committed one.
func evicting(t *testing.T, source, committed string) (*rig, preflight.Preview) {
	r := treeRig(t, source, "")
	parent := r.passed(r.arrange("")).Draft
	r.n.hold(committed)
	c := r.completed(parent)
	v := r.passed(c.Request)
	c.PreviewNo = v.No
	if o, err := r.pre.Check(ctx, c); err != nil || o.Error != nil {
		t.Fatal(o, err)
	}
	v.Draft.JobId = c.Request.Parent.String()
	return r, v
}

func TestEvictionTellsWhatTheCopyLacks(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		"a=1 b=1 d/,t7":    "",
		"a=1,m600 b=1 d/":  `mode, owner or time`,
		"a=1,t7 b=1 d/":    `(1 entry): "T/a"`,
		"a=1 b=1 d/,u2":    `is lost (1 entry): "T/d"`,
		"a=1,h1 b=1,h1 d/": "other hard links",
	} {
		_, v := evicting(t, source, "a=1 b=1 d/")
		if got := strings.Join(v.Warnings, "\n"); !strings.Contains(got, want) || strings.Contains(got, "the copy has") != (want != "") {
			t.Errorf("%s: %s", source, got)
		}
	}
}

func TestEmptyDirectoriesAreCheckedBeforeThePurge(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ source, now, refusal string }{
		{"a=1 e/", "a=1 e/,m700", ""},
		{"a=1 e/", "a=1", `directory "T/e" is missing`},
		{"a=1 e/", "a=1 f/", `directory "T/e" is missing`},
		{"a=1", "a=1", ""},
	} {
		r, v := evicting(t, test.source, "a=1 e/")
		r.n.hold(test.now)
		for range 2 { // the first look replaces the stored tree
			d, err := r.pre.CheckKept(ctx, job.Peer{No: r.n.link.Daemon.No, ID: r.n.link.Daemon.ID}, v.Draft, "")
			if err != nil {
				t.Fatal(err)
			}
			refused(t, d, test.refusal)
		}
	}
}
