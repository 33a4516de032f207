package server

import (
	"context"

	"signalbox/appliance/attention"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/ops/recovery/litestream"
)

// replica says how the Litestream replica stands, by the last report of `backups replicate`.
func (p *backups) replica() (state recovery.ReplicaState, trouble string) {
	url := p.cfg.Backup.LitestreamReplica
	if url == "" || p.offsite.Status().Stopped { // which has its own report
		return "", ""
	}
	const next = " Check that `signalbox backups replicate` runs, and read its log: `journalctl -u signalbox-litestream`."
	r, now := litestream.ReadReport(p.cfg.DataDir, p.db.Epoch(), url), date.Machine(p.clock).Now()
	switch {
	case r.Problem != "":
		return recovery.ReplicaFailing, "The Litestream replica is failing: " + r.Problem + "." + next
	case r.Ended && now.Sub(r.At).Abs() < litestream.ReportDue: // it may be restarting
		return recovery.ReplicaUnreported, ""
	case now.Sub(r.At).Abs() < litestream.ReportDue:
		return recovery.ReplicaCurrent, ""
	case now.Sub(p.start) < litestream.ReportDue: // the command starts after the server
		return recovery.ReplicaUnreported, ""
	}
	since := "yet"
	if !r.At.IsZero() {
		since = "since " + r.At.UTC().Format("2006-01-02 15:04 UTC")
	}
	return recovery.ReplicaUnreported, "There has been no report on the Litestream replica " + since + ", so its state is unknown." + next
}

func (p *backups) checkReplica(context.Context) (attention.Finding, error) {
	state, trouble := p.replica()
	return attention.Finding{Text: trouble, Off: state == "", Measured: state == recovery.ReplicaCurrent}, nil
}
