package clienttest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/torrent/torrenttest"
)

const sessionHeader = "X-Transmission-Session-Id"

var rpcVersions = map[string]int{"2.94": 15, "3.00": 16, "4.0.6": 17, "4.1.0-beta.2": 18, "4.1.4": 19}

type rpcArguments struct {
	IDs                            torrentIDs
	Fields, Labels                 []string
	Metainfo                       []byte
	Dir                            string `json:"download-dir"`
	Unwanted                       []int  `json:"files-unwanted"`
	Wanted                         []int  `json:"files-wanted"`
	DoneScript                     *bool  `json:"script-torrent-done-enabled"`
	WithFiles                      bool   `json:"delete-local-data"`
	Paused, Move                   bool
	Location, Path, Name           string
	SeedRatioLimit, SeedIdleLimit  *float64
	SeedRatioMode, SeedIdleMode    *float64
	High                           []int `json:"priority-high"`
	Low                            []int `json:"priority-low"`
	BandwidthPriority, UploadLimit *float64
	PeerLimit                      *float64 `json:"peer-limit"`
	UploadLimited                  *bool
	Group                          *string
	QueuePosition                  *int
}

func (m *Mocked) serveTransmission(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Method    string
		Arguments rpcArguments
	}
	session := fmt.Sprint("session", m.session)
	switch user, given, _ := r.BasicAuth(); {
	case user != username || given != password:
		m.wrong++
		http.Error(w, "<h1>401: Unauthorized</h1>", http.StatusUnauthorized)
	case r.URL.Path != "/transmission/rpc":
		http.NotFound(w, r)
	case r.Header.Get(sessionHeader) != session:
		if w.Header().Set(sessionHeader, session); m.from("4.1") {
			w.Header().Set("X-Transmission-Rpc-Version", "6.0.1")
		}
		http.Error(w, "<h1>409: Conflict</h1>", http.StatusConflict)
	case json.NewDecoder(r.Body).Decode(&call) != nil:
		w.WriteHeader(http.StatusBadRequest)
	case m.begins(w, call.Method):
		answer := map[string]any{}
		result := cmp.Or(m.rpc(call.Method, &call.Arguments, answer), "success")
		_ = json.NewEncoder(w).Encode(map[string]any{"result": result, "arguments": answer})
	}
}

// rpc returns the text of an error, if there is one.
func (m *Mocked) rpc(method string, a *rpcArguments, answer map[string]any) string {
	var change func(h *held)
	switch method {
	case "session-get":
		maps.Copy(answer, map[string]any{"version": m.version + " (bb6b5a062e)", "rpc-version": rpcVersions[m.version], "download-dir": m.seen(m.o.Downloads),
			"config-dir": m.configDir(), "incomplete-dir-enabled": m.o.Incomplete != "", "incomplete-dir": m.seen(m.o.Incomplete)})
		maps.Copy(answer, m.prefs)
		return ""
	case "session-set":
		if a.DoneScript != nil {
			m.prefs["script-torrent-done-enabled"] = *a.DoneScript
		}
		return ""
	case "free-space":
		answer["size-bytes"] = -1
		switch info, err := os.Stat(m.local(a.Path)); {
		case err == nil && !info.IsDir() && m.from("4.1"):
			return "Not a directory"
		case err == nil || m.quota:
			answer["size-bytes"] = 1 << 30
		case m.version != "4.1.0-beta.2":
			return "No such file or directory"
		}
		return ""
	case "torrent-add":
		return m.addTransmission(a, answer)
	case "torrent-get":
		answer["torrents"] = []any{}
		change = func(h *held) {
			if h.asked() {
				answer["torrents"] = append(answer["torrents"].([]any), m.fields(h, a.Fields))
			}
		}
	case "torrent-set":
		if slices.ContainsFunc(a.Labels, func(l string) bool { return strings.Contains(l, ",") }) {
			return "labels cannot contain comma (,) character"
		}
		if a.Group != nil && m.noGroups {
			return "no such group"
		}
		change = func(h *held) {
			if h.set(a); a.Group != nil && m.from("4") {
				h.settings["group"] = *a.Group
			}
			if a.QueuePosition != nil {
				rest := slices.DeleteFunc(m.inQueue(), func(other *held) bool { return other == h })
				m.queue = slices.Insert(rest, min(max(*a.QueuePosition, 0), len(rest)), h)
			}
		}
	case "torrent-start":
		change = func(h *held) {
			_, first := m.file(h, 0)
			if h.broken = slices.Contains(h.have, true) && first == nil && !m.allThere(h); !h.broken { // "No data found!"
				m.start(h)
			}
		}
	case "torrent-stop":
		change = func(h *held) {
			if h.running {
				h.steps = append(h.steps, func() {}, func() {
					h.running = false
					h.save()
				})
			}
		}
	case "torrent-verify":
		change = m.verify
	case "torrent-remove":
		change = func(h *held) { m.remove(h, a.WithFiles) }
	case "torrent-set-location":
		change = func(h *held) {
			if a.Move {
				m.move(h, a.Location)
			}
			h.dir = a.Location
		}
	case "torrent-rename-path":
		change = func(h *held) { m.renamePath(h, a.Path, path.Join(path.Dir(a.Path), a.Name)) }
	default:
		return "method name not recognized"
	}
	for _, h := range m.chosen(method, a.IDs, answer) {
		change(h)
	}
	return ""
}

// save writes the resume file: a kill loses every later change, including a start.
func (h *held) save() {
	clone := func(from, to *held) {
		to.dir, to.labels, to.running = from.dir, from.labels, from.running
		to.names, to.unwanted, to.have = slices.Clone(from.names), slices.Clone(from.unwanted), slices.Clone(from.have)
		to.settings, to.priorities = maps.Clone(from.settings), maps.Clone(from.priorities)
	}
	var saved held
	clone(h, &saved)
	h.loseUnsaved = func() { clone(&saved, h) }
}

// inQueue is the queue without the torrents that were removed.
func (m *Mocked) inQueue() []*held {
	return slices.DeleteFunc(slices.Clone(m.queue), func(h *held) bool { return m.torrents[h.handle] != h })
}

// RefuseGroups has Transmission fail every torrent-set that names a bandwidth group.
func (m *Mocked) RefuseGroups() { m.locked(func() { m.noGroups = true }) }

// configDir is one that only the container has, if there is one.
func (m *Mocked) configDir() string {
	if m.o.Container.Client != "" {
		return "/signalbox-mock-config"
	}
	return path.Dir(m.torrentsDir)
}

func (m *Mocked) verify(h *held) {
	h.busy = "verifying"
	h.steps = append(h.steps, func() { h.busy = "verifying" }, func() { m.check(h, m.from("4")) })
}

func (h *held) set(a *rpcArguments) {
	if a.Labels != nil {
		h.labels = a.Labels
	}
	for i := range h.unwanted {
		h.unwanted[i] = h.unwanted[i] || a.Unwanted != nil && (len(a.Unwanted) == 0 || slices.Contains(a.Unwanted, i))
		if a.Wanted != nil && (len(a.Wanted) == 0 || slices.Contains(a.Wanted, i)) {
			h.unwanted[i] = false
		}
		for priority, list := range map[int][]int{1: a.High, -1: a.Low} {
			if list != nil && (len(list) == 0 || slices.Contains(list, i)) {
				h.priorities[i] = priority
			}
		}
	}
	if a.UploadLimited != nil {
		h.settings["uploadLimited"] = *a.UploadLimited
	}
	for name, value := range map[string]*float64{"seedRatioLimit": a.SeedRatioLimit, "seedRatioMode": a.SeedRatioMode,
		"seedIdleLimit": a.SeedIdleLimit, "seedIdleMode": a.SeedIdleMode, "bandwidthPriority": a.BandwidthPriority,
		"uploadLimit": a.UploadLimit, "peer-limit": a.PeerLimit} {
		if value != nil {
			h.settings[name] = *value
		}
	}
}

func (m *Mocked) addTransmission(a *rpcArguments, answer map[string]any) string {
	h := m.parse(a.Metainfo)
	switch {
	case !m.from("4") && (h == nil || h.m.HasV2):
		return "invalid or corrupt torrent file"
	case h == nil || !h.m.HasV1:
		return "unrecognized info"
	case m.torrents[h.handle] != nil:
		answer["torrent-duplicate"] = map[string]string{"hashString": h.handle}
		return ""
	}
	h.dir = cmp.Or(a.Dir, m.seen(m.o.Downloads))
	if !m.from("4") {
		a.Labels = nil
	}
	h.set(a)
	if m.from("4") && m.looksLikeASeed(h) {
		h.believe()
	} else {
		m.verify(h)
	}
	if !a.Paused {
		h.steps = append(h.steps, func() { m.start(h) })
	}
	dir, unwanted := h.dir, slices.Clone(h.unwanted)
	h.loseUnsaved = func() { // 4 saves a torrent when it is added, 3.00 only its file
		h.dir, h.unwanted, h.labels, h.settings, h.running = dir, slices.Clone(unwanted), a.Labels, map[string]any{}, !a.Paused
		if !m.from("4") {
			h.dir, h.running, h.steps, h.busy = m.seen(m.o.Downloads), true, nil, ""
			clear(h.unwanted)
			clear(h.have)
		}
	}
	m.keep(h)
	m.queue = append(m.queue, h)
	answer["torrent-added"] = map[string]string{"hashString": h.handle}
	return ""
}

// looksLikeASeed is the quick check of Transmission 4: all files are there, whole and older, and the first piece is right.
func (m *Mocked) looksLikeASeed(h *held) bool {
	for i, f := range h.m.Files {
		name, info := m.file(h, i)
		if info == nil || info.Size() != f.Bytes || strings.HasSuffix(name, ".part") || info.ModTime().Unix() >= h.added.Unix() {
			return false
		}
	}
	pieces, _ := m.good(h)
	m.read += h.m.PieceBytes
	return len(pieces) > 0 && pieces[0]
}

func (m *Mocked) renamePath(h *held, from, to string) {
	dir := m.local(h.dir)
	if _, err := os.Lstat(path.Join(dir, to)); err != nil {
		_ = os.Rename(path.Join(dir, from), path.Join(dir, to)) // what is not there is only called otherwise
	}
	for i, name := range h.names {
		if strings.HasPrefix(name+"/", from+"/") {
			h.names[i] = to + name[len(from):]
		}
	}
}

func (m *Mocked) fields(h *held, names []string) map[string]any {
	wanted, left := m.sums(h)
	status := 0
	switch {
	case h.busy != "":
		status = 2
	case h.running && left > 0:
		status = 4
	case h.running:
		status = 6
	}
	top, _, _ := strings.Cut(h.names[0], "/")
	all := map[string]any{"hashString": h.handle, "name": top, "downloadDir": h.dir, "status": status,
		"torrentFile": path.Join(m.configDir(), "torrents", h.handle+".torrent"),
		"error":       map[bool]int{true: 3, false: 1}[h.broken], "errorString": "Could not connect to " + torrenttest.Announce,
		"totalSize": h.m.TotalBytes, "sizeWhenDone": wanted, "leftUntilDone": left, "labels": append([]string{}, h.labels...),
		"addedDate": h.added.Unix(), "secondsSeeding": 0, "uploadedEver": 0, "uploadRatio": -1,
		"seedRatioLimit": 2, "seedRatioMode": 0, "seedIdleLimit": 30, "seedIdleMode": 0}
	priorities := make([]int, len(h.names))
	for i, priority := range h.priorities {
		priorities[i] = priority
	}
	all["priorities"], all["magnetLink"], all["isPrivate"] = priorities, h.magnet(), h.m.Private
	all["id"] = m.number(h)
	m.described++
	if m.from("4") {
		all["group"] = ""
	}
	if slices.Contains(names, "queuePosition") {
		all["queuePosition"] = slices.Index(m.inQueue(), h)
	}
	maps.Copy(all, h.settings)
	if slices.Contains(names, "files") {
		var files, flags []any
		for i, f := range h.m.Files {
			files = append(files, map[string]any{"name": h.names[i], "length": f.Bytes, "bytesCompleted": h.completed(i)})
			if flags = append(flags, map[bool]int{false: 1}[h.unwanted[i]]); m.version == "4.0.6" { // as some 4.0 do
				flags[i] = !h.unwanted[i]
			}
		}
		all["files"], all["wanted"] = files, flags
	}
	maps.DeleteFunc(all, func(name string, _ any) bool { return !slices.Contains(names, name) })
	return all
}
