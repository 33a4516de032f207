package clienttest

import (
	"path"
	"testing"

	"signalbox/appliance/archive/backend/client"
)

// Kill ends the client as SIGKILL does, calls meanwhile, and starts it again. Of the mocks only Transmission's lose anything.
func (p *Program) Kill(t testing.TB, meanwhile func()) {
	t.Helper()
	if p.Mock == nil {
		p.restart(t, meanwhile)
		return
	}
	p.Mock.locked(func() {
		p.Mock.session++
		for _, h := range p.Mock.torrents {
			if h.loseUnsaved != nil {
				h.loseUnsaved()
			}
		}
		meanwhile()
	})
}

// SetLocation has the client move a torrent with its files to its path dir, and waits for that.
func (p *Program) SetLocation(t testing.TB, infohash, dir string) {
	t.Helper()
	got, _ := p.Torrent(t, infohash)
	if p.Kind == QBittorrent {
		p.Do(t, "torrents/setLocation", map[string]any{"hashes": got.Handle, "location": dir})
	} else {
		p.Do(t, "torrent-set-location", map[string]any{"ids": []string{got.Handle}, "location": dir, "move": true})
	}
	p.Await(t, infohash, func(t client.Torrent) bool { return t.Dir == dir && t.Activity != client.Moving })
}

// BeginMove has qBittorrent move the first file of a torrent to its path dir, and the others when finish is called.
func (m *Mocked) BeginMove(handle, dir string) (finish func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.torrents[handle]
	name, _ := m.file(h, 0)
	m.rename(name, path.Join(m.local(dir), h.names[0]))
	h.busy = "moving"
	return func() {
		m.locked(func() {
			m.move(h, dir)
			h.dir, h.busy = dir, ""
		})
	}
}
