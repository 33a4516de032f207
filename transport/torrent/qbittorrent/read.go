package qbittorrent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/transport/torrent/torrenthttp"
)

var versionText = regexp.MustCompile(`^v?((\d{1,3})\.(\d{1,3})(?:\.(\d{1,3}))?[\w.]{0,20})$`)

// version asks for one, and returns it as text and as numbers.
func (d *Driver) version(ctx context.Context, route string) (string, []int, error) {
	body, status, err := d.getBytes(ctx, route, nil, 0)
	parts := versionText.FindStringSubmatch(strings.TrimSpace(string(body)))
	if status == http.StatusNotFound || err == nil && parts == nil {
		err = d.peer.Stranger()
	}
	if err != nil {
		return "", nil, err
	}
	numbers := make([]int, 3)
	for i := range numbers {
		numbers[i], _ = strconv.Atoi(parts[i+2])
	}
	return parts[1], numbers, nil
}

// About implements client.Driver.
func (d *Driver) About(ctx context.Context) (client.About, error) {
	_, api, err := d.version(ctx, "app/webapiVersion")
	if err != nil {
		return client.About{}, err
	}
	version, program, err := d.version(ctx, "app/version")
	if err != nil {
		return client.About{}, err
	}
	before := func(numbers ...int) bool { return slices.Compare(api, numbers) < 0 }
	if before(2, 8, 4) {
		return client.About{}, client.Unavailable(client.TopicVersion, "qBittorrent %s is too old: 4.4 or later is needed", version)
	}
	d.pauses.Store(before(2, 11, 0))
	var build struct{ Libtorrent string }
	if err := d.getJSON(ctx, "app/buildInfo", nil, 0, &build); err != nil {
		return client.About{}, err
	}
	var p struct { // the answer also has the API key and other passwords
		SavePath    string `json:"save_path"`
		TempOn      bool   `json:"temp_path_enabled"`
		TempPath    string `json:"temp_path"`
		SuffixOn    bool   `json:"incomplete_files_ext"`
		PutsAside   bool   `json:"use_unwanted_folder"`
		AutoTMM     bool   `json:"auto_tmm_enabled"`
		LimitAction int    `json:"max_ratio_act"`
		ExcludesOn  bool   `json:"excluded_file_names_enabled"`
		Excluded    string `json:"excluded_file_names"`
		RunsAdded   bool   `json:"autorun_on_torrent_added_enabled"`
		RunsDone    bool   `json:"autorun_enabled"`
	}
	if err := d.getJSON(ctx, "app/preferences", nil, 0, &p); err != nil {
		return client.About{}, err
	}
	const removeWithFiles = 3
	a := client.About{Name: d.peer.Name, Untried: slices.Compare(program, []int{5, 4, 0}) >= 0, Suffix: ".!qB", UnwantedDir: ".unwanted",
		Renames: p.SuffixOn, PutsAside: p.PutsAside,
		DownloadDir: p.SavePath, Diverts: true, Manages: p.AutoTMM,
		ExcludesNames: p.ExcludesOn && strings.TrimSpace(p.Excluded) != "", Scripts: client.Scripts(p.RunsAdded, p.RunsDone, false),
		Description: backend.Description{Kind: "qbittorrent", Version: version, PartfileFormat: "libtorrent",
			Rereads: archivepb.Reread_REREAD_NOTHING, RereadsPartial: archivepb.Reread_REREAD_ALL,
			NoV2Only: strings.HasPrefix(build.Libtorrent, "1."), NoIdleLimit: before(2, 9, 2),
			LimitAction: slices.Compare(program, []int{5, 2, 0}) >= 0, LimitMode: slices.Compare(program, []int{5, 3, 0}) >= 0,
			Deletion: backend.Deletion{Global: p.LimitAction == removeWithFiles}}}
	if p.SuffixOn { // it would rename a file that is laid without
		a.IncompleteSuffix = a.Suffix
	}
	if a.ExcludesNames { // it reads all of a torrent with such a name, and the preview cannot tell which has one
		a.Rereads = archivepb.Reread_REREAD_ALL
	}
	if p.TempOn {
		a.IncompleteDir = p.TempPath
	}
	if a.LimitAction {
		a.Deletion.Deleting, a.Deletion.Keeping, err = d.categoryActions(ctx)
	}
	return a, err
}

// info is a torrent in torrents/info and in sync/maindata.
type info struct {
	Hash         string  `json:"hash"`
	V1           string  `json:"infohash_v1"`
	V2           string  `json:"infohash_v2"`
	Name         string  `json:"name"`
	State        string  `json:"state"`
	Progress     float64 `json:"progress"`
	Left         int64   `json:"amount_left"`
	Size         int64   `json:"size"`
	TotalSize    int64   `json:"total_size"`
	SavePath     string  `json:"save_path"`
	DownloadPath string  `json:"download_path"`
	ContentPath  string  `json:"content_path"`
	Category     string  `json:"category"`
	Tags         string  `json:"tags"`
	AutoTMM      bool    `json:"auto_tmm"`
	AddedOn      int64   `json:"added_on"`
	Ratio        float64 `json:"ratio"`
	SeedingTime  int64   `json:"seeding_time"`
	Uploaded     int64   `json:"uploaded"`
	RatioLimit   float64 `json:"ratio_limit"`
	TimeLimit    float64 `json:"seeding_time_limit"`
	IdleLimit    float64 `json:"inactive_seeding_time_limit"`
	LimitAction  string  `json:"share_limit_action"`
	LimitMode    string  `json:"share_limits_mode"`
	// The limits that apply: the torrent's own, its category's or the global ones.
	MaxRatio float64 `json:"max_ratio"`
	MaxTime  float64 `json:"max_seeding_time"`
	MaxIdle  float64 `json:"max_inactive_seeding_time"`

	Trackers torrenthttp.Trackers `json:"magnet_uri"`
	Private  *bool                `json:"private"` // from 5.0
}

// globalLimit stands for the client's own setting; -1 is none, as in backend.Limits.
const globalLimit = -2

func blankInfo() info {
	return info{RatioLimit: globalLimit, TimeLimit: globalLimit, IdleLimit: globalLimit, MaxRatio: -1, MaxTime: -1, MaxIdle: -1}
}

func (i *info) valid() bool {
	return torrenthttp.IsHash(i.Hash, 40) && i.V1+i.V2 != "" && (i.V1 == "" || torrenthttp.IsHash(i.V1, 40)) && (i.V2 == "" || torrenthttp.IsHash(i.V2, 64))
}

func activity(state string) client.Activity {
	switch state {
	case "stoppedUP", "pausedUP", "stoppedDL", "pausedDL":
		return client.Stopped
	case "checkingUP", "checkingDL", "checkingResumeData":
		return client.Checking
	case "moving":
		return client.Moving
	case "missingFiles", "error", "unknown":
		return client.Broken
	}
	return client.Running // also a state of a later version: it may write
}

func (i *info) torrent() client.Torrent {
	t := client.Torrent{Handle: i.Hash, V1: i.V1, V2: i.V2, Name: i.Name, Dir: path.Clean(i.SavePath), File: i.Hash + ".torrent",
		Activity: activity(i.State), Diverted: i.DownloadPath != "", Managed: i.AutoTMM, Forced: strings.HasPrefix(i.State, "forced"),
		Bytes: max(i.TotalSize, 0), WantedBytes: max(i.Size, 0), LeftBytes: i.Left, Settings: client.Settings{Category: i.Category},
		Added: time.Unix(i.AddedOn, 0), Ratio: i.Ratio, SeedingSeconds: i.SeedingTime, UploadedBytes: i.Uploaded}
	t.Complete = i.State == "uploading" || strings.HasSuffix(i.State, "UP") && t.Activity != client.Checking
	t.Trackers, t.Privacy = i.Trackers.Hosts(), backend.Privacy(i.Private)
	t.Loading = i.State == "checkingResumeData"
	t.Limited = max(i.MaxRatio, i.MaxTime, i.MaxIdle) >= 0
	if i.Ratio < 0 { // its word for more than it counts
		t.Ratio = 9999
	}
	if t.Diverted && !t.Complete {
		if _, there := disk.Below(path.Clean(i.ContentPath), path.Clean(i.DownloadPath)); there {
			t.Dir = path.Clean(i.DownloadPath)
		}
	}
	t.Top = cmp.Or(i.ContentPath, path.Join(t.Dir, i.Name))
	if i.Tags != "" {
		t.Labels = strings.Split(i.Tags, ", ")
	}
	own := func(limit float64) *float64 {
		if limit < 0 && limit != -1 {
			return nil
		}
		return new(limit)
	}
	l := backend.Limits{Ratio: own(i.RatioLimit), SeedingMinutes: own(i.TimeLimit), IdleMinutes: own(i.IdleLimit),
		Action: limitWord(i.LimitAction, backend.ActionStop, backend.ActionRemove, backend.ActionRemoveWithFiles, backend.ActionSuperSeed),
		Mode:   limitWord(i.LimitMode, backend.ModeAny, backend.ModeAll)}
	if l != (backend.Limits{}) {
		t.Limits = new(l)
	}
	return t
}

// Get implements client.Driver.
func (d *Driver) Get(ctx context.Context, handles ...string) (list []client.Torrent, err error) {
	if err := torrenthttp.CheckHandles(handles...); err != nil {
		return nil, err
	}
	var raws []json.RawMessage
	if err := d.getJSON(ctx, "torrents/info", url.Values{"hashes": {strings.Join(handles, "|")}}, 0, &raws); err != nil {
		return nil, err
	}
	for _, raw := range raws {
		i := blankInfo()
		if json.Unmarshal(raw, &i) != nil || !i.valid() {
			return nil, d.peer.Stranger()
		}
		if slices.Contains(handles, i.Hash) {
			list = append(list, i.torrent())
		}
	}
	return list, nil
}

// mirror is the client's list as sync/maindata has told it: whole at first, then what has changed. The whole is more than
// 1 KB a torrent.
type mirror struct {
	mu       sync.Mutex
	rid      int64
	torrents map[string]*mirrored
}

// mirrored is converted when it changes, so that a list of unchanged torrents is a mere copy.
type mirrored struct {
	info
	converted *client.Torrent // nil: not valid
}

const maxTorrents = 500_000

// List implements client.Driver.
func (d *Driver) List(ctx context.Context) ([]client.Torrent, error) {
	m := &d.mirror
	m.mu.Lock()
	defer m.mu.Unlock()
	r := request{method: http.MethodGet, route: "sync/maindata", form: url.Values{"rid": {strconv.FormatInt(m.rid, 10)}}, limit: torrenthttp.List}
	if _, err := d.call(ctx, r, func(resp *http.Response) error { return m.update(json.NewDecoder(resp.Body), d.peer) }); err != nil {
		m.rid, m.torrents = 0, nil
		return nil, err
	}
	list := make([]client.Torrent, 0, len(m.torrents))
	for _, i := range m.torrents {
		if i.converted != nil {
			list = append(list, *i.converted)
		}
	}
	return list, nil
}

// update reads one torrent at a time, so that the answer never stands in memory.
func (m *mirror) update(dec *json.Decoder, peer *torrenthttp.Peer) error {
	object := func(each func(key string) error) error {
		if open, err := dec.Token(); err != nil {
			return err
		} else if open != json.Delim('{') {
			return peer.Stranger()
		}
		for dec.More() {
			token, err := dec.Token()
			if err != nil {
				return err
			}
			key, _ := token.(string)
			if err := each(key); err != nil {
				return err
			}
		}
		_, err := dec.Token()
		return err
	}
	var full bool
	var removed []string
	changed := map[string]*mirrored{}
	err := object(func(key string) error {
		switch key {
		case "rid":
			return dec.Decode(&m.rid)
		case "full_update":
			return dec.Decode(&full)
		case "torrents_removed":
			return dec.Decode(&removed)
		case "torrents":
			return object(func(hash string) error {
				i := &mirrored{info: blankInfo()}
				if was := m.torrents[hash]; was != nil {
					i.info = was.info
				}
				if len(changed)+len(m.torrents) >= 2*maxTorrents {
					return backend.Fail("LIMIT_EXCEEDED", "qBittorrent lists more than %d torrents", maxTorrents)
				}
				err := dec.Decode(&i.info)
				if i.Hash = hash; i.valid() {
					i.converted = new(i.torrent())
				}
				changed[hash] = i
				return err
			})
		}
		return dec.Decode(new(json.RawMessage))
	})
	if err != nil {
		return err
	}
	if full || m.torrents == nil {
		m.torrents = changed
		return nil
	}
	for _, hash := range removed {
		delete(m.torrents, hash)
	}
	maps.Copy(m.torrents, changed)
	return nil
}

// Files implements client.Driver.
func (d *Driver) Files(ctx context.Context, handle string) ([]client.File, error) {
	var list []struct {
		Name     string
		Size     int64
		Progress float64
		Priority int
	}
	if err := d.getJSON(ctx, "torrents/files", url.Values{"hash": {handle}}, torrenthttp.List, &list); err != nil {
		return nil, err
	}
	files := make([]client.File, len(list))
	for i, f := range list {
		files[i] = client.File{Path: f.Name, Bytes: max(f.Size, 0), Completed: f.Size, Wanted: f.Priority != 0}
		if f.Progress < 1 {
			files[i].Completed = max(0, min(int64(f.Progress*float64(f.Size)), f.Size-1))
		}
	}
	return files, nil
}

// Export implements client.Driver. 4.4 lacks the route.
func (d *Driver) Export(ctx context.Context, handle string) ([]byte, error) {
	raw, status, err := d.getBytes(ctx, "torrents/export", url.Values{"hash": {handle}}, torrent.MaxMetainfoBytes)
	if status == http.StatusNotFound || status == http.StatusConflict {
		return nil, errors.ErrUnsupported
	}
	return raw, err
}

// Sees implements client.Driver.
func (d *Driver) Sees(context.Context, string) (bool, error) { return false, errors.ErrUnsupported }
