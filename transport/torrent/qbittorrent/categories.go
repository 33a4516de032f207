package qbittorrent

import (
	"context"
	"maps"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/transport/torrent/torrenthttp"
)

// category is an entry of torrents/categories.
type category struct {
	SavePath    string `json:"savePath"`
	LimitAction string `json:"share_limit_action"` // from 5.2
}

func (d *Driver) categories(ctx context.Context) (all map[string]category, err error) {
	err = d.getJSON(ctx, "torrents/categories", nil, torrenthttp.List, &all)
	return all, err
}

// categoryActions sorts the categories that have an action of their own at the share limit by what it does to files. An action
// of a later version counts as deleting.
func (d *Driver) categoryActions(ctx context.Context) (deleting, keeping []string, err error) {
	all, err := d.categories(ctx)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch action := all[name].LimitAction; {
		case action == "" || action == "Default":
		case limitWord(action, backend.ActionStop, backend.ActionRemove, backend.ActionSuperSeed) != "":
			keeping = append(keeping, name)
		default:
			deleting = append(deleting, name)
		}
	}
	return deleting, keeping, err
}
