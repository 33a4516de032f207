package client

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/torrent"
)

// FileUsers lists the torrents that would lose a file which another daemon has marked, and those of the suspects whose files
// cannot be seen from here.
func (b *Backend) FileUsers(ctx context.Context, search *archivepb.FileSearch, suspects []string) (users []*archivepb.FileUser, err error) {
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	all, looks, err := b.toSearch(ctx, search.GetThorough())
	if err != nil {
		return nil, err
	}
	marks := disk.Marks{}
	for _, mark := range search.GetMarks() {
		marks[mark] = true
	}
	r := b.newReach(marks, looks)
	for _, t := range all {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		isSuspect := slices.Contains(suspects, t.id())
		if !isSuspect && !r.leadsFromTorrent(a, &t, !search.GetThorough() && len(all) > few) {
			continue
		}
		files, err := b.o.Driver.Files(ctx, t.Handle)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		uses := slices.ContainsFunc(files, func(f File) bool { return r.isFileOf(a, &t, f) })
		if uses || isSuspect && slices.ContainsFunc(files, func(f File) bool { return b.isUnseen(a, &t, f) }) {
			users = append(users, &archivepb.FileUser{ResourceId: t.id(), Name: torrent.DisplayName(t.Name), Unseen: !uses})
		}
	}
	return users, nil
}

// isUnseen reports a file that the client has completed, and whose path leads nowhere on this machine.
func (b *Backend) isUnseen(a *About, t *Torrent, f File) bool {
	name := path.Join(t.Dir, f.Path)
	return f.Wanted && f.Bytes > 0 && f.Completed == f.Bytes && len(b.ends(name))+len(b.ends(name+a.Suffix)) == 0
}
