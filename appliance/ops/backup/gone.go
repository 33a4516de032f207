package backup

import "cmp"

// Absence is what is missing of the backups. The zero value says that nothing is.
type Absence struct {
	Disk    string // why their disk seems to be missing
	Backups bool   // the directory has none left, although the schedule has made one
}

// Absent touches the disk only while something is missing, because a mount or a backup that is made by hand ends that.
func (s *Schedule) Absent() Absence {
	if !s.isAbsent.Load() {
		return Absence{}
	}
	return s.checkPresence()
}

// HasLooked reports whether Absent rests on a look at the disk since the start.
func (s *Schedule) HasLooked() bool { return s.hasLooked.Load() }

// AwaitsDisk reports whether a backup has failed for want of the disk, and its next attempt has yet to end.
func (s *Schedule) AwaitsDisk() bool { return s.look().AwaitsDisk || s.isRetrying.Load() }

// checkPresence reads the whole directory only if the last backup is missing. One that cannot be read fails the next backup.
func (s *Schedule) checkPresence() (a Absence) {
	last := s.look().Path
	if last == "" || !exists(last) {
		if err := s.checkDisk(); err != nil {
			a.Disk = brief(err)
		} else if last != "" {
			files, err := s.o.Directory.List()
			a.Backups = err == nil && len(files) == 0
		}
	}
	s.isAbsent.Store(a != Absence{})
	s.hasLooked.Store(true)
	return a
}

func (s *Schedule) checkDisk() error {
	return cmp.Or(s.o.Directory.checkStillMounted(s.look()), s.o.Directory.checkParent())
}
