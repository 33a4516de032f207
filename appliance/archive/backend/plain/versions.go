package plain

import (
	"context"
	"encoding/hex"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/versions"
)

var _ backend.Versioner = (*Backend)(nil)

// history returns a folder with its logs.
func (b *Backend) history(ctx context.Context, id string) (*resource, []*versions.Log, error) {
	r, err := b.find(ctx, id, true)
	if err != nil {
		return nil, nil, err
	}
	if r.torrent != nil || r.problem != nil {
		return nil, nil, backend.Fail("INVALID_ARGUMENT", "%s is no folder, so it has no versions", shown(r.name))
	}
	logs, err := versions.History(ctx, b.o.Roots[r.root].Dir, r.top())
	return r, logs, err
}

// Versions implements backend.Versioner.
func (b *Backend) Versions(ctx context.Context, id, treePath string) (list []*archivepb.FileVersion, err error) {
	r, logs, err := b.history(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, v := range versions.List(logs, folder.Below(treePath)) {
		st, err := b.o.Roots[r.root].Dir.Lstat(v.Name())
		if err != nil || st.Mode.IsDir() { // expired, or taken back by an undo
			continue
		}
		list = append(list, &archivepb.FileVersion{Path: path.Join(r.name, v.Path), JobId: v.Log.Job, RetiredAt: timestamppb.New(v.Log.At),
			Deleted: v.Kind == versions.Deleted, Bytes: uint64(st.Size), Mtime: timestamppb.New(st.Mtime())})
	}
	return list, context.Cause(ctx)
}

// TrashFolder implements backend.Versioner.
func (b *Backend) TrashFolder(ctx context.Context, id, trashID string) error {
	r, err := b.find(ctx, id, true)
	if backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return nil
	}
	if err != nil {
		return err
	}
	if r.torrent != nil || r.problem != nil || !r.asOf.IsZero() {
		return backend.Fail("INVALID_ARGUMENT", "%s is no folder", shown(r.name))
	}
	s, err := b.snapshot(ctx, r)
	if err != nil {
		return err
	}
	for _, f := range s.files {
		if s.root.InUse(join(r.dir, f.path)) {
			return backend.Fail("UNSAFE_STATE", "%s is in use; close its program", shown(f.path))
		}
	}
	return versions.Trash(s.root, r.top(), trashID)
}

// ExpireVersions implements backend.Versioner.
func (b *Backend) ExpireVersions(ctx context.Context, id, fingerprint string, replacedBefore, deletedBefore time.Time) (int, int64, error) {
	_, logs, err := b.history(ctx, id)
	if err != nil || !slices.ContainsFunc(logs, func(l *versions.Log) bool { return l.At.Before(replacedBefore) || l.At.Before(deletedBefore) }) {
		return 0, 0, err
	}
	s, err := b.completed(ctx, id, backend.TreeOptions{CachedOnly: true})
	if err != nil {
		return 0, 0, err
	}
	if now, err := s.fingerprint(); err != nil || now != fingerprint {
		return 0, 0, backend.Fail("STALE_FINGERPRINT", "%s has changed since it was verified, so no version was removed", shown(s.res.name))
	}
	inCopy := map[string]bool{}
	for _, v := range versions.List(logs, "") {
		inCopy[v.SHA256] = false
	}
	for i := range s.files {
		digest := hex.EncodeToString(s.files[i].digest[:])
		if _, asked := inCopy[digest]; asked {
			inCopy[digest] = true
		}
	}
	return versions.Expire(ctx, s.root, logs, versions.Retention{ReplacedBefore: replacedBefore, DeletedBefore: deletedBefore,
		InCopy:    func(digest string) bool { return inCopy[digest] },
		Accounted: func(below string) bool { return findPath(s.files, path.Join(s.res.name, below)) != nil }})
}
