package console_test

import (
	"regexp"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

var (
	archiveForms = []string{"/jobs/new", "/batches/new", "/policies/new"}
	torrentWords = regexp.MustCompile(`(?i)torrent|tracker|seeding|\bratio\b|categor|infohash`)
)

func TestTorrentFieldsNeedATorrentClient(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	for _, path := range archiveForms {
		if found := torrentWords.FindAllString(r.get(path).shows().text(), -1); found != nil {
			t.Errorf("%s speaks of %q", path, found)
		}
	}

	// Saving the form must not widen what a stored policy evicts.
	at := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.trackers", "tracker.example.org",
		"rule.copies", "1", "rule.give_up", "true", "rule.give_up.ratio", "2", "rule.give_up.seeded_seconds", "30d").path
	r.get(at+"/edit").shows("tracker.example.org", "at this ratio", "after seeding").lacks("categories")
}

func TestTorrentFieldsStayWhileTheClientsDaemonIsOffline(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r, _, _ := newTorrentRig(t, func(*appliancetest.Machine) {})
	r.nas.Stop()
	r.attic.Stop()
	for _, path := range archiveForms {
		r.get(path).shows("Do not start torrents")
	}
}
