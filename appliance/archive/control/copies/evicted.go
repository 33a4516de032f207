package copies

import (
	"slices"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// eviction is a job that has released files of a folder.
type eviction struct {
	jobNo  int64
	source place
	name   string // of the folder
}

// EvictedFiles are the files of evictions, by what has become of them. Each list is sorted by path.
type EvictedFiles struct {
	Away []folder.File
	// Restored are those that a later job has brought back.
	Restored []folder.File
}

// files reads what it has released.
func (e eviction) files(tx store.Reader) (files EvictedFiles, err error) {
	released, err := EvictedBy(tx, e.jobNo)
	if err != nil {
		return files, err
	}
	back, err := RestoredAfter(tx, e.source.daemonNo, e.source.resource, e.jobNo)
	if err != nil {
		return files, err
	}
	files.Away = released[:0]
	for _, f := range released {
		switch {
		case f.Kind == folder.Directory:
		case folder.Contains(back, f):
			files.Restored = append(files.Restored, f)
		default:
			files.Away = append(files.Away, f)
		}
	}
	return files, err
}

// filesOfEvictions joins the files of several evictions.
func filesOfEvictions(tx store.Reader, list []eviction) (all EvictedFiles, err error) {
	for _, e := range list {
		more, err := e.files(tx)
		if err != nil {
			return all, err
		}
		all.Away = append(all.Away, more.Away...)
		all.Restored = append(all.Restored, more.Restored...)
	}
	folder.Sort(all.Away)
	folder.Sort(all.Restored)
	return all, nil
}

// StillEvicted returns the files that are evicted from a daemon's folders of a name, sorted by path.
func StillEvicted(tx store.Reader, daemonNo int64, name string) ([]folder.File, error) {
	list, err := selectEvictionsNamed(tx, name)
	if err != nil {
		return nil, err
	}
	files, err := filesOfEvictions(tx, slices.DeleteFunc(list, func(e eviction) bool { return e.source.daemonNo != daemonNo }))
	return files.Away, err
}

// learnRestored notes the folder that a transfer has brought evicted files to, and stops checking evictions that have none left.
func learnRestored(tx *store.Tx, jobNo int64, at place) error {
	if found, err := placeRestored(tx, jobNo, at); err != nil || !found {
		return err
	}
	list, err := selectEvictionsFrom(tx, at)
	if err != nil {
		return err
	}
	for _, e := range list {
		files, err := e.files(tx)
		if err == nil {
			err = renewRestoredChecks(tx, e.jobNo)
		}
		if err == nil && len(files.Away) == 0 {
			err = unwatchEviction(tx, e.jobNo)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// evictedPerPart bounds a row, and so a transaction.
const evictedPerPart = 10_000

// EvictedParts cuts what an eviction releases into the parts that StoreEvicted takes.
func EvictedParts(files []folder.File) [][]folder.File {
	return slices.Collect(slices.Chunk(files, evictedPerPart))
}

// evictionsOf tells the evicted files of a folder from others.
func evictionsOf(tx store.Reader, source place) (folder.History, error) {
	list, err := selectEvictionsFrom(tx, source)
	if err != nil {
		return folder.History{}, err
	}
	files, err := filesOfEvictions(tx, list)
	return folder.History{Evicted: files.Away, Restored: files.Restored}, err
}
