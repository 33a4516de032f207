package clienttest

import (
	"encoding/json"
	"slices"
)

// torrentIDs are the "ids" of a call to Transmission: hashes, or the one word recentlyActive.
type torrentIDs []string

const recentlyActive = "recently-active"

func (ids *torrentIDs) UnmarshalJSON(text []byte) error {
	if string(text) == `"`+recentlyActive+`"` {
		*ids = torrentIDs{recentlyActive}
		return nil
	}
	return json.Unmarshal(text, (*[]string)(ids))
}

// activity is what a mock remembers of the torrents that it has described.
type activity struct {
	numbered  []*held        // by Transmission's number, less one
	idle      map[*held]bool // those to which nothing has happened for a minute
	described int
}

// number is Transmission's ID of a torrent.
func (m *Mocked) number(h *held) int {
	if h.number == 0 {
		m.numbered = append(m.numbered, h)
		h.number = len(m.numbered)
	}
	return h.number
}

// chosen returns the torrents that a call to Transmission is about.
func (m *Mocked) chosen(method string, ids torrentIDs, answer map[string]any) []*held {
	if !slices.Contains(ids, recentlyActive) {
		list := m.named(ids, len(ids) == 0)
		if method != "torrent-get" && method != "torrent-set" {
			for _, h := range list {
				delete(m.idle, h)
			}
		}
		return list
	}
	removed := []int{}
	for _, h := range m.numbered {
		if m.torrents[h.handle] != h {
			removed = append(removed, h.number)
		}
	}
	answer["removed"] = removed
	return slices.DeleteFunc(m.named(nil, true), func(h *held) bool { return m.idle[h] })
}

// Idle does what a minute does in which nothing happens: Transmission no longer counts its torrents as recently active.
func (m *Mocked) Idle() {
	m.locked(func() {
		m.idle = map[*held]bool{}
		for _, h := range m.torrents {
			m.idle[h] = true
		}
	})
}

// Described counts the torrents in its answers since the last time.
func (m *Mocked) Described() (n int) {
	m.locked(func() { n, m.described = m.described, 0 })
	return n
}
