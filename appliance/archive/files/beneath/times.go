package beneath

import "time"

// timespec is the kernel's time with 64 bits, also on a system where unix.Timespec has 32.
type timespec struct{ sec, nsec int64 }

// SetTime sets the modification time of a name without following it; the access time stays, except on FUSE.
func (r *Root) SetTime(name string, t time.Time) error {
	return r.named(OpSetTime, name, func(fd int, base string) error {
		return r.setMtime(fd, base, t)
	})
}

// setMtime does so for base in the directory fd, or for fd itself if base is empty.
func (r *Root) setMtime(fd int, base string, t time.Time) error {
	accessed := timespec{nsec: utimeOmit}
	if r.fsType == fuseMagic { // libfuse 2 silently ignores a call that sets only one of the two times
		accessed.nsec = utimeNow
	}
	t = r.storableTime(t)
	return setTimes(fd, base, [2]timespec{accessed, {t.Unix(), int64(t.Nanosecond())}})
}

// timeRange asks for two far times. The kernel reports no error for one that the file system cannot hold, and stores the nearest.
func (p *prober) timeRange() error {
	if err := p.put("dated"); err != nil {
		return err
	}
	year := func(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }
	p.FirstMtime = p.timeLimit(year(1000), year(1981))
	p.LastMtime = p.timeLimit(year(9000), year(2038))
	return nil
}

// timeLimit returns what a file gets in place of far, or zero if it gets that. Every file system holds the time near, so an
// answer that does not lie between the two is no limit: the time was refused or garbled.
func (p *prober) timeLimit(far, near time.Time) time.Time {
	name := p.dir + "dated"
	if p.root.SetTime(name, far) != nil {
		return time.Time{}
	}
	st, err := p.root.Lstat(name)
	if got := st.Mtime(); err == nil && got.Compare(far) == near.Compare(got) {
		return got
	}
	return time.Time{}
}
