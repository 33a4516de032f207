package work

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/versions"
)

// logChanges writes the log of a job that has changed a folder, and then the folder's state. The log of a repair has no files: corrupt bytes are no version.
func (w *Worker) logChanges(ctx context.Context, job *daemon.Job, tree *backend.Tree) error {
	transfer := job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_TRANSFER
	name := nameOfTree(tree)
	if tree.Header.GetTorrent() != nil || name == "" || !transfer && !undoes(job) {
		return nil
	}
	root, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	l := &versions.Log{Job: job.ID.String(), At: w.logTime(job), Folder: path.Join(tree.Location.Dir, name)}
	state, err := versions.OpenState(root, l.Folder, l.Job)
	if err != nil {
		return err
	}
	defer state.Close()
	if state != nil && state.Job == l.Job {
		return nil
	}
	// With a state, the folder was here before, and another program has removed it.
	l.First = transfer && job.Definition.GetTree() != nil && !job.Definition.GetBaseline().GetBackendHasResource() && state == nil
	l.Complete = true
	o := versions.Outcome{Log: l, Tree: versions.Entries(tree.Files, tree.Others)}
	if !l.First {
		if o.Confirmed, err = w.fillLog(ctx, job, tree, l); err != nil {
			return err
		}
		if err := markLinked(ctx, job, root, l); err != nil {
			return err
		}
	}
	written := o.Written()
	if state != nil {
		if err := state.Correct(root, o, written); err != nil {
			return err
		}
	}
	if l.First || mends(job) || len(l.Changes)+len(l.Directories)+len(l.Files) > 0 {
		if err := versions.Write(root, l.Folder, l); err != nil {
			return err
		}
	}
	if state == nil && !live(job) { // only a policy's copy gets one: a restored folder is meant to be changed
		return nil
	}
	err = state.Advance(root, o, written)
	if beneath.CodeOf(err) == beneath.NoSpace { // the log outdates the old state, and the backup is worth more than a new one
		return nil
	}
	return err
}

// logTime is now, but never before the job was created: a clock that is behind must not make versions look old.
func (w *Worker) logTime(job *daemon.Job) time.Time {
	now, created := w.o.Clock.Now().UTC(), job.Definition.GetCreatedAt().AsTime()
	if created.After(now) {
		return created
	}
	return now
}

// fillLog reads the journal. It returns the files that the job has found in place.
func (w *Worker) fillLog(ctx context.Context, job *daemon.Job, tree *backend.Tree, l *versions.Log) (confirmed []string, err error) {
	if !mends(job) {
		if l.Changes, confirmed, err = changesOf(ctx, job, l.Folder); err != nil {
			return nil, err
		}
	}
	if err := logAttributes(ctx, job, tree, l); err != nil {
		return nil, err
	}
	return confirmed, w.discountCorrupt(ctx, tree, l)
}

// nameOfTree is "" for a tree without any entry.
func nameOfTree(tree *backend.Tree) string {
	for _, list := range []backend.FileList{tree.Files, tree.Others} {
		if list != nil && list.Len() > 0 {
			return top(list.Entry(0).GetPath())
		}
	}
	return ""
}

// discountCorrupt keeps corrupt bytes from passing for a version. A file that got its right bytes back has not changed. Another is
// logged with the digest that it should have had, so that a restore finds it damaged.
func (w *Worker) discountCorrupt(ctx context.Context, tree *backend.Tree, l *versions.Log) error {
	if w.o.Readings == nil || len(l.Changes) == 0 {
		return nil
	}
	corrupt, err := w.o.Readings.Corrupt(ctx, tree.Header.GetResource().GetResourceId())
	if err != nil || len(corrupt) == 0 {
		return err
	}
	find := tree.Places()
	var changes []versions.Change
	for _, c := range l.Changes {
		name := path.Join(path.Base(l.Folder), c.Path)
		want := corrupt[name]
		if want != "" && c.Kind != versions.Added {
			if i, there := find(name); there && tree.Files.Entry(i).GetSha256() == want {
				continue
			}
			c.SHA256, c.Corrupt = want, true
		}
		changes = append(changes, c)
	}
	l.Changes = changes
	return nil
}

// changesOf reads from the journal which files a job has retired and brought, and which were there already.
func changesOf(ctx context.Context, job *daemon.Job, folder string) (changes []versions.Change, confirmed []string, err error) {
	retired, brought := map[string]string{}, map[string]bool{}
	err = job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		switch below := strings.TrimPrefix(strings.TrimPrefix(e.Name, folder), "/"); {
		case e.Index == thing || !inForce(e):
		case e.Step == retiredStep:
			retired[below] = e.SHA256
		case e.Method != hadBefore:
			brought[below] = true
		default:
			confirmed = append(confirmed, below)
		}
		return true
	}, pb.JobStep_JOB_STEP_MATERIALIZE, retiredStep, reinstatedStep)
	for name, digest := range retired {
		c := versions.Change{Path: name, Kind: versions.Deleted, SHA256: digest}
		if brought[name] {
			c.Kind = versions.Replaced
		}
		changes = append(changes, c)
		delete(brought, name)
	}
	for name := range brought {
		changes = append(changes, versions.Change{Path: name, Kind: versions.Added})
	}
	slices.SortFunc(changes, func(a, b versions.Change) int { return strings.Compare(a.Path, b.Path) })
	return changes, confirmed, err
}
