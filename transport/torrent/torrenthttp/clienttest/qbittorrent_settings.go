package clienttest

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// The preferences and categories of a mock of qBittorrent, and what they do to its torrents.

// limitFields maps the form fields of share limits to their names in a torrent or category, and in the preferences.
var limitFields = map[string]struct{ own, global string }{
	"ratioLimit":               {"ratio_limit", "max_ratio"},
	"seedingTimeLimit":         {"seeding_time_limit", "max_seeding_time"},
	"inactiveSeedingTimeLimit": {"inactive_seeding_time_limit", "max_inactive_seeding_time"},
}

const inherited = -2.0

func (m *Mocked) preferences() map[string]any {
	p := map[string]any{"save_path": m.seen(m.o.Downloads), "temp_path_enabled": m.o.Incomplete != "", "temp_path": m.seen(m.o.Incomplete),
		"incomplete_files_ext": m.o.Incomplete != "", "auto_tmm_enabled": m.o.AutoManage, "max_ratio_act": 0.0, "web_ui_api_key": APIKey,
		"max_ratio": -1.0, "max_seeding_time": -1.0, "max_inactive_seeding_time": -1.0}
	maps.Copy(p, m.prefs)
	if !m.from("4.5") {
		delete(p, "excluded_file_names_enabled")
	}
	if !m.from("5.0") {
		delete(p, "use_unwanted_folder")
	}
	return p
}

func (m *Mocked) setPreferences(r *http.Request) int {
	if json.Unmarshal([]byte(r.FormValue("json")), &m.prefs) != nil {
		return http.StatusBadRequest
	}
	return http.StatusOK
}

// addCategory makes a category and its parents, unless they exist.
func (m *Mocked) addCategory(name string) {
	for ; name != "" && name != "." && name != "/" && m.categories[name] == nil; name = path.Dir(name) {
		c := map[string]any{"name": name, "savePath": ""}
		if m.from("5.2") {
			c["share_limit_action"] = "Default"
			for _, f := range limitFields {
				c[f.own] = inherited
			}
		}
		m.categories[name] = c
	}
}

func (m *Mocked) createCategory(r *http.Request) int {
	name := r.FormValue("category")
	if name == "" || m.categories[name] != nil {
		return http.StatusConflict
	}
	if m.addCategory(name); !m.from("5.2") {
		return http.StatusOK
	}
	if action := r.FormValue("shareLimitAction"); action != "" {
		m.categories[name]["share_limit_action"] = action
	}
	for field, f := range limitFields {
		if n, err := strconv.ParseFloat(r.FormValue(field), 64); err == nil {
			m.categories[name][f.own] = n
		}
	}
	return http.StatusOK
}

// effective is the first value that is set: by the torrent, its category, or that category's parents. Each field is inherited
// by itself, so the limit may be the torrent's and the action a category's.
func (m *Mocked) effective(h *held, field string, global any) any {
	values := []any{h.settings[field]}
	for name := h.category; m.categories[name] != nil; name = path.Dir(name) {
		values = append(values, m.categories[name][field])
	}
	for _, v := range values {
		if v != nil && v != inherited && v != "Default" {
			return v
		}
	}
	return global
}

// effectiveLimits has the names of torrents/info.
func (m *Mocked) effectiveLimits(h *held) map[string]any {
	limits, prefs := map[string]any{}, m.preferences()
	for _, f := range limitFields {
		limits[f.global] = m.effective(h, f.own, prefs[f.global])
	}
	if !m.from("4.6") {
		delete(limits, "max_inactive_seeding_time")
	}
	return limits
}

// enforceLimits removes a complete torrent that has reached a limit, even a stopped one. qBittorrent looks at the limits of a
// torrent when it changes. Nothing is uploaded and no time passes here, so only a limit of 0 is reached.
func (m *Mocked) enforceLimits(h *held) {
	if !slices.Contains(slices.Collect(maps.Values(m.effectiveLimits(h))), any(0.0)) {
		return
	}
	h.steps = append(h.steps, func() {
		global := map[any]any{1.0: "Remove", 3.0: "RemoveWithContent"}[m.preferences()["max_ratio_act"]]
		action := m.effective(h, "share_limit_action", global)
		if m.complete(h) && !h.forced && (action == "Remove" || action == "RemoveWithContent") {
			m.remove(h, action == "RemoveWithContent")
		}
	})
}

// exclude deselects the files of a new torrent that match "Excluded file names", and reports whether there are any.
func (m *Mocked) exclude(h *held) bool {
	p := m.preferences()
	if patterns, _ := p["excluded_file_names"].(string); p["excluded_file_names_enabled"] == true {
		for pattern := range strings.SplitSeq(strings.ToLower(patterns), "\n") {
			for _, i := range m.places(h) {
				if matches, _ := path.Match(pattern, strings.ToLower(path.Base(h.names[i]))); matches {
					h.unwanted[i] = true
				}
			}
		}
	}
	return slices.Contains(h.unwanted, true)
}

// putAside moves a file into the folder .unwanted beside it, or back, as its selection says.
func (m *Mocked) putAside(h *held, i int) {
	if m.preferences()["use_unwanted_folder"] != true {
		return
	}
	to := path.Join(m.local(h.place()), h.names[i])
	from := path.Join(path.Dir(to), ".unwanted", path.Base(to))
	if h.unwanted[i] {
		from, to = to, from
	}
	if _, err := os.Lstat(from); err == nil {
		m.rename(from, to)
		_ = os.Remove(path.Dir(from)) // if it is empty
	}
}
