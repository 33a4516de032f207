package backup

// Gone reports whether the directory has no backup left, although the schedule has made one. It touches the disk only while that
// is so, because a backup that is made by hand ends it.
func (s *Schedule) Gone() bool {
	return s.isGone.Load() && s.checkPresence()
}

// checkPresence reads the whole directory only if the last backup is missing. One that cannot be read fails the next backup.
func (s *Schedule) checkPresence() (isGone bool) {
	if last := s.look().Path; last != "" && !exists(last) {
		files, err := s.o.Directory.List()
		isGone = err == nil && len(files) == 0
	}
	s.isGone.Store(isGone)
	return isGone
}
