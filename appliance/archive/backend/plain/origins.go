package plain

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/versions"
)

// Origins implements backend.Versioner.
func (b *Backend) Origins(ctx context.Context, at time.Time) (all []*archivepb.FolderOrigin, err error) {
	if err := b.verifyRoots(); err != nil {
		return nil, err
	}
	for _, r := range b.o.Roots {
		list, err := versions.Origins(r.Dir)
		if err != nil {
			return nil, err
		}
		if err := versions.AddSourceRoots(r.Dir, list, at); err != nil {
			return nil, err
		}
		for _, o := range list {
			o.RootId, o.CopiedAt = r.ID, copiedAt(r, o, at)
			if slices.ContainsFunc(o.GetAbsences(), archive.IsEmptied) {
				logs, _ := versions.History(ctx, r.Dir, o.GetPath()) // a damaged log is reported by the restore of its folder alone
				versions.EndRefilled(o, logs)
			}
			for _, a := range o.GetAbsences() {
				a.Directories = a.Directories[:min(len(a.Directories), 1)]
			}
		}
		all = append(all, list...)
	}
	return all, nil
}

// copiedAt leaves out the jobs during a hold, which only added files. It is nil if the logs cannot be listed, which must not stop the
// restore of other folders.
func copiedAt(r Root, o *archivepb.FolderOrigin, by time.Time) *timestamppb.Timestamp {
	if held := o.GetHeldSince(); held != nil && held.AsTime().Before(by) {
		by = held.AsTime()
	}
	at, err := versions.LastLogged(r.Dir, o.GetPath(), by)
	if err != nil || at.IsZero() {
		return nil
	}
	return timestamppb.New(at)
}

// RecordOrigins implements backend.Versioner.
func (b *Backend) RecordOrigins(ctx context.Context, news *archivepb.OriginList, now time.Time) error {
	if err := b.verifyRoots(); err != nil {
		return err
	}
	byRoot := map[string][]*archivepb.FolderOrigin{}
	for _, o := range news.GetEntries() {
		byRoot[o.GetRootId()] = append(byRoot[o.GetRootId()], o)
	}
	var failures []error
	for _, r := range b.o.Roots {
		if len(byRoot[r.ID]) > 0 {
			failures = append(failures, versions.RecordOrigins(r.Dir, byRoot[r.ID], now))
		}
		for _, o := range byRoot[r.ID] {
			if o.GetFingerprint() != "" {
				_ = b.startState(ctx, r, o) // the folder's next job starts one, and so may the next start of the server
			}
		}
		for _, source := range news.GetRoots() {
			if source.GetRootId() == r.ID {
				failures = append(failures, versions.RecordSourceRoot(r.Dir, source, now))
			}
		}
	}
	return errors.Join(failures...)
}

// SetDirectory implements backend.Versioner.
func (b *Backend) SetDirectory(rootID string, state *archivepb.DirectoryState) error {
	if err := checkRestoredDir(state.GetPath()); err != nil {
		return err
	}
	i, err := b.verifiedRoot(rootID)
	if err != nil {
		return err
	}
	o := state.GetOwnership()
	const readable = 0o500 // or the daemon would lock itself out
	return b.o.Roots[i].Dir.SetDirectory(state.GetPath(), o.GetMode()|readable, o.GetUid(), o.GetGid(), state.GetMtime().AsTime())
}

// checkRestoredDir accepts "" too, which stands for the root.
func checkRestoredDir(name string) error {
	if name != "" && (name != path.Base(name) || !archive.IsRestoredDir(name)) {
		return backend.Fail("INVALID_ARGUMENT", "%s is no directory that a restore has made", shown(name))
	}
	return nil
}

// verifiedRoot is the index of a content root, if all of them are in place.
func (b *Backend) verifiedRoot(id string) (int, error) {
	if err := b.verifyRoots(); err != nil {
		return 0, err
	}
	i := slices.IndexFunc(b.o.Roots, func(r Root) bool { return r.ID == id })
	if i < 0 {
		return 0, backend.Fail("NOT_FOUND", "there is no content root %s", shown(id))
	}
	return i, nil
}
