package copies

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// eviction is a job that has released files of a folder.
type eviction struct {
	jobNo  int64
	source place
}

// files splits what it has released into the files that are still away and those that a later job has brought back.
func (e eviction) files(tx store.Reader) (away, restored []folder.File, err error) {
	released, err := EvictedBy(tx, e.jobNo)
	if err != nil {
		return nil, nil, err
	}
	back, err := selectRestoredAfter(tx, e)
	away = released[:0]
	for _, f := range released {
		switch {
		case f.Kind == folder.Directory:
		case folder.Contains(back, f):
			restored = append(restored, f)
		default:
			away = append(away, f)
		}
	}
	return away, restored, err
}

// filesOfEvictions joins the files of several evictions, sorted by path.
func filesOfEvictions(tx store.Reader, list []eviction) (away, restored []folder.File, err error) {
	for _, e := range list {
		moreAway, moreRestored, err := e.files(tx)
		if err != nil {
			return nil, nil, err
		}
		away = append(away, moreAway...)
		restored = append(restored, moreRestored...)
	}
	folder.Sort(away)
	folder.Sort(restored)
	return away, restored, nil
}

// StillEvicted returns the files that are evicted from a daemon's folders of a name, sorted by path.
func StillEvicted(tx store.Reader, daemonNo int64, name string) ([]folder.File, error) {
	list, err := selectEvictionsNamed(tx, daemonNo, name)
	if err != nil {
		return nil, err
	}
	away, _, err := filesOfEvictions(tx, list)
	return away, err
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
		away, _, err := e.files(tx)
		if err == nil && len(away) == 0 {
			err = unwatchEviction(tx, e.jobNo)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markLostEvictions makes a folder incomplete if no copy has all files of an eviction from it, however well its copies agree.
func markLostEvictions(tx store.Reader, list []*Content, now time.Time) error {
	keys, err := selectLackingEvictions(tx)
	if err != nil {
		return err
	}
	for _, key := range keys {
		evicted, err := byKey(tx, key, now, 0)
		if err != nil {
			return err
		}
		if evicted == nil || evicted.Under(0).Independent() > 0 {
			continue
		}
		for _, r := range evicted.Relations {
			related, err := selectAnyMirror(tx, r.Copy.Location(), r.DaemonNo)
			if err != nil {
				return err
			}
			if related && r.JobNo != 0 && r.Lacking() > 0 {
				markIncomplete(list, r)
			}
		}
	}
	return nil
}

func markIncomplete(list []*Content, r *Relation) {
	worstFirst := Verdicts()
	for _, c := range list {
		if c.listed(r.copied()) != nil && slices.Index(worstFirst, c.Verdict) > slices.Index(worstFirst, Incomplete) {
			c.Verdict = Incomplete
			c.Reason = fmt.Sprintf("no copy has all of its evicted files; the one at %s %s", r.Copy.Daemon, r.Lack(c.Name))
		}
	}
}
