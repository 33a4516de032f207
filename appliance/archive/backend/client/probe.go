package client

import (
	"context"
	"crypto/rand"
	"crypto/sha1"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

const (
	// probePrefix begins the name of the file or directory that proves a path. It cannot lie in the control directory, which the
	// client's user may not enter.
	probePrefix = pathrule.ControlDir + "-probe-"
	// probeLife is the age from which a probe is taken for what a killed process left. A younger one may be that of a
	// "daemon check" that runs beside the daemon.
	probeLife = 10 * time.Minute
)

func (t *Torrent) isProbe() bool { return strings.HasPrefix(t.Name, probePrefix) }

// unwritable is the error of a proof for which no file could be made.
type unwritable struct{ error }

func (u unwritable) Unwrap() error { return u.error }

// provePath makes sure that the client means by a directory what the path map says. A wrong map may lead to another copy of
// the same files, where everything else would look right.
func (b *Backend) provePath(ctx context.Context, a *About, clientDir string) error {
	top, at, err := b.mappedTop(clientDir)
	if err != nil {
		return err
	}
	unlock, err := b.probing.Lock(ctx, top)
	if err != nil {
		return err
	}
	defer unlock()
	b.mu.Lock()
	proven := b.proven[top]
	b.mu.Unlock()
	if proven {
		return nil
	}
	root, err := disk.FindRoot(b.o.Roots, at.RootID)
	if err != nil {
		return err
	}
	if err := b.sweepProbes(ctx, root.Dir, at.Dir); err != nil {
		return err
	}
	name := probePrefix + strings.ToLower(rand.Text())
	defer root.Dir.Unlink(path.Join(at.Dir, name)) // what stays is swept later
	if err := disk.WriteNew(root.Dir, path.Join(at.Dir, name), []byte(name), 0o644); err != nil {
		return unwritable{err}
	}
	// Transmission 4.1 can only be asked about a directory.
	defer root.Dir.Rmdir(path.Join(at.Dir, name+".d"))
	if err := root.Dir.Mkdir(path.Join(at.Dir, name+".d"), 0o755); err != nil {
		return unwritable{err}
	}
	seen, err := b.o.Driver.Sees(ctx, path.Join(top, name+".d"))
	if errors.Is(err, errors.ErrUnsupported) {
		seen, err = b.findsTorrent(ctx, top, name)
	}
	if err != nil {
		return err
	}
	if !seen {
		return Unavailable(TopicPathMap, "%s does not find in its %s a file that was put into %s: the path map is wrong, or its user may not read there",
			a.Name, shown(top), shown(path.Join(root.Dir.Dir(), at.Dir)))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.proven[top] = true
	return nil
}

// findsTorrent gives the client a private torrent of the probe, stopped, and takes it away again.
func (b *Backend) findsTorrent(ctx context.Context, dir, name string) (seen bool, err error) {
	raw := fmt.Appendf(nil, "d4:infod6:lengthi%de4:name%d:%s12:piece lengthi16384e6:pieces20:%s7:privatei1eee", len(name), len(name), name,
		sha1.Sum([]byte(name)))
	m, err := torrent.Parse(raw)
	if err != nil {
		return false, err
	}
	defer func() {
		if gone := b.forget(context.WithoutCancel(ctx), m.V1Hex()); err == nil {
			err = gone
		}
	}()
	a := Add{Metainfo: raw, Dir: dir, Reading: Trusted, Settings: Settings{Limits: backend.NoLimits()}}
	if err := b.o.Driver.Add(ctx, a); err != nil {
		return false, err
	}
	if _, err := b.appeared(ctx, m); err != nil {
		return false, err
	}
	// Transmission checks one torrent at a time, so the probe may have to wait for hours.
	bounded, cancel := context.WithTimeoutCause(ctx, time.Minute, Unavailable(TopicPathMap, "the torrent client is busy checking, so the path map cannot be tested now"))
	defer cancel()
	t, err := b.verdict(bounded, m.V1Hex(), true)
	if err != nil {
		return false, err
	}
	files, err := b.o.Driver.Files(ctx, t.Handle)
	if err == nil && len(files) == 1 && !files[0].Wanted {
		t, err = b.recheckProbe(bounded, t.Handle, a)
	}
	return t.Activity == Stopped && t.Complete, err
}

// sweepProbes removes the probes that killed processes have left.
func (b *Backend) sweepProbes(ctx context.Context, root *beneath.Root, dir string) error {
	old := b.o.Clock.Now().Add(-probeLife)
	var left []string
	_ = root.ReadDir(dir, func(e beneath.Entry) error { // if it cannot be read, the proof will say so
		if (e.Type == 0 || e.Type.IsDir()) && strings.HasPrefix(e.Name, probePrefix) {
			if st, err := root.Lstat(path.Join(dir, e.Name)); err == nil && st.Mtime().Before(old) {
				left = append(left, path.Join(dir, e.Name))
			}
		}
		return nil
	})
	list, err := b.o.Driver.List(ctx)
	if err != nil {
		return err
	}
	for _, t := range list {
		if t.isProbe() && t.Added.Before(old) {
			if err := b.forget(ctx, t.Handle); err != nil {
				return err
			}
		}
	}
	for _, name := range left {
		if root.Unlink(name) != nil {
			_ = root.Rmdir(name) // one that stays is in nobody's way
		}
	}
	return nil
}
