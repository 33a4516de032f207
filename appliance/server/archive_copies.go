package server

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/condition"
	"signalbox/store"
)

func (p *archiveControl) scrubSettings() copies.Settings {
	c := p.cfg.Archive
	return copies.Settings{Age: time.Duration(c.ScrubDays) * 24 * time.Hour, Rate: c.ScrubRate.Bytes(), Hours: c.ScrubHours}
}

// buildCopies makes the part that knows copies, with its metrics.
func (p *archiveControl) buildCopies(log zerolog.Logger) {
	c := p.cfg.Archive
	scrubs := counter("signalbox_archive_scrubs_total", "Scrubs that have ended, by what they found: good, edited, rotten.", "result")
	p.copies = copies.New(p.db, copies.Options{
		Settings:  p.scrubSettings(),
		Inventory: p.inventory,
		Commands:  p.commands,
		Backups:   func() copies.Backups { return p.backups },
		ListEvery: c.InventoryInterval.Std(),
		Fence:     p.daemons.Fence,
		Clock:     p.clock,
		Hub:       p.hub,
		Scrubbed:  func(r *pb.CopyReport) { scrubs.WithLabelValues(scrubResult(r)).Inc() },
		Trouble:   func(err error) { p.metrics.Trouble("copies", err) },
		OnAccept:  policy.ForgetFailures,
		OnAlert: func(tx *store.Tx, daemon uuid.UUID, alert copies.Alert, onlyInTrash bool) error {
			row := condition.CopyIncomplete
			if alert == copies.AlertLost {
				row = condition.ContentLost
			}
			tx.AfterCommit(func() {
				log.Error().Stringer("daemon", daemon).Bool("in_trash", onlyInTrash).Str("next", row.Remedy).Msg(row.Title)
			})
			return nil
		},
		OnRot: func(tx *store.Tx, d archive.DaemonRef, r *pb.CopyReport) error {
			row := condition.CopyCorrupt
			tx.AfterCommit(func() {
				log.Error().Stringer("daemon", d.ID).Uint32("files", r.GetRottenCount()).Str("next", row.Remedy).Msg(row.Title)
			})
			return nil
		},
	})
	p.metrics.ofCopies = []prometheus.Collector{scrubs,
		scraped("signalbox_archive_lost_copies", "Copies that are gone and were the last of their content, until they are back or dismissed.",
			p.countAlerts(copies.AlertLost)),
		scraped("signalbox_archive_missing_copies", "Other copies that are gone or lack files, until they are back or dismissed.",
			p.countAlerts(copies.AlertMissing)),
		scraped("signalbox_archive_rotten_copies", "Copies with corrupt files that are not repaired.", p.copies.CountRotten)}
}

// onListed and onAbsent are hooks of the inventory, which is built before the copies.
func (p *archiveControl) onListed(tx *store.Tx, d archive.DaemonRef, asked time.Time, list []*pb.ResourceSummary) error {
	return p.copies.OnListed(tx, d, asked, list)
}

func (p *archiveControl) onAbsent(tx *store.Tx, daemonNo int64, asked time.Time, ids []string) error {
	return p.copies.OnAbsent(tx, daemonNo, asked, ids)
}

// absences passes the inventory's calls on for the same reason.
type absences struct{ p *archiveControl }

// BeforeListed implements inventory.Absences.
func (a absences) BeforeListed(tx *store.Tx, daemonNo, firstQuery int64, list []*pb.ResourceSummary) error {
	return a.p.copies.BeforeListed(tx, daemonNo, firstQuery, list)
}

// OnVanished implements inventory.Absences.
func (a absences) OnVanished(tx *store.Tx, daemonNo int64, ids []string, unhashed *pb.Unhashed, full bool) error {
	return a.p.copies.OnVanished(tx, daemonNo, ids, unhashed, full)
}

// OnTraced implements inventory.Absences.
func (a absences) OnTraced(tx *store.Tx, daemonNo int64, q *pb.InventoryQuery, last *pb.InventoryChunk) error {
	return a.p.copies.OnTraced(tx, daemonNo, q, last)
}

func (p *archiveControl) countAlerts(alert copies.Alert) func(context.Context) (float64, error) {
	return func(ctx context.Context) (float64, error) {
		n, err := p.copies.CountAlerts(ctx, alert)
		return float64(n), err
	}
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
