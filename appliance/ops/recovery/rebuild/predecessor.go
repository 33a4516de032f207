package rebuild

import (
	"time"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
)

// Predecessor is the server that a recovery replaces.
type Predecessor struct {
	Host       string
	Config     config.Config
	LastActive time.Time // of its last start, backup or replicated commit
	Stops      bool      // it will find the new owner in the bucket
}

// predecessor goes by the bucket where that was read: the owner may have changed since the kit and the copy were made.
func (r *run) predecessor() Predecessor {
	p := Predecessor{Host: r.Kit.Host, Config: *r.cfg, LastActive: r.Source.At, Stops: r.bucket != nil}
	p.LastActive = clock.Later(p.LastActive, r.Kit.CreatedAt)
	for _, h := range r.histories {
		if h.Standing == Replaced {
			continue
		}
		p.LastActive = clock.Later(p.LastActive, h.Newest().At)
		p.LastActive = clock.Later(p.LastActive, h.record.Server.Started)
		if h.record.Server.DataDir != "" {
			p.Host, p.Config.DataDir = h.record.Server.Host, h.record.Server.DataDir
		}
	}
	return p
}
