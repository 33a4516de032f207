package client_test

import (
	"strings"
	"testing"

	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrenthttp/clienttest"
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
			do("setShareLimits", "shareLimitAction", "Stop", "shareLimitsMode", "MatchAll")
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
