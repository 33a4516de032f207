package backend

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
)

// Grouper is a Backend whose torrents may share files.
type Grouper interface {
	// Related describes the resources of ids that still exist, and the torrents that may have one of the linked files. It may
	// return more, also the asking torrent itself: the caller compares the files.
	Related(ctx context.Context, ids []string, linked []FileKey) ([]Holder, error)
}

// Holder is where another resource has its files.
type Holder struct {
	ID, Name string
	RootID   string
	// Files are by index. There are none if the resource is no torrent, cannot be examined, or lacks a selected file.
	Files []HeldFile
}

// HeldFile is one file of a Holder.
type HeldFile struct {
	Name     string // below the root
	Stat     beneath.Stat
	Complete bool
}

// FileKey is equal for all names of a file. Size and mtime tell it from a later file that got the same inode number.
type FileKey struct {
	Dev, Ino      uint64
	Size, MtimeNS int64
}

// KeyOf returns the key of a file.
func KeyOf(st beneath.Stat) FileKey { return FileKey{st.Dev, st.Ino, st.Size, st.MtimeNS} }

// Owners lists the torrents that have each file, by resource ID.
type Owners map[FileKey][]string

// Add notes a torrent's files.
func (o Owners) Add(id string, files []FileKey) {
	for _, k := range files {
		o[k] = append(o[k], id)
	}
}

// Remove undoes Add.
func (o Owners) Remove(id string, files []FileKey) {
	for _, k := range files {
		if o[k] = slices.DeleteFunc(o[k], func(owner string) bool { return owner == id }); len(o[k]) == 0 {
			delete(o, k)
		}
	}
}

// Of returns the torrents other than except that have one of the files, sorted.
func (o Owners) Of(files []FileKey, except string) (ids []string) {
	for _, k := range files {
		for _, id := range o[k] {
			if id != except {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Members is Of, cut to what a summary lists.
func (o Owners) Members(files []FileKey, except string) []string {
	ids := o.Of(files, except)
	return ids[:min(len(ids), archive.MaxGroupMembers)]
}
