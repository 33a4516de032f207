package qbittorrent

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp"
)

// tuning has the names of torrents/info. A word that is empty is one that the version lacks.
type tuning struct {
	Name          string `json:"name"`
	UploadLimit   int64  `json:"up_limit"`
	DownloadLimit int64  `json:"dl_limit"`
	Sequential    bool   `json:"seq_dl"`
	EndsFirst     bool   `json:"f_l_piece_prio"`
	SuperSeeding  bool   `json:"super_seeding"`
	LimitAction   string `json:"share_limit_action,omitempty"`
	LimitMode     string `json:"share_limits_mode,omitempty"` // whether one limit is enough, or all must be reached
	// Priorities are those above normal, by place in the list of files.
	Priorities map[int]int `json:"priorities,omitempty"`
}

// The priorities of files that qBittorrent takes beside 0 and 1.
const (
	high    = 6
	maximal = 7
)

// tuning also returns the torrent as it is listed, and the priorities of all its files.
func (d *Driver) tuning(ctx context.Context, handle string) (t tuning, i info, files []struct{ Priority int }, err error) {
	if err := torrenthttp.CheckHandles(handle); err != nil {
		return t, i, nil, err
	}
	var raws []json.RawMessage
	if err := d.getJSON(ctx, "torrents/info", url.Values{"hashes": {handle}}, 0, &raws); err != nil {
		return t, i, nil, err
	}
	if len(raws) == 0 {
		return t, i, nil, backend.Fail("NOT_FOUND", "qBittorrent does not have the torrent %s", handle)
	}
	if i = blankInfo(); json.Unmarshal(raws[0], &t) != nil || json.Unmarshal(raws[0], &i) != nil {
		return t, i, nil, d.peer.Stranger()
	}
	t.UploadLimit, t.DownloadLimit = max(t.UploadLimit, 0), max(t.DownloadLimit, 0) // none is 0 or -1, by version
	err = d.getJSON(ctx, "torrents/files", url.Values{"hash": {handle}}, torrenthttp.List, &files)
	return t, i, files, err
}

// Tuning implements client.Driver.
func (d *Driver) Tuning(ctx context.Context, handle string) (client.Tuning, error) {
	t, _, files, err := d.tuning(ctx, handle)
	if err != nil {
		return nil, err
	}
	t.Priorities = map[int]int{}
	for k, f := range files {
		if f.Priority == high || f.Priority == maximal {
			t.Priorities[k] = f.Priority
		}
	}
	return json.Marshal(t)
}

// Tune implements client.Driver. It changes only what differs, for two of the routes can do nothing but toggle.
func (d *Driver) Tune(ctx context.Context, handle string, raw client.Tuning) error {
	var want tuning
	if json.Unmarshal(raw, &want) != nil {
		return client.ErrTuning
	}
	is, i, files, err := d.tuning(ctx, handle)
	if err != nil {
		return err
	}
	type change struct {
		needed      bool
		what, route string
		form        url.Values
	}
	changes := []change{
		{want.Name != "" && want.Name != is.Name, "name", "rename", url.Values{"hash": {handle}, "name": {want.Name}}},
		{want.UploadLimit != is.UploadLimit, "upload limit", "setUploadLimit", url.Values{"limit": number(float64(want.UploadLimit))}},
		{want.DownloadLimit != is.DownloadLimit, "download limit", "setDownloadLimit", url.Values{"limit": number(float64(want.DownloadLimit))}},
		{want.Sequential != is.Sequential, "sequential download", "toggleSequentialDownload", url.Values{}},
		{want.EndsFirst != is.EndsFirst, "first and last pieces first", "toggleFirstLastPiecePrio", url.Values{}},
		{want.SuperSeeding != is.SuperSeeding, "super seeding", "setSuperSeeding", url.Values{"value": {strconv.FormatBool(want.SuperSeeding)}}},
	}
	form := atLimit(want, is, i)
	changes = append(changes, change{form != nil, "action and mode at the share limit", "setShareLimits", form})
	for _, priority := range []int{high, maximal} {
		var ids []string
		for k, f := range files {
			if want.Priorities[k] == priority && f.Priority != priority && f.Priority != 0 { // a priority would select the file
				ids = append(ids, strconv.Itoa(k))
			}
		}
		changes = append(changes, change{len(ids) > 0, "priorities of files", "filePrio", url.Values{"hash": {handle}, "id": {strings.Join(ids, "|")}, "priority": {strconv.Itoa(priority)}}})
	}
	var lost []string
	for _, c := range changes {
		if c.needed {
			if _, err := d.act(ctx, "torrents/"+c.route, handle, c.form); err != nil {
				lost = append(lost, c.what)
			}
		}
	}
	if len(lost) > 0 {
		return &client.Untuned{Settings: slices.Compact(lost)}
	}
	return nil
}

func number(n float64) []string { return []string{strconv.FormatFloat(n, 'f', -1, 64)} }

// atLimit is the form of setShareLimits that changes action and mode alone; nil if they are as wanted, as far as the version has them.
func atLimit(want, is tuning, i info) url.Values {
	action, mode := cmp.Or(want.LimitAction, is.LimitAction), cmp.Or(want.LimitMode, is.LimitMode)
	if is.LimitAction == "" || action == is.LimitAction && (is.LimitMode == "" || mode == is.LimitMode) {
		return nil
	}
	// Each version wants every field that it knows, and passes over the others.
	return url.Values{"shareLimitAction": {action}, "shareLimitsMode": {mode},
		"ratioLimit": number(i.RatioLimit), "seedingTimeLimit": number(i.TimeLimit), "inactiveSeedingTimeLimit": number(i.IdleLimit)}
}

// limitWords has qBittorrent's words for the actions and modes of backend.Limits.
var limitWords = map[string]string{backend.ActionStop: "Stop", backend.ActionRemove: "Remove", backend.ActionRemoveWithFiles: "RemoveWithContent",
	backend.ActionSuperSeed: "EnableSuperSeeding", backend.ModeAny: "MatchAny", backend.ModeAll: "MatchAll"}

// limitWord is the reverse: "" for Default, and for a word of a later version.
func limitWord(theirs string, among ...string) string {
	for _, ours := range among {
		if limitWords[ours] == theirs {
			return ours
		}
	}
	return ""
}

// setAtLimit gives a torrent the action and the mode of its limits.
func (d *Driver) setAtLimit(ctx context.Context, handle string, l *backend.Limits) error {
	if l == nil || l.Action+l.Mode == "" {
		return nil
	}
	is, i, _, err := d.tuning(ctx, handle)
	if form := atLimit(tuning{LimitAction: limitWords[l.Action], LimitMode: limitWords[l.Mode]}, is, i); err == nil && form != nil {
		_, err = d.act(ctx, "torrents/setShareLimits", handle, form)
	}
	return err
}
