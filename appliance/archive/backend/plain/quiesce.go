package plain

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/kit/loop"
)

// Quiesce implements backend.Backend: two looks at all files, QuietTime apart, must see the same, and no process may
// have one of them open for writing, if that is checked. Nobody is stopped: there is no one to stop.
func (b *Backend) Quiesce(ctx context.Context, id string) error {
	first, err := b.current(ctx, id, false)
	if err != nil {
		return err
	}
	if !loop.Sleep(ctx, b.o.Clock, b.o.QuietTime) {
		return context.Cause(ctx)
	}
	second, err := b.current(ctx, id, false)
	if err != nil {
		return err
	}
	if p, differs := difference(first, second); differs {
		return backend.Fail("UNSAFE_STATE", "the file %s is being changed; %s", shown(p), content.LetItRest).With("path", shown(p))
	}
	if !b.o.CheckOpenFiles {
		return nil
	}
	files := map[inode]string{}
	for _, f := range second.Files {
		if f.There && f.Stat.Mode.IsRegular() {
			files[inode{f.Stat.Dev, f.Stat.KernelIno()}] = f.Path
		}
	}
	p, pid, err := openForWriting(ctx, files)
	if err != nil {
		return err
	}
	if p != "" {
		return backend.Fail("UNSAFE_STATE", "process %d has the file %s open for writing", pid, shown(p)).With("path", shown(p)).With("pid", pid)
	}
	return nil
}

// difference returns the first file that is not the same in both.
func difference(a, b *snapshot) (string, bool) {
	if a.res.root != b.res.root || a.res.dir != b.res.dir {
		return a.res.name, true
	}
	for i := range max(len(a.Files), len(b.Files)) {
		switch {
		case i >= len(a.Files):
			return b.Files[i].Path, true
		case i >= len(b.Files):
			return a.Files[i].Path, true
		}
		x, y := a.Files[i], b.Files[i]
		if x.Path != y.Path || x.There != y.There || x.Extra().Target != y.Extra().Target || !x.Stat.Unchanged(y.Stat) {
			return min(x.Path, y.Path), true
		}
	}
	return "", false
}

// openForWriting looks for a process with one of the files open for writing. Processes that end meanwhile, or that may
// not be inspected, are passed over.
func openForWriting(ctx context.Context, files map[inode]string) (string, int, error) {
	const proc = "/proc"
	entries, err := os.ReadDir(proc)
	if err != nil {
		return "", 0, backend.Fail("UNSUPPORTED", "open files cannot be checked: there is no process list")
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if err := ctx.Err(); err != nil {
			return "", 0, err
		}
		dir := filepath.Join(proc, e.Name(), "fd")
		fds, err := os.ReadDir(dir)
		if err != nil {
			continue
		}
		for _, fd := range fds {
			info, err := os.Stat(filepath.Join(dir, fd.Name()))
			if err != nil {
				continue
			}
			st, ok := info.Sys().(*syscall.Stat_t)
			if !ok {
				continue
			}
			if p := files[inode{uint64(st.Dev), st.Ino}]; p != "" && writable(filepath.Join(proc, e.Name(), "fdinfo", fd.Name())) {
				return p, pid, nil
			}
		}
	}
	return "", 0, nil
}

// writable reads the flags of an open file, which are octal.
func writable(fdinfo string) bool {
	b, err := os.ReadFile(fdinfo)
	if err != nil {
		return false
	}
	_, rest, ok := bytes.Cut(b, []byte("flags:"))
	if !ok {
		return false
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	flags, err := strconv.ParseUint(string(bytes.TrimSpace(line)), 8, 64)
	return err == nil && flags&syscall.O_ACCMODE != syscall.O_RDONLY
}

// Unquiesce implements backend.Backend: nothing was stopped.
func (b *Backend) Unquiesce(ctx context.Context, id string, _ archivepb.BackendState) error {
	_, err := b.find(ctx, id, false)
	return err
}
