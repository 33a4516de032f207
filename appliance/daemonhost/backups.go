package daemonhost

import (
	"cmp"
	"context"
	"path/filepath"

	"signalbox/appliance/archive/daemon/backups"
	"signalbox/appliance/archive/files/copyfile"
)

// newBackups makes what takes and restores snapshots.
func (h *Host) newBackups() *backups.Service {
	c := h.o.Config
	write := copyfile.NewBucket(h.o.Clock, cmp.Or(c.Work.WriteRate.Bytes(), c.Work.ReadRate.Bytes()))
	return backups.New(backups.Options{Roots: h.roots, Content: h.content.inventory, StateDir: filepath.Join(c.DataDir, "backups"), Clock: h.o.Clock,
		ReadLimit: copyfile.NewBucket(h.o.Clock, c.Work.ReadRate.Bytes()),
		Before:    h.commandBefore,
		Covered:   h.scrubs.Forget,
		IsOwnRoot: func(id string) bool { return h.roots.inDestination[id] != "" },
		Dial: func(ctx context.Context, routeID, callID string) (backups.Stream, error) {
			route, ways, limit, err := h.engine.StreamsOf(ctx, routeID)
			if err != nil {
				return nil, err
			}
			return h.streams.node.Origin(route, ways, callID, []*copyfile.Bucket{limit, write}), nil
		},
		Failed: func(root string, err error) {
			if !h.noticeAway() {
				h.log.Warn().Err(err).Str("root", root).Msg("a step of a backup has failed")
			}
		}})
}
