package copies

import (
	"context"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Original follows the claims from a copy back to its folder at a daemon; zero if they lead to none.
func (c Claims) Original(at Location, daemonNo int64) Location {
	queue := []Location{at}
	for i := 0; i < len(queue); i++ {
		for _, claim := range c.To[queue[i]] {
			if claim.Source.DaemonNo == daemonNo {
				return claim.Source
			}
			if !slices.Contains(queue, claim.Source) {
				queue = append(queue, claim.Source)
			}
		}
	}
	return Location{}
}

func (k *Keeper) location() Location { return Location{k.Daemon.No, FolderPath(k.Summary)} }

// RestoreDir is where at a daemon the folder of a keeper belongs; root is "" if nothing says so. all are the folders of its path.
// Invalid: it may belong in several places, so the user must choose.
func (s *Service) RestoreDir(ctx context.Context, from *Keeper, all []*Keeper, daemonNo int64, beside bool) (root, dir string, err error) {
	var claims Claims
	var rootExists bool
	err = s.store.View(ctx, func(tx store.Reader) (err error) {
		if claims, err = LoadClaims(tx); err != nil {
			return err
		}
		root, dir = claims.Original(from.location(), daemonNo).Dir()
		entry, err := selectRoot(tx, daemonNo, root)
		rootExists = entry != nil
		return err
	})
	mixed := claims.Mixed[from.location()]
	there := slices.DeleteFunc(slices.Clone(all), func(k *Keeper) bool { return k.Daemon.No != daemonNo })
	switch {
	case err != nil:
		return "", "", err
	case mixed != "" && !beside:
		return "", "", fault.Field("root", "is required, because the copy at %s or its versions may have files of %s; "+
			"restore beside the folder to look at them first", from.Daemon.Name, mixed)
	case rootExists:
		return root, dir, nil
	case len(there) > 1:
		return "", "", fault.Field("root", "is required, because the copy may be that of %q or of %q", there[0].location().Path, there[1].location().Path)
	case len(there) == 1:
		return there[0].Summary.GetContentRootId(), there[0].Summary.GetRelativeDir(), nil
	}
	return "", from.Summary.GetRelativeDir(), nil
}
