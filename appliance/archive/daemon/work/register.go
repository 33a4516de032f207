package work

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// resourceEntry is the name of the journal entry about the content in the target's backend, from VERIFY on: an intent
// before it is registered, then its resource ID in Detail. Method tells whether the backend had it before: then it is not
// the job's to forget.
const resourceEntry = ".resource"

const (
	hadBefore = pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT
	newHere   = pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED
)

// registered reads the entry.
func registered(ctx context.Context, job *daemon.Job) (daemon.JournalEntry, bool, error) {
	return job.Journal.Get(ctx, pb.JobStep_JOB_STEP_VERIFY, thing, resourceEntry)
}

// addition is what the target's backend is asked to hold.
func addition(job *daemon.Job, m *pb.TransferManifest, metainfo []byte) backend.Addition {
	d := job.Definition.GetDestination()
	a := backend.Addition{Metainfo: metainfo, Location: backend.Location{RootID: d.GetContentRootId(), Dir: d.GetRelativeDir()},
		Category: d.GetCategory(), Labels: d.GetLabels(), ShareLimits: d.GetShareLimits(), Stopped: d.GetStopped()}
	if metainfo != nil {
		a.Selected = job.Definition.GetRequested()
	} else {
		a.Name = layout.ContentName(m)
	}
	return a
}

// register has the backend hold the content, stopped, and remembers under which name.
func (w *Worker) register(ctx context.Context, job *daemon.Job, a backend.Addition) (string, error) {
	if extends(job) { // The backend has it, and COMMIT selects the new files.
		id := refreshOf(job).GetResourceId()
		return id, job.Journal.Put(ctx, daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_VERIFY, Index: thing, RootID: a.Location.RootID,
			Name: resourceEntry, State: daemon.Published, Method: hadBefore, Detail: []byte(id)})
	}
	e, known, err := registered(ctx, job)
	if err != nil {
		return "", err
	}
	if !known || e.State == daemon.RolledBack {
		e = daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_VERIFY, Index: thing, RootID: a.Location.RootID, Name: resourceEntry,
			State: daemon.Intent, Method: newHere}
		had, err := w.ownContent(ctx, job)
		if err != nil {
			return "", err
		}
		if had != nil {
			e.Method = hadBefore
		}
		if err := job.Journal.Put(ctx, e); err != nil {
			return "", err
		}
	}
	w.o.Reached("register: intent")
	id, err := w.o.Backend.AddStopped(ctx, a)
	if err != nil {
		return "", err
	}
	w.o.Reached("register: effect")
	e.State, e.Detail = daemon.Published, []byte(id)
	return id, job.Journal.Put(context.WithoutCancel(ctx), e) // a rollback must know that the entry is the job's
}

// findResource returns the first resource of the backend that is wanted and matches; nil if there is none.
func (w *Worker) findResource(ctx context.Context, wanted backend.Wanted, match func(*pb.ResourceSummary) bool) (*pb.ResourceSummary, error) {
	list, err := backend.Find(ctx, w.o.Backend, wanted)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(list.Resources, match); i >= 0 {
		return list.Resources[i], nil
	}
	return nil, nil
}

func (w *Worker) heldAs(ctx context.Context, id string) (*pb.ResourceSummary, error) {
	return w.findResource(ctx, backend.Wanted{IDs: []string{id}}, func(r *pb.ResourceSummary) bool { return r.GetResource().GetResourceId() == id })
}

// ownContent returns the job's torrent wherever the backend has it, or a folder of its name at the destination.
func (w *Worker) ownContent(ctx context.Context, job *daemon.Job) (*pb.ResourceSummary, error) {
	identity := job.Definition.GetSource().GetIdentity()
	if !isFolder(job) {
		hashes := &pb.ResourceIdentity{InfohashV1: identity.GetInfohashV1(), InfohashV2: identity.GetInfohashV2()}
		return w.findResource(ctx, backend.Wanted{Identity: hashes}, func(r *pb.ResourceSummary) bool {
			return archive.IdentityMatch(r.GetResource().GetIdentity(), hashes)
		})
	}
	return w.findResource(ctx, backend.Wanted{Text: identity.GetDisplayName()}, func(r *pb.ResourceSummary) bool {
		id := r.GetResource().GetIdentity()
		return id.GetInfohashV1()+id.GetInfohashV2() == "" && atDestination(job, r) && id.GetDisplayName() == identity.GetDisplayName()
	})
}

func atDestination(job *daemon.Job, r *pb.ResourceSummary) bool {
	d := job.Definition.GetDestination()
	return r.GetContentRootId() == d.GetContentRootId() && r.GetRelativeDir() == d.GetRelativeDir()
}

func atWork(r *pb.ResourceSummary) bool {
	return r.GetBackendState() == pb.BackendState_BACKEND_STATE_SEEDING || r.GetBackendState() == pb.BackendState_BACKEND_STATE_DOWNLOADING
}

// unregister has the backend forget what an uncommitted job has registered. The backend's own files of the entry are the
// job's then, and go.
func (w *Worker) unregister(ctx context.Context, job *daemon.Job) error {
	e, known, err := registered(ctx, job)
	if err != nil || !known || e.State == daemon.RolledBack || e.Method != newHere {
		return err
	}
	id := string(e.Detail)
	if e.State == daemon.Intent {
		if id, err = w.halfRegistered(ctx, job); err != nil {
			return err
		}
	}
	if id != "" {
		remove := w.o.Backend.RemoveEntry
		if b, ok := w.o.Backend.(backend.Unadder); ok {
			remove = b.UndoAdd // the entry may have files that are not the job's
		}
		trashed, err := remove(ctx, id, job.ID.String())
		if err != nil {
			return err
		}
		w.o.Reached("unregister: entry removed")
		if err := w.removeTrashed(job, e.RootID, trashed); err != nil {
			return err
		}
	}
	if err := w.reclaim(ctx, job, e.State == daemon.Intent); err != nil {
		return err
	}
	e.State = daemon.RolledBack
	return job.Journal.Put(ctx, e)
}

// inClient names the job's torrent; "" if the client has it at another place than the job's, and so from somebody else. It is
// also named if the client does not list it: it may yet, and the backend has a note of the addition, by which it would later take
// anybody's torrent for half added.
func (w *Worker) inClient(ctx context.Context, job *daemon.Job) (string, error) {
	r, err := w.ownContent(ctx, job)
	switch {
	case err != nil, r != nil && !atDestination(job, r):
		return "", err
	case r != nil:
		return r.GetResource().GetResourceId(), nil
	}
	identity := job.Definition.GetSource().GetIdentity()
	return disk.TorrentID(identity.GetInfohashV1(), identity.GetInfohashV2()), nil
}

// halfRegistered finds the ID of content that was registered, or not, right before the process ended: registering it once
// more tells, and changes nothing if it was. It is "" when the content cannot be registered, and so was not. A torrent client
// is only asked: it might read everything again, or refuse as it did before.
func (w *Worker) halfRegistered(ctx context.Context, job *daemon.Job) (string, error) {
	if about, err := w.o.Backend.Describe(ctx); err != nil {
		return "", err
	} else if about.Client {
		return w.inClient(ctx, job)
	}
	brought, err := job.Evidence(ctx, pb.JobStep_JOB_STEP_TRANSFER)
	if err != nil || brought == nil {
		return "", err
	}
	got, err := w.transferred(ctx, job, brought.GetTransfer().GetManifestSha256())
	if err != nil {
		return "", err
	}
	id, err := w.o.Backend.AddStopped(ctx, addition(job, got.Manifest, got.Metainfo))
	switch backend.CodeOf(err) {
	case pb.ErrorCode_ERROR_CODE_NOT_FOUND, pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE:
		return "", nil
	}
	return id, err
}

// removeTrashed removes what the backend put aside of an entry that this job had made, and the directory if it is empty.
func (w *Worker) removeTrashed(job *daemon.Job, rootID string, list []backend.Trashed) error {
	home, err := w.root(rootID, "content root of the resource")
	if err != nil {
		return err
	}
	dirs := map[*beneath.Root]bool{home: true}
	for _, t := range list {
		if t.RootID == "" || !strings.HasPrefix(t.Name, layout.TrashDir(job.ID.String())+"/") {
			continue // out of reach: it stays aside
		}
		r, err := w.root(t.RootID, "content root of the backend's files")
		if err != nil {
			return err
		}
		if err := r.Unlink(t.Name); err != nil && !beneath.IsNotFound(err) {
			return err
		}
		dirs[r] = true
	}
	for r := range dirs {
		if err := r.Rmdir(layout.TrashDir(job.ID.String())); err != nil && !beneath.IsNotFound(err) && !isTaken(err) {
			return err
		}
	}
	return nil
}

// notStarted holds a job whose content the backend has at work although this daemon has no commit record: its database is
// then older than what it did (archive 3.7). Content that the backend had before may well be at work.
func (w *Worker) notStarted(ctx context.Context, job *daemon.Job) error {
	e, known, err := registered(ctx, job)
	if err != nil || !known || e.State != daemon.Published || e.Method != newHere {
		return err
	}
	if r, err := w.heldAs(ctx, string(e.Detail)); !atWork(r) {
		return err
	}
	return held(pb.ErrorCode_ERROR_CODE_STATE_LOST, "the content is active in the backend, and this daemon has no record of starting it",
		"resource_id", string(e.Detail))
}
