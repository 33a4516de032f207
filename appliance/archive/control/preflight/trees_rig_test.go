package preflight_test

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
)

func digest(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) }

// entry reads "file=bytes", "link>text", "directory/" or "uncarried!reason". After commas follow, in octal, m: mode,
// u: owner and group, t: time, h: link group, n: names outside the tree.
func entry(word string) *pb.FileEntry {
	parts := strings.Split(word, ",")
	at := strings.IndexAny(parts[0], "=>!")
	if at < 0 {
		at = len(parts[0]) - 1
	}
	e := &pb.FileEntry{Path: path.Join("T", word[:at]), Present: pb.DiskPresence_DISK_PRESENCE_FINAL_NAME, Mtime: timestamppb.New(begin),
		Ownership: &pb.Ownership{Mode: 0o755, Uid: 1, Gid: 1}}
	switch rest := parts[0][at+1:]; word[at] {
	case '=':
		n := uint64(len(rest))
		e.Kind, e.Sha256, e.Selected, e.LinkCount = pb.FileKind_FILE_KIND_REGULAR, digest(rest), true, 1
		e.LogicalBytes, e.CompletedBytes, e.DiskBytes = n, n, n
	case '>':
		e.Kind, e.LinkText, e.Selected = pb.FileKind_FILE_KIND_SYMLINK, rest, true
		if !path.IsAbs(rest) {
			e.SymlinkTarget = path.Join(path.Dir(e.Path), rest)
		}
	case '!':
		e.Kind, e.Note, e.Busy = pb.FileKind_FILE_KIND_UNCARRIED, rest, rest == "busy"
	default:
		e.Kind = pb.FileKind_FILE_KIND_DIRECTORY
	}
	for _, option := range parts[1:] {
		number, _ := strconv.ParseUint(option[1:], 8, 32)
		switch n := uint32(number); option[0] {
		case 'm':
			e.Ownership.Mode = n
		case 'u':
			e.Ownership.Uid, e.Ownership.Gid = n, n
		case 't':
			e.Mtime = timestamppb.New(begin.Add(time.Duration(n) * time.Second))
		case 'h':
			e.LinkGroup = n
		case 'n':
			e.LinkCount += n
		}
	}
	return e
}

// hold gives the daemon the plain tree T of these entries, with revisions that follow from them.
func (d *daemon) hold(words string) {
	var files, others []*pb.FileEntry
	names := map[uint32]uint32{}
	for word := range strings.FieldsSeq("/ " + words) {
		if e := entry(word); e.Selected {
			files = append(files, e)
			names[e.LinkGroup]++
		} else {
			others = append(others, e)
		}
	}
	var content, shape strings.Builder
	for _, e := range files {
		fmt.Fprintln(&content, e.Path, e.Sha256, e.LinkText)
	}
	sum := digest(content.String())
	t := &pb.ContentTree{Files: slices.Concat(files, others), BackendState: pb.BackendState_BACKEND_STATE_NOT_MANAGED, ContentRevision: sum,
		Resource: &pb.ResourceRef{ClientId: d.link.Daemon.ID.String(), ResourceId: "r1", Identity: &pb.ResourceIdentity{TreeFingerprint: sum, DisplayName: "T"}}}
	for i, e := range t.Files {
		e.Index, e.ContentRevision = uint32(i), sum
		if e.LinkGroup != 0 {
			e.LinkCount += names[e.LinkGroup] - 1
		}
		fmt.Fprintln(&shape, e.Path, e.Ownership.Mode, e.LinkGroup)
	}
	t.ShapeRevision = digest(shape.String())
	d.mu.Lock()
	defer d.mu.Unlock()
	d.revision++
	d.held["r1"] = &held{tree: t, summary: &pb.ResourceSummary{Resource: t.Resource, ContentRootId: d.roots[0].RootId, ContentRevision: sum}}
}

// treeRig has two daemons on two disks; target "" has no copy.
func treeRig(t *testing.T, source, target string) *rig {
	r := newRig(t)
	r.n.roots[0].Publishing = &pb.Publishing{Uid: 1, Gids: []uint32{1}, KeepsModes: true, SupportsSymlink: true}
	r.s.roots[1].TotalBytes *= 2
	r.s.hold(source)
	if target != "" {
		r.n.hold(target)
	}
	return r
}

// names lists the entries of a set, without the top directory.
func (d *daemon) names(m *pb.IndexSet) string {
	set, _ := archive.ReadIndexSet("", m)
	var list []string
	for i := range set.All() {
		list = append(list, strings.TrimPrefix(d.held["r1"].tree.Files[i].Path, "T/"))
	}
	return strings.Join(list, " ")
}

// changes lists the stored rows that have a change.
func (r *rig) changes(v preflight.Preview) string {
	r.t.Helper()
	files, err := r.pre.Files(ctx, v.ID, -1, 100, preflight.Added, preflight.Changed, preflight.Gone, preflight.Attributes, preflight.LeftOut)
	if err != nil {
		r.t.Fatal(err)
	}
	var list []string
	for _, f := range files {
		if f.Change == preflight.LeftOut && f.Warning == "" {
			r.t.Errorf("%s is left out without a reason", f.Path)
		}
		list = append(list, string(f.Change)+":"+strings.TrimPrefix(f.Path, "T/"))
	}
	return strings.Join(list, " ")
}

// completed stores a transfer as having committed what the target holds now, and returns the eviction that follows it.
func (r *rig) completed(parent *pb.JobDefinition) job.Check {
	id, tree := uuid.New(), r.n.held["r1"].tree
	commit := &pb.CommitEvidence{ClientId: tree.Resource.ClientId, Resource: tree.Resource, ContentRevision: tree.ContentRevision}
	def, _ := proto.Marshal(parent)
	evidence, _ := proto.Marshal(&pb.StepEvidence{Evidence: &pb.StepEvidence_Commit{Commit: commit}})
	r.exec(`INSERT INTO archive_jobs (job_no, id, operation, title, request, state, definition, created_at) VALUES (7, ?, 1, '', '{}', 90, ?, 0)`, id, def)
	r.exec(`INSERT INTO archive_evidence (job_no, step, command_no, sha256, evidence, stored_at) VALUES (7, 50, 1, '', ?, 0)`, evidence)
	return job.Check{JobNo: int64(r.count(`SELECT max(job_no) FROM archive_jobs`)), Parent: parent, Commit: commit, Request: job.Request{Operation: pb.JobOperation_JOB_OPERATION_EVICT,
		Source: r.s.link.Daemon.ID, Target: r.n.link.Daemon.ID, ResourceID: "r1", Parent: id}}
}

// refused holds a detail against the words that it must have; "": there must be none.
func refused(t *testing.T, d *pb.ErrorDetail, words string) bool {
	t.Helper()
	if (d == nil) != (words == "") || !strings.Contains(d.GetMessage(), words) {
		t.Fatalf("got %v, want %q", d, words)
	}
	return d != nil
}
