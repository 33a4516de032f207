package client_test

import (
	"encoding/json"
	"strings"
	"testing"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func (r *rig) tuning(s show) string {
	r.t.Helper()
	tuning, err := r.p.Driver.Tuning(r.t.Context(), s.hash)
	must(r.t, err)
	return string(tuning)
}

func TestTuningIsRestored(t *testing.T) { eachMock(t, "", tuningIsRestored) }

func tuningIsRestored(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{Unwanted: []int{1}, Settings: r.settings()})
	want := []string{`"priorities":[1,0,-1]`, `"bandwidthPriority":-1`, `"uploadLimit":70`, `"uploadLimited":true`, `"peer-limit":9`}
	if r.qbittorrent() {
		want = []string{`"priorities":{"0":7,"2":6}`, `"name":"my \u0026 show"`, `"up_limit":71680`, `"dl_limit":10240`, `"seq_dl":true`, `"f_l_piece_prio":true`,
			`"super_seeding":true`}
		do := func(route string, pairs ...string) {
			fields := map[string]any{"hash": s.hash, "hashes": s.hash}
			for i := 0; i < len(pairs); i += 2 {
				fields[pairs[i]] = pairs[i+1]
			}
			r.p.Do(t, "torrents/"+route, fields)
		}
		do("filePrio", "id", "0", "priority", "7")
		do("filePrio", "id", "2", "priority", "6")
		do("rename", "name", "my & show")
		do("setUploadLimit", "limit", "71680")
		do("setDownloadLimit", "limit", "10240")
		do("toggleSequentialDownload")
		do("toggleFirstLastPiecePrio")
		do("setSuperSeeding", "value", "true")
		if r.p.Version >= "5.2" {
			do("setShareLimits", "shareLimitAction", "Stop", "shareLimitsMode", "MatchAll", "ratioLimit", "2.5", "seedingTimeLimit", "-1",
				"inactiveSeedingTimeLimit", "-2")
			want = append(want, `"share_limit_action":"Stop"`)
		}
		if r.p.Version >= "5.3" {
			want = append(want, `"share_limits_mode":"MatchAll"`)
		}
	} else {
		r.p.Do(t, "torrent-set", map[string]any{"ids": []string{s.hash}, "priority-high": []int{0}, "priority-low": []int{2}, "bandwidthPriority": -1,
			"uploadLimit": 70, "uploadLimited": true, "peer-limit": 9})
	}
	for _, field := range want {
		r.p.Await(t, s.hash, func(client.Torrent) bool { return strings.Contains(r.tuning(s), field) })
	}
	r.removeAndRestore(s)

	before := r.tuning(s)
	must(t, r.p.Driver.Tune(t.Context(), s.hash, client.Tuning(before)))
	if again := r.tuning(s); again != before {
		t.Errorf("tuned twice: %s, once: %s", again, before)
	}
}

func TestGroupAndQueuePlaceAreRestored(t *testing.T) {
	eachMock(t, "transmission", groupAndQueuePlaceAreRestored)
}

// groupAndQueuePlaceAreRestored takes out the first of three torrents: added again, it is the last.
func groupAndQueuePlaceAreRestored(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	var queue []show
	for _, name := range []string{"show", "second", "third"} {
		torrenttest.Lay(t, r.dir+"/"+name, files())
		s := r.make(torrenttest.Options{Name: name})
		r.p.Seed(t, s.raw, clienttest.Torrent{Stopped: true})
		queue = append(queue, s)
	}
	r.p.Do(t, "torrent-set", map[string]any{"ids": []string{queue[0].hash}, "group": "slow"})
	_, err := r.RemoveEntry(t.Context(), queue[0].id, "job")
	must(t, err, r.with(nil).restore(queue[0]))
	for place, s := range queue {
		var got struct {
			QueuePosition int
			Group         any // 3.00 has no groups, and answers with a number
		}
		must(t, json.Unmarshal([]byte(r.tuning(s)), &got))
		if got.QueuePosition != place || (got.Group == "slow") != (place == 0 && r.p.Version >= "4") {
			t.Errorf("torrent %d has %+v", place, got)
		}
	}
}

func TestRefusedSettingsAreNamedAndTheTorrentSeeds(t *testing.T) {
	these(t, []string{"qbittorrent 5.3.0", "transmission 4.1.4"}, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		r.p.Seed(t, s.raw, clienttest.Torrent{})
		lost, kept := "", `"uploadLimit":70`
		if r.qbittorrent() {
			lost, kept = "restored: upload limit", `"super_seeding":true`
			r.p.Do(t, "torrents/setUploadLimit", map[string]any{"hashes": s.hash, "limit": "71680"})
			r.p.Do(t, "torrents/setSuperSeeding", map[string]any{"hashes": s.hash, "value": "true"})
			r.p.Mock.Fail(func(call string) bool { return call == "torrents/setUploadLimit" })
		} else {
			r.p.Do(t, "torrent-set", map[string]any{"ids": []string{s.hash}, "uploadLimit": 70, "group": "slow"})
			if r.p.Mock.RefuseGroups(); r.p.Version >= "4" {
				lost = "restored: bandwidth group"
			}
		}
		_, err := r.RemoveEntry(t.Context(), s.id, "job")
		must(t, err)
		warning, err := r.RestoreEntry(t.Context(), s.id, "job", false)
		if err != nil || !strings.HasSuffix(warning, lost) || r.says(s).Activity != client.Running || !strings.Contains(r.tuning(s), kept) {
			t.Errorf("%q, %v: %+v %s", warning, err, r.says(s), r.tuning(s))
		}
	})
}

func TestSettingsOutlastAClientThatFailsForAWhile(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	r.p.Do(t, "torrents/setUploadLimit", map[string]any{"hashes": s.hash, "limit": "71680"})
	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err)
	failed := false
	r.p.Mock.Fail(func(call string) bool { // it goes away
		failed = failed || call == "torrents/setUploadLimit"
		return failed
	})
	wantError(t, r.restore(s), "BACKEND_UNAVAILABLE", "500")
	asked := 0
	r.p.Mock.Fail(func(call string) bool { // it stumbles once
		if call == "torrents/setUploadLimit" {
			asked++
		}
		return call == "torrents/setUploadLimit" && asked == 1
	})
	if must(t, r.restore(s)); !strings.Contains(r.tuning(s), `"up_limit":71680`) {
		t.Error(r.tuning(s))
	}
}

func TestACopyIsNeverSetToBeDeleted(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.lay("")
	a := s.at("")
	a.ShareLimits = (&backend.Limits{Ratio: new(2.0), Action: backend.ActionRemoveWithFiles, Mode: backend.ModeAll}).Message()
	r.add(a)
	if l := r.says(s).Limits; *l.Ratio != 2 || l.Action != backend.ActionStop || l.Mode != backend.ModeAll {
		t.Errorf("%+v", l)
	}
}
