package transmission

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp"
)

// tunedFields have one name in torrent-get and torrent-set, and another for people. A version leaves out those that it does not know.
var tunedFields = map[string]string{"bandwidthPriority": "bandwidth priority", "downloadLimit": "download limit", "downloadLimited": "download limit",
	"uploadLimit": "upload limit", "uploadLimited": "upload limit", "honorsSessionLimits": "whether global speed limits apply", "peer-limit": "peer limit",
	"queuePosition": "place in the queue", "group": "bandwidth group", "sequential_download": "sequential download"}

// Tuning implements client.Driver.
func (d *Driver) Tuning(ctx context.Context, handle string) (client.Tuning, error) {
	if err := torrenthttp.CheckHandles(handle); err != nil {
		return nil, err
	}
	var answer struct{ Torrents []map[string]json.RawMessage }
	args := arguments{"ids": []string{handle}, "fields": append(slices.Sorted(maps.Keys(tunedFields)), "priorities")}
	if err := d.call(ctx, "torrent-get", args, torrenthttp.List, &answer); err != nil {
		return nil, err
	}
	if len(answer.Torrents) == 0 {
		return nil, backend.Fail("NOT_FOUND", "Transmission does not have the torrent %s", handle)
	}
	return json.Marshal(answer.Torrents[0])
}

// Tune implements client.Driver.
func (d *Driver) Tune(ctx context.Context, handle string, raw client.Tuning) error {
	var fields map[string]json.RawMessage
	var files struct{ Priorities []int }
	if json.Unmarshal(raw, &fields) != nil || json.Unmarshal(raw, &files) != nil {
		return client.ErrTuning
	}
	args := arguments{}
	for name, value := range fields {
		if tunedFields[name] != "" {
			args[name] = value
		}
	}
	places := map[int][]int{}
	for k, priority := range files.Priorities {
		places[priority] = append(places[priority], k)
	}
	for priority, name := range map[int]string{-1: "priority-low", 1: "priority-high"} {
		if len(places[priority]) > 0 { // an empty list means all files
			args[name] = places[priority]
		}
	}
	if d.act(ctx, "torrent-set", handle, args) == nil {
		return nil
	}
	var lost []string // it stops at the first that it refuses
	for name, value := range args {
		if name != "ids" && d.act(ctx, "torrent-set", handle, arguments{name: value}) != nil {
			lost = append(lost, cmp.Or(tunedFields[name], "priorities of files"))
		}
	}
	if slices.Sort(lost); len(lost) > 0 {
		return &client.Untuned{Settings: slices.Compact(lost)}
	}
	return nil
}
