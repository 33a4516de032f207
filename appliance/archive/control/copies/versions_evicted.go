package copies

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// KeepVersionsFrom returns when the oldest version was retired that may be the last copy of an evicted file; zero if there is none.
// Daemons expire by time alone, so the later versions stay with it. known is false if the daemon did not respond.
func (s *Service) KeepVersionsFrom(ctx context.Context, x *Copy) (from time.Time, known bool, err error) {
	name := inventory.NameOf(x.Summary)
	var files EvictedFiles
	if err := s.store.View(ctx, func(tx store.Reader) error {
		list, err := selectEvictionsNamed(tx, name)
		if err != nil {
			return err
		}
		files, err = filesOfEvictions(tx, list)
		return err
	}); err != nil {
		return from, false, err
	}
	if len(files.Away)+len(files.Superseded) == 0 {
		return from, true, nil
	}
	defer loop.Idle(s.o.Clock)()
	versions, err := s.Versions(ctx, &Keeper{Daemon: &Machine{No: x.DaemonNo, ID: x.DaemonID, Name: x.Daemon}, Summary: x.Summary, Path: name, KeepsVersions: true})
	if unanswered(err) {
		return from, false, nil
	}
	// Versions are listed without their digests, so one with the path and size of an evicted file counts as that file.
	sizes := map[string][]uint64{}
	for _, f := range files.notRestored() {
		sizes[f.Path] = append(sizes[f.Path], f.Size)
	}
	for _, v := range versions {
		retired := v.GetRetiredAt().AsTime()
		if slices.Contains(sizes[folder.Below(v.GetPath())], v.GetBytes()) && (from.IsZero() || retired.Before(from)) {
			from = retired
		}
	}
	return from, err == nil, err
}
