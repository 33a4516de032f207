package beneath

import "path"

// Statter is Lstat for many names, of which neighbours are mostly in one directory. It resolves each directory once.
type Statter struct {
	root  *Root
	dir   string
	lstat func(name string) (Stat, error) // nil: no directory is open
	done  func()
}

// Statter makes one. The caller must Close it.
func (r *Root) Statter() *Statter { return &Statter{root: r} }

// Lstat is that of the root.
func (s *Statter) Lstat(name string) (Stat, error) {
	dir := path.Dir(name)
	if dir == "." {
		return s.root.Lstat(name)
	}
	if s.lstat == nil || dir != s.dir {
		s.Close()
		lstat, done, err := s.root.LstatIn(dir)
		if err != nil {
			return s.root.Lstat(name) // its error names the file
		}
		s.dir, s.lstat, s.done = dir, lstat, done
	}
	return s.lstat(name)
}

// Close closes the open directory.
func (s *Statter) Close() {
	if s.lstat != nil {
		s.done()
	}
	s.lstat = nil
}
