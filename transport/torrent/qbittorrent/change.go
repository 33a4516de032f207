package qbittorrent

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"mime/multipart"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp"
)

// Add implements client.Driver. Fields that a version does not know are ignored, so those that were renamed go by both names.
func (d *Driver) Add(ctx context.Context, a client.Add) error {
	unread := strconv.FormatBool(a.Reading == client.Trusted)
	fields := map[string]string{
		"savepath": a.Dir, "contentLayout": "Original", "category": a.Category, "tags": strings.Join(a.Labels, ","),
		// With either of these, qBittorrent would move the content.
		"autoTMM": "false", "useDownloadPath": "false",
		"paused": "true", "stopped": "true", "stopCondition": "None",
		"skip_checking": unread, "seedMode": unread,
	}
	if a.Flat {
		fields["contentLayout"] = "NoSubfolder"
	}
	if l := a.Limits; l != nil {
		if l.Ratio != nil {
			fields["ratioLimit"] = strconv.FormatFloat(*l.Ratio, 'f', -1, 64)
		}
		for name, minutes := range map[string]*float64{"seedingTimeLimit": l.SeedingMinutes, "inactiveSeedingTimeLimit": l.IdleMinutes} {
			if minutes != nil {
				fields[name] = strconv.Itoa(int(min(math.Ceil(*minutes), math.MaxInt32)))
			}
		}
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, err := form.CreateFormFile("torrents", "signalbox.torrent")
	if err != nil {
		return err
	}
	_, err = part.Write(a.Metainfo)
	for name, value := range fields {
		if value != "" {
			err = errors.Join(err, form.WriteField(name, value))
		}
	}
	if err := errors.Join(err, form.Close()); err != nil {
		return err
	}
	failed := false
	status, err := d.call(ctx, request{method: http.MethodPost, route: "torrents/add", body: body.Bytes(), contentType: form.FormDataContentType()},
		func(resp *http.Response) error {
			answer, err := io.ReadAll(resp.Body)
			failed = string(answer) == "Fails."
			return err
		})
	switch {
	case status == http.StatusUnsupportedMediaType:
		return backend.Fail("UNSUPPORTED_FORMAT", "qBittorrent rejects the torrent file")
	case failed || status == http.StatusConflict:
		return backend.Fail("RESOURCE_CONFLICT", "qBittorrent does not add the torrent: it has it already, or its log says why")
	}
	return err
}

// Arrange implements client.Driver.
func (d *Driver) Arrange(ctx context.Context, handle string, a client.Add, c client.Changes) error {
	if err := d.setAtLimit(ctx, handle, a.Limits); err != nil {
		return err
	}
	for _, r := range c.Renames {
		status, err := d.post(ctx, "torrents/renameFile", url.Values{"hash": {handle}, "oldPath": {r.From}, "newPath": {r.To}})
		if status == http.StatusConflict {
			return backend.Fail("PATH_CONFLICT", "qBittorrent rejects the name %q", r.To).With("path", r.To)
		}
		if err != nil {
			return err
		}
	}
	if err := d.setPriority(ctx, handle, c.Wanted, "1"); err != nil {
		return err
	}
	return d.setPriority(ctx, handle, c.Unwanted, "0")
}

func (d *Driver) setPriority(ctx context.Context, handle string, files []int, priority string) error {
	if len(files) == 0 {
		return nil
	}
	ids := make([]string, len(files))
	for k, i := range files {
		ids[k] = strconv.Itoa(i)
	}
	_, err := d.post(ctx, "torrents/filePrio", url.Values{"hash": {handle}, "id": {strings.Join(ids, "|")}, "priority": {priority}})
	return err
}

// Manage implements client.Driver. Where the folder of a subcategory is not spelled out, versions differ about it.
func (d *Driver) Manage(ctx context.Context, t client.Torrent) error {
	a, err := d.About(ctx)
	if err != nil {
		return err
	}
	categories, err := d.categories(ctx)
	if err != nil {
		return err
	}
	dir := categories[t.Category].SavePath
	if dir == "" {
		if strings.ContainsAny(t.Category, `/\:?"*<>|`) {
			return nil
		}
		dir = t.Category
	}
	if !path.IsAbs(dir) {
		dir = path.Join(a.DownloadDir, dir)
	}
	if path.Clean(dir) != t.Dir {
		return nil
	}
	_, err = d.act(ctx, "torrents/setAutoManagement", t.Handle, url.Values{"enable": {"true"}})
	return err
}

// act posts to a route that would also take many torrents, or all.
func (d *Driver) act(ctx context.Context, route, handle string, form url.Values) (int, error) {
	if err := torrenthttp.CheckHandles(handle); err != nil {
		return 0, err
	}
	form.Set("hashes", handle)
	return d.post(ctx, route, form)
}

// either calls a route by the name that the version has for it. The client may have been upgraded since it was asked.
func (d *Driver) either(ctx context.Context, handle, now, before string) error {
	pauses := d.pauses.Load()
	if pauses {
		now, before = before, now
	}
	status, err := d.act(ctx, now, handle, url.Values{})
	if status == http.StatusNotFound {
		d.pauses.Store(!pauses)
		_, err = d.act(ctx, before, handle, url.Values{})
	}
	return err
}

// Start implements client.Driver.
func (d *Driver) Start(ctx context.Context, handle string) error {
	return d.either(ctx, handle, "torrents/start", "torrents/resume")
}

// Force implements client.Driver.
func (d *Driver) Force(ctx context.Context, handle string) error {
	_, err := d.act(ctx, "torrents/setForceStart", handle, url.Values{"value": {"true"}})
	return err
}

// Stop implements client.Driver.
func (d *Driver) Stop(ctx context.Context, handle string) error {
	return d.either(ctx, handle, "torrents/stop", "torrents/pause")
}

// Recheck implements client.Driver.
func (d *Driver) Recheck(ctx context.Context, handle string) error {
	_, err := d.act(ctx, "torrents/recheck", handle, url.Values{})
	return err
}

// Remove implements client.Driver.
func (d *Driver) Remove(ctx context.Context, handle string) error {
	_, err := d.act(ctx, "torrents/delete", handle, url.Values{"deleteFiles": {"false"}})
	return err
}
