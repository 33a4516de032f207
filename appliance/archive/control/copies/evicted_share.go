package copies

import (
	"slices"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// share is the part of an eviction that is expected in one folder. Its lists are sorted, and have the paths that were evicted.
type share struct {
	evictedCheck
	whole    bool          // no other folder has a share
	files    []folder.File // also those that are not expected at present, such as restored ones
	away     []folder.File // of the whole eviction
	expected []folder.File
	edits    []folder.File
	// missing and dismissed are as the last check left them.
	missing, dismissed []folder.File
}

// sharesAt reads one share for each eviction whose files are expected at a place.
func sharesAt(tx store.Reader, at place) (list []*share, err error) {
	checks, err := selectEvictedChecks(tx, at)
	if err != nil {
		return nil, err
	}
	for _, e := range checks {
		if i := slices.IndexFunc(list, func(s *share) bool { return s.jobNo == e.jobNo }); i >= 0 {
			list[i].searchFrom = min(list[i].searchFrom, e.searchFrom)
			continue
		}
		s := &share{evictedCheck: e}
		if err := s.load(tx); err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	return list, nil
}

// load leaves out of expected the files that were evicted from the folder in turn. They are expected at the next copy.
func (s *share) load(tx store.Reader) error {
	if err := selectShare(tx, s); err != nil {
		return err
	}
	all, err := s.eviction.files(tx)
	if err != nil {
		return err
	}
	released := slices.Concat(all.Away, all.Restored)
	folder.Sort(released)
	if s.whole {
		s.files = released
	} else { // followEdits adds the edits again
		s.files = without(s.files, func(f folder.File) bool { return !folder.Contains(released, f) })
	}
	onward, err := selectEvictionsFrom(tx, s.copy)
	if err != nil {
		return err
	}
	s.away = all.Away
	s.expected = without(s.files, func(f folder.File) bool { return !identifiable(f) && !anonymous(f) || !folder.Contains(s.away, f) })
	if s.expected, err = s.notEvictedBy(tx, s.expected, onward); err != nil || len(s.edits) == 0 {
		return err
	}
	s.edits, err = s.notEvictedBy(tx, s.edits, onward)
	return err
}

// notEvictedBy returns those of the files that none of the later evictions in a list has released.
func (s *share) notEvictedBy(tx store.Reader, files []folder.File, list []eviction) ([]folder.File, error) {
	left, err := filesOfEvictions(tx, slices.DeleteFunc(slices.Clone(list), func(o eviction) bool { return o.jobNo <= s.jobNo }))
	return withoutContentOf(files, left.Away), err
}

// notEvictedFromDaemon is notEvictedBy for all folders of the share's daemon.
func (s *share) notEvictedFromDaemon(tx store.Reader, files []folder.File) ([]folder.File, error) {
	all, err := selectEvictions(tx)
	if err != nil {
		return nil, err
	}
	return s.notEvictedBy(tx, files, slices.DeleteFunc(all, func(o eviction) bool { return o.source.daemonNo != s.copy.daemonNo }))
}

// matters reports a file whose loss somebody is to hear of. Only a policy reports empty files and links.
func (s *share) matters(f folder.File) bool {
	return (s.watched || !anonymous(f)) && !folder.Contains(s.dismissed, f)
}

// awayOf joins the files of the evictions that have the shares.
func awayOf(shares []*share) (files []folder.File) {
	for _, s := range shares {
		files = append(files, s.away...)
		files = append(files, s.edits...)
	}
	return files
}

// outcome is what a check stores of a share for one folder.
type outcome struct {
	at                        place
	state                     string
	files, missing, dismissed []folder.File
	edits                     []folder.File
	whole                     bool
	searchFrom                int64
}

func (o *outcome) alerts() bool { return len(o.missing) > len(o.dismissed) }
