package backups

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
)

// restoresCache is shared by all restores, which therefore run one at a time.
const restoresCache = "restores"

// The names, in a restore's own directory, of what it brings beside the present files.
const (
	besideIncoming = "incoming"
	besideUndone   = "undone"
)

// restoring is one step of a restore.
type restoring struct {
	*call
	*pb.RestoreFiles
	source   *snapshot.Source
	from     snapshot.Origin
	options  snapshot.RestoreOptions
	report   pb.RestoreReport
	problems problems
}

func (c *call) restore(q *pb.RestoreFiles) (*pb.BackupResponse, error) {
	source, done, err := c.source(restoresCache)
	if err != nil {
		return nil, err
	}
	defer done()
	r := &restoring{call: c, RestoreFiles: q, source: source}
	if q.Step == pb.RestoreStep_RESTORE_STEP_UNDO {
		err = r.undo()
	} else {
		err = r.fetch()
	}
	r.report.Problems = r.problems
	return &pb.BackupResponse{Restore: &r.report}, err
}

func (r *restoring) fetch() error {
	sc, err := r.scopeOf(r.Scope)
	if err != nil {
		return err
	}
	from, served, err := r.dial(r.Origin)
	if err != nil {
		return err
	}
	defer from.Close()
	r.from = from
	// The user wants an ignored path that they name. The snapshot does not say what else belongs there, so nothing is deleted.
	isNamed := r.namesIgnored(sc)
	r.options = snapshot.RestoreOptions{Tree: served.State.Tree, Attrs: served.State.Attrs, Delete: r.Delete && !isNamed, AddOnly: r.AddOnly}
	if r.Path != "" {
		r.options.Paths = []string{r.Path}
	}
	lost := slices.DeleteFunc(served.State.Unread, func(p snapshot.Problem) bool { return r.Path != "" && !strings.HasPrefix(p.Path, r.Path+"/") })
	r.options.Ignore = func(name string, isDir bool) bool { // so that it does not pass for a file that did not exist then
		return !isNamed && sc.ignores(name, isDir) || slices.ContainsFunc(lost, func(p snapshot.Problem) bool { return p.Path == name })
	}
	if r.Step != pb.RestoreStep_RESTORE_STEP_PREVIEW {
		r.problems.addAs(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_VERSION_LOST, lost)
	}
	switch {
	case r.Beside == "":
		return r.inPlace()
	case r.Step == pb.RestoreStep_RESTORE_STEP_PREVIEW:
		return r.previewBeside()
	}
	return r.beside()
}

func (r *restoring) namesIgnored(sc *scope) bool {
	for name := r.Path; name != "" && name != "."; name = path.Dir(name) {
		if st, err := r.root.Lstat(name); err == nil && sc.ignores(name, st.Mode.IsDir()) {
			return true
		}
	}
	return false
}

func (r *restoring) inPlace() error {
	plan, err := r.plan(r.source)
	if err != nil || r.Step == pb.RestoreStep_RESTORE_STEP_PREVIEW {
		return err
	}
	attempts, err := r.attempts()
	if err != nil {
		return err
	}
	failed, err := plan.Apply(r.ctx, r.attempt(len(attempts)))
	r.problems.addByCause(failed)
	return err
}

// plan also reports what it would change.
func (r *restoring) plan(source *snapshot.Source) (*snapshot.Restore, error) {
	plan, err := source.PlanRestore(r.ctx, r.from, r.options)
	if err != nil {
		return nil, err
	}
	room := r.room / 2
	isFile := func(e *snapshot.Entry) bool { return e != nil && e.Kind != snapshot.Directory }
	return plan, plan.Changes(r.ctx, func(c snapshot.Change) error {
		change := &pb.RestoreChange{Path: c.Path, Before: isFile(c.Was), After: isFile(c.Is), Bytes: uint64(cmp.Or(c.Is, c.Was).Size)}
		switch {
		case change.Before == change.After && (!change.After || c.Was.Hash == c.Is.Hash && c.Was.Target == c.Is.Target):
			r.report.Touched++
			return nil
		case !change.After:
			r.report.Removed++
		case change.Before:
			r.report.Replaced, r.report.Bytes = r.report.Replaced+1, r.report.Bytes+change.Bytes
		default:
			r.report.Added, r.report.Bytes = r.report.Added+1, r.report.Bytes+change.Bytes
		}
		if room -= len(c.Path) + history.ElementBytes; room > 0 {
			r.report.Changes = append(r.report.Changes, change)
		}
		return nil
	})
}

// attempt names the directory of one. An interrupted restore is finished by another, which keeps what it replaces apart.
func (r *restoring) attempt(earlier int) string {
	if earlier == 0 {
		return r.RestoreId
	}
	return fmt.Sprint(r.RestoreId, "-", earlier+1)
}

func (r *restoring) attempts() (ids []string, err error) {
	for {
		id := r.attempt(len(ids))
		if _, err := r.root.Lstat(path.Join(snapshot.RestoresDir, id)); beneath.IsNotFound(err) {
			return ids, nil
		} else if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
}

// previewBeside plans for an empty directory, outside the root.
func (r *restoring) previewBeside() error {
	dir, err := os.MkdirTemp(r.o.StateDir, "empty")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(dir) }() // the next scan removes what stays
	empty, err := beneath.Open(dir, beneath.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = empty.Close() }()
	_, err = r.plan(snapshot.NewSource(empty, empty))
	return err
}

// beside makes the new directory appear at once. Another attempt adds what that lacks.
func (r *restoring) beside() error {
	own := path.Join(snapshot.RestoresDir, r.RestoreId)
	incoming := path.Join(own, besideIncoming)
	if r.exists(own) && r.exists(r.Beside) && !r.exists(incoming) {
		r.options.AddOnly = true
		return r.extract(r.Beside)
	}
	if err := r.root.RemoveAll(r.ctx, incoming); err != nil {
		return err
	}
	if _, err := r.root.MkdirAll(incoming, 0o700); err != nil {
		return err
	}
	if err := r.extract(incoming); err != nil {
		return err
	}
	return r.move(incoming, r.Beside)
}

func (r *restoring) extract(dir string) error {
	into, err := r.root.Sub(dir)
	if err != nil {
		return err
	}
	defer func() { _ = into.Close() }()
	r.options.Ignore = nil // the patterns are about the present files
	failed, err := snapshot.Extract(r.ctx, r.from, r.options, into)
	r.problems.addByCause(failed)
	return err
}

func (r *restoring) exists(name string) bool {
	_, err := r.root.Lstat(name)
	return err == nil
}

func (r *restoring) move(dir, to string) error {
	if err := r.root.RenameDir(dir, to); err != nil {
		return err
	}
	return r.root.FlushDisk()
}

func (r *restoring) undo() error {
	if r.Beside != "" {
		own := path.Join(snapshot.RestoresDir, r.RestoreId)
		if !r.exists(own) || !r.exists(r.Beside) || r.exists(path.Join(own, besideIncoming)) {
			return nil
		}
		return r.move(r.Beside, path.Join(own, besideUndone))
	}
	attempts, err := r.attempts()
	for _, id := range slices.Backward(attempts) {
		failed, err := r.source.Undo(r.ctx, id)
		if err != nil && !beneath.IsNotFound(err) { // without its plan it has changed nothing
			return err
		}
		r.problems.addByCause(failed)
	}
	return err
}
