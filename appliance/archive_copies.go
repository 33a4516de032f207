package appliance

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// buildCopies makes the part that knows copies, with its metrics.
func (p *archiveControl) buildCopies(log zerolog.Logger) {
	c := p.cfg.Archive
	scrubs := counter("signalbox_archive_scrubs_total", "Scrubs that have ended, by what they found: good, edited, rotten.", "result")
	p.copies = copies.New(p.db, copies.Options{
		Settings:  copies.Settings{Age: time.Duration(c.ScrubDays) * 24 * time.Hour, Rate: c.ScrubRate.Bytes(), Hours: c.ScrubHours},
		Inventory: p.inventory,
		Commands:  p.commands,
		Fence:     p.daemons.Fence,
		Clock:     p.clock,
		Hub:       p.hub,
		Scrubbed:  func(r *pb.CopyReport) { scrubs.WithLabelValues(scrubResult(r)).Inc() },
		Trouble:   func(err error) { p.metrics.Trouble("copies", err) },
		OnRot: func(tx *store.Tx, d archive.DaemonRef, r *pb.CopyReport) error {
			concern := notify.RotConcern(d.ID, "")
			tx.AfterCommit(func() {
				log.Error().Stringer("daemon", d.ID).Uint32("files", r.GetRottenCount()).Str("next", concern.Next).Msg(concern.Title)
			})
			return p.notify.Began(tx, concern)
		},
	})
	p.metrics.ofCopies = []prometheus.Collector{scrubs,
		scraped("signalbox_archive_rotten_copies", "Copies with corrupt files that are not repaired.",
			func(ctx context.Context) (float64, error) {
				n, err := p.copies.CountRotten(ctx)
				return float64(n), err
			})}
}

// onListed and onAbsent are hooks of the inventory, which is built before the copies.
func (p *archiveControl) onListed(tx *store.Tx, d archive.DaemonRef, asked time.Time, list []*pb.ResourceSummary) error {
	return p.copies.OnListed(tx, d, asked, list)
}

func (p *archiveControl) onAbsent(tx *store.Tx, daemonNo int64, asked time.Time, ids []string) error {
	return p.copies.OnAbsent(tx, daemonNo, asked, ids)
}

func scrubResult(r *pb.CopyReport) string {
	switch {
	case r.GetRottenCount() > 0:
		return "rotten"
	case r.GetEditedCount() > 0:
		return "edited"
	}
	return "good"
}
