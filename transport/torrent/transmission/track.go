package transmission

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp"
)

// trackWithin is how long after one answer "recently-active" still has all that happened since. Transmission looks back 60 s.
const trackWithin = 45 * time.Second

// mirror is the client's list as of the last List or Track.
type mirror struct {
	mu       sync.Mutex
	torrents map[int]client.Torrent // by Transmission's number, which is all that it reports of a removed torrent
	asked    time.Time              // by the wall clock, which goes on while the machine is suspended
	session  string                 // a restart begins another, and numbers the torrents anew
}

var _ client.Tracker = (*Driver)(nil)

// List implements client.Driver.
func (d *Driver) List(ctx context.Context) ([]client.Torrent, error) {
	d.mirror.mu.Lock()
	defer d.mirror.mu.Unlock()
	return d.refresh(ctx, false)
}

// Track implements client.Tracker. Transmission counts a torrent as active when it is added, renamed or given another
// location. It promises nothing about other settings.
func (d *Driver) Track(ctx context.Context) ([]client.Torrent, error) {
	d.mirror.mu.Lock()
	defer d.mirror.mu.Unlock()
	return d.refresh(ctx, d.mirror.current())
}

func (m *mirror) current() bool {
	age := time.Since(m.asked)
	return age >= 0 && age < trackWithin
}

// refresh asks for all torrents, or for the changes alone. The caller holds the mirror's lock.
func (d *Driver) refresh(ctx context.Context, changes bool) ([]client.Torrent, error) {
	m, args, asked := &d.mirror, arguments{}, time.Now().Round(0)
	if changes {
		args["ids"] = "recently-active"
	}
	answer, err := d.torrents(ctx, args, torrenthttp.List)
	if err != nil {
		m.asked = time.Time{}
		return nil, err
	}
	if changes && (answer.session != m.session || !m.current()) {
		return d.refresh(ctx, false)
	}
	if !changes {
		m.torrents = make(map[int]client.Torrent, len(answer.Torrents))
	}
	m.asked, m.session = asked, answer.session
	for _, number := range answer.Removed {
		delete(m.torrents, number)
	}
	for i := range answer.Torrents {
		m.torrents[answer.Torrents[i].ID] = answer.Torrents[i].torrent()
	}
	return slices.AppendSeq(make([]client.Torrent, 0, len(m.torrents)), maps.Values(m.torrents)), nil
}
