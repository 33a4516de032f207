package daemonhost

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/wake"
)

// The pauses between two checks of the disks. A change of the mount table ends them early.
const (
	checkMountedEvery = time.Minute
	checkAwayEvery    = 10 * time.Second
)

// wentAway reports a root that is away, or was found so before.
func (r *roots) wentAway(o opened) bool {
	if o.dir.CheckMounted() != nil {
		r.gone.Store(o.ID, true)
	}
	_, gone := r.gone.Load(o.ID)
	return gone
}

// pin keeps all disks from being unmounted until unpin is called.
func (r *roots) pin() (unpin func()) {
	var all []func()
	for _, o := range r.list {
		all = append(all, o.dir.Pin())
	}
	return func() {
		for _, unpin := range all {
			unpin()
		}
	}
}

// watchDisks reports a disk that goes away, until ctx ends, one is back or the destination has a new root. All that works on roots must then be built anew, as after
// a restart, so that nothing which was measured or remembered of the earlier mount is used on this one.
func (h *Host) watchDisks(ctx context.Context) (back bool) {
	mounts, stop := watchMounts()
	defer stop()
	reported := ""
	var checked chan struct{}
	for {
		back, problem := h.checkDisks(ctx)
		if back {
			return true
		}
		pause := checkMountedEvery
		if problem != nil {
			pause = checkAwayEvery
		}
		if problem != nil && problem.Error() != reported {
			reported = problem.Error()
			h.log.Warn().Err(problem).Msg("a disk is away; jobs wait for it")
			h.engine.ReportDisks(problem)
		}
		if checked != nil {
			close(checked)
			checked = nil
		}
		timer := h.o.Clock.NewTimer(pause)
		select {
		case <-mounts:
		case <-h.diskDoubt:
		case checked = <-h.diskChecks:
		case <-h.newRoots:
			timer.Stop()
			return true
		case <-timer.C():
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return false
		}
	}
}

// awaitDiskCheck implements daemon.Options.CheckDisks. Not every return of a disk changes the mount table, and `daemon accept` does not.
func (h *Host) awaitDiskCheck(ctx context.Context) {
	checked := make(chan struct{})
	select {
	case h.diskChecks <- checked:
	case <-ctx.Done():
	}
	select {
	case <-checked:
	case <-ctx.Done():
	}
}

// checkDisks returns the problem of the first root that is away, or that one which was away can be used again.
func (h *Host) checkDisks(ctx context.Context) (back bool, problem error) {
	var problems []error
	for _, o := range h.roots.list {
		if !h.roots.wentAway(o) {
			continue
		}
		err := h.tryRoot(ctx, o)
		if err == nil || h.roots.inDestination[o.ID] != "" && h.destinationChanged() {
			return true, nil
		}
		// A root within one that is away is no news, and would take from the room that the remedy has in a heartbeat.
		if !slices.ContainsFunc(h.roots.list, func(outer opened) bool { return h.goesWith(o, outer) && h.roots.wentAway(outer) }) {
			problems = append(problems, err)
		}
	}
	if len(problems) == 0 {
		return false, nil
	}
	return false, errors.New(archive.JoinRootProblems(problems, valid.MaxDetailValue))
}

// goesWith reports a root that is away whenever the other one is.
func (h *Host) goesWith(o, other opened) bool {
	marker, _ := h.o.Config.DestinationMarker()
	inDestination := h.o.Config.InDestination(o.Root) || h.roots.inDestination[o.ID] != ""
	return o.Within(other.Root) || inDestination && other.Root == marker && o.Root != marker
}

// tryRoot says why a root that was away cannot be used yet. It writes only to the disk that the root was on.
func (h *Host) tryRoot(ctx context.Context, o opened) error {
	known, err := readKnown(h.o.Config.DataDir) // `daemon accept` may have changed it
	if err != nil {
		return err
	}
	dir, err := known.reopen(h.o.Config, o.Root, nil, true)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	_, err = dir.Probe(ctx)
	if err == nil || beneath.CodeOf(err) == beneath.NoSpace || mayStayReadOnly(h.o.Config, o, err) {
		return nil
	}
	return fmt.Errorf("root %s (%s): %w", o.ID, o.Path, err)
}

// noticeAway reports whether a root went away. If so, the engine is sure to end when it is back.
func (h *Host) noticeAway() bool {
	if !slices.ContainsFunc(h.roots.list, h.roots.wentAway) {
		return false
	}
	wake.Hint(h.diskDoubt)
	return true
}
