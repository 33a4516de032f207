package daemonhost

import "signalbox/appliance/archive/daemon/scrub"

// scrubber makes what reads copies back.
func (h *Host) scrubber(content scrub.Content) *scrub.Scrubber {
	disks := map[string]string{}
	for _, r := range h.o.Config.Roots {
		disks[r.ID] = r.Disk
	}
	return scrub.New(scrub.Options{Disks: disks, Store: h.db, Content: content, Roots: h.roots, Clock: h.o.Clock, ReadRate: h.o.Config.Work.ReadRate.Bytes(),
		Rotten: func(resource, path string) {
			h.log.Error().Str("resource", resource).Str("file", path).Msg("a file is corrupt")
		},
		Trouble: func(err error) { h.log.Warn().Err(err).Msg("a scrub failed; retrying") }})
}
