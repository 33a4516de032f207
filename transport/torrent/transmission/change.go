package transmission

import (
	"context"
	"errors"
	"math"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/transport/torrent/torrenthttp"
)

// nowhere, behind a directory, is where a torrent is added that Transmission must not look at. No version can be told not to
// check, and from 4.0 on a check renames what is not complete. Arrange then points it to the directory, which looks at nothing.
const nowhere = "/" + pathrule.ControlDir + "-nowhere"

// Add implements client.Driver.
func (d *Driver) Add(ctx context.Context, a client.Add) error {
	args := arguments{"metainfo": a.Metainfo, "download-dir": a.Dir, "paused": true}
	if a.Reading == client.Blind {
		args["download-dir"] = a.Dir + nowhere
	}
	if len(a.Unwanted) > 0 { // an empty list means all files
		args["files-unwanted"] = a.Unwanted
	}
	var answer struct {
		Duplicate any `json:"torrent-duplicate"`
	}
	switch err := d.call(ctx, "torrent-add", args, torrenthttp.Small, &answer); {
	case errors.As(err, new(declined)):
		return backend.Fail("UNSUPPORTED_FORMAT", "%s", backend.Detail(err).GetMessage())
	case err != nil:
		return err
	case answer.Duplicate != nil:
		return backend.Fail("RESOURCE_CONFLICT", "Transmission has the torrent already")
	}
	return nil
}

// Arrange implements client.Driver. 3.00 takes labels only here.
func (d *Driver) Arrange(ctx context.Context, handle string, a client.Add, c client.Changes) error {
	args := arguments{}
	if labels := backend.JoinCategory(strings.ReplaceAll(a.Category, ",", " "), a.Labels); len(labels) > 0 {
		args["labels"] = labels
	}
	if len(c.Unwanted) > 0 {
		args["files-unwanted"] = c.Unwanted
	}
	if len(c.Wanted) > 0 {
		args["files-wanted"] = c.Wanted
	}
	if l := a.Limits; l != nil {
		if args["seedRatioMode"] = mode(l.Ratio); mode(l.Ratio) == ownLimit {
			args["seedRatioLimit"] = *l.Ratio
		}
		if args["seedIdleMode"] = mode(l.IdleMinutes); mode(l.IdleMinutes) == ownLimit {
			args["seedIdleLimit"] = int(min(math.Ceil(*l.IdleMinutes), math.MaxUint16))
		}
	}
	if len(args) > 0 {
		if err := d.act(ctx, "torrent-set", handle, args); err != nil {
			return err
		}
	}
	if err := d.rename(ctx, handle, c.Renames); err != nil {
		return err
	}
	// Whatever this Add says: an earlier one, before a crash, may have been blind.
	return d.act(ctx, "torrent-set-location", handle, arguments{"location": a.Dir, "move": false})
}

func mode(limit *float64) int {
	switch {
	case limit == nil:
		return globalLimit
	case *limit < 0:
		return noLimit
	}
	return ownLimit
}

// rename changes one component at a time, as Transmission does, and a directory once for all that is in it.
func (d *Driver) rename(ctx context.Context, handle string, renames []client.Rename) error {
	done := map[string]bool{}
	for _, r := range renames {
		from, to := strings.Split(r.From, "/"), strings.Split(r.To, "/")
		if len(from) != len(to) {
			return backend.Fail("UNSUPPORTED_FORMAT", "Transmission cannot keep %q at %q", r.From, r.To).With("path", r.To)
		}
		for i := range from {
			old := strings.Join(from[:i+1], "/")
			if from[i] != to[i] && !done[old] {
				if err := d.act(ctx, "torrent-rename-path", handle, arguments{"path": old, "name": to[i]}); err != nil {
					return err
				}
				done[old] = true
			}
			from[i] = to[i]
		}
	}
	return nil
}

// Manage implements client.Driver: Transmission manages nothing.
func (d *Driver) Manage(context.Context, client.Torrent) error { return nil }

// Start implements client.Driver.
func (d *Driver) Start(ctx context.Context, handle string) error {
	return d.act(ctx, "torrent-start", handle, arguments{})
}

// Force implements client.Driver. Transmission has no torrents that stay forced.
func (d *Driver) Force(ctx context.Context, handle string) error { return d.Start(ctx, handle) }

// Stop implements client.Driver.
func (d *Driver) Stop(ctx context.Context, handle string) error {
	return d.act(ctx, "torrent-stop", handle, arguments{})
}

// Recheck implements client.Driver.
func (d *Driver) Recheck(ctx context.Context, handle string) error {
	return d.act(ctx, "torrent-verify", handle, arguments{})
}

// Remove implements client.Driver.
func (d *Driver) Remove(ctx context.Context, handle string) error {
	return d.act(ctx, "torrent-remove", handle, arguments{"delete-local-data": false})
}
