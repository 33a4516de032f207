package clienttest

import (
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// changeQBittorrent returns the status. What it tells of a torrent is out of date for one more answer.
func (m *Mocked) changeQBittorrent(r *http.Request, route string) int {
	start, stop := "torrents/resume", "torrents/pause"
	if m.from("5.0") {
		start, stop = "torrents/start", "torrents/stop"
	}
	later := func(h *held, steps ...func()) { h.steps = append(append(h.steps, func() {}), steps...) }
	var change func(h *held)
	switch route {
	case start, "torrents/setForceStart":
		forced := r.FormValue("value") == "true"
		change = func(h *held) {
			later(h, func() {
				h.forced = forced
				m.start(h)
			})
		}
	case stop:
		change = func(h *held) { later(h, func() { h.running = false }) }
	case "torrents/recheck":
		change = func(h *held) {
			later(h, func() { h.busy = "checkingDL" }, func() { m.check(h, m.o.Incomplete != "") })
		}
	case "torrents/delete":
		if r.FormValue("deleteFiles") == "" {
			return http.StatusBadRequest
		}
		change = func(h *held) { m.remove(h, r.FormValue("deleteFiles") == "true") }
	case "torrents/setLocation":
		change = func(h *held) {
			m.move(h, r.FormValue("location"))
			h.dir, h.managed = r.FormValue("location"), false
		}
	case "torrents/setAutoManagement":
		change = func(h *held) {
			if h.managed = r.FormValue("enable") == "true"; h.managed {
				dir := path.Join(m.seen(m.o.Downloads), h.category)
				m.move(h, dir)
				h.dir = dir
			}
		}
	case "torrents/setUploadLimit", "torrents/setDownloadLimit":
		field := map[bool]string{true: "up_limit", false: "dl_limit"}[route == "torrents/setUploadLimit"]
		change = func(h *held) { h.settings[field], _ = strconv.Atoi(r.FormValue("limit")) }
	case "torrents/toggleSequentialDownload", "torrents/toggleFirstLastPiecePrio":
		field := map[bool]string{true: "seq_dl", false: "f_l_piece_prio"}[route == "torrents/toggleSequentialDownload"]
		change = func(h *held) { h.settings[field] = h.settings[field] != true }
	case "torrents/setSuperSeeding":
		change = func(h *held) { h.settings["super_seeding"] = r.FormValue("value") == "true" }
	case "torrents/setShareLimits":
		if r.FormValue("ratioLimit") == "" || r.FormValue("seedingTimeLimit") == "" || m.from("4.6") && r.FormValue("inactiveSeedingTimeLimit") == "" {
			return http.StatusBadRequest
		}
		action, mode := r.FormValue("shareLimitAction"), r.FormValue("shareLimitsMode")
		if m.from("5.2") && action == "" || m.from("5.3") && mode == "" {
			return http.StatusBadRequest
		}
		change = func(h *held) {
			if m.setLimits(h, r); m.from("5.2") {
				h.settings["share_limit_action"] = action
			}
			if m.from("5.3") {
				h.settings["share_limits_mode"] = mode
			}
		}
	case "app/setPreferences":
		return m.setPreferences(r)
	case "torrents/createCategory":
		return m.createCategory(r)
	case "torrents/filePrio", "torrents/renameFile", "torrents/rename":
		return m.changeFiles(r, route)
	default:
		return http.StatusNotFound
	}
	for _, h := range m.named(strings.Split(r.FormValue("hashes"), "|"), r.FormValue("hashes") == "all") {
		change(h)
		m.enforceLimits(h)
	}
	return http.StatusOK
}

func (m *Mocked) changeFiles(r *http.Request, route string) int {
	h := m.torrents[r.FormValue("hash")]
	if h == nil {
		return http.StatusNotFound
	}
	if route == "torrents/rename" {
		h.settings["name"] = r.FormValue("name")
		return http.StatusOK
	}
	if route == "torrents/renameFile" {
		i := slices.Index(h.names, r.FormValue("oldPath"))
		if i < 0 || slices.Contains(h.names, r.FormValue("newPath")) {
			return http.StatusConflict
		}
		if name, info := m.file(h, i); info != nil {
			m.rename(name, path.Join(m.local(h.place()), r.FormValue("newPath")))
		}
		h.names[i] = r.FormValue("newPath")
		return http.StatusOK
	}
	places := m.places(h)
	for id := range strings.SplitSeq(r.FormValue("id"), "|") {
		k, err := strconv.Atoi(id)
		if err != nil || k < 0 || k >= len(places) {
			return http.StatusConflict
		}
		h.priorities[places[k]], _ = strconv.Atoi(r.FormValue("priority"))
		was := h.unwanted[places[k]]
		h.unwanted[places[k]] = h.priorities[places[k]] == 0
		m.later = append(m.later, func() {}, func() {
			m.putAside(h, places[k])
			if name, _ := m.file(h, places[k]); was && !h.unwanted[places[k]] { // libtorrent opens it for writing and sets its size
				_ = os.Chtimes(name, time.Time{}, time.Now())
			}
		})
	}
	return http.StatusOK
}

func (m *Mocked) setLimits(h *held, r *http.Request) {
	for field, f := range limitFields {
		if n, err := strconv.ParseFloat(r.FormValue(field), 64); err == nil && m.info(h)[f.own] != nil {
			h.settings[f.own] = n
		}
	}
}
