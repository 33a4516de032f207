package registry

import (
	"context"
	"maps"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/refusal"
)

// refusalAttempts is how many of a daemon's attempts to connect must fail to come before its refusal counts as over.
const refusalAttempts = 5

// RefusalOf says why the server keeps refusing a daemon; zero if it does not. Anybody can claim a daemon's id, so that counts only
// while the daemon has no connection.
func (r *Registry) RefusalOf(d archive.DaemonRef) refusal.Refusal {
	if r.Attached(d.No) {
		return refusal.Refusal{}
	}
	last, _ := r.opts.Refused.LastOf(d.ID, r.clock.Now().Add(-refusalAttempts*r.opts.Liveness.ReconnectCap))
	return last
}

// Refused returns the daemons that the server keeps refusing, and the refusals of those that it does not know.
func (r *Registry) Refused(ctx context.Context) (known []Daemon, strangers []refusal.Refusal, err error) {
	lately := r.opts.Refused.Lately(refusalAttempts * r.opts.Liveness.ReconnectCap)
	if len(lately) == 0 {
		return nil, nil, nil
	}
	daemons, err := r.Daemons(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range daemons {
		delete(lately, d.ID)
		if d.Refusal.Cause != "" {
			known = append(known, d)
		}
	}
	return known, slices.Collect(maps.Values(lately)), nil
}
