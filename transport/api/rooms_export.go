package api

import (
	"archive/zip"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// exportRoom streams a ZIP file. Its manifest and directory come last, so a download that was cut has neither.
func (a *API) exportRoom(c *call) (out written[none], err error) {
	r, err := a.hearing(c)
	if err != nil {
		return out, err
	}
	done, err := a.streams.take(c.who.ID)
	if err != nil {
		return out, err
	}
	defer done()
	facts := map[string]any{"name": r.Name, "head": r.LastPosition}
	if err := a.appendAudit(c.Context(), c, "room.exported", "room", r.ID.String(), facts); err != nil {
		return out, err
	}
	h := c.w.Header()
	h.Set("Content-Type", "application/zip")
	h.Set("Content-Disposition", `attachment; filename="room-`+portableName(r.Name)+`.zip"`)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	e := roomExport{api: a, call: c, room: r, zip: zip.NewWriter(c.w), manifest: shape.RoomExport{RoomID: r.ID.String(), RoomName: r.Name,
		ExportedAt: shape.Time(a.opts.Clock.Now()), Head: r.LastPosition, Attachments: []shape.ExportedFile{}}}
	for _, step := range []func() error{e.writeMessages, e.writeAttachments, e.writeManifest, e.zip.Close} {
		if err := step(); err != nil {
			a.cutOff(c, err)
		}
	}
	return out, nil
}

// roomExport is an export in progress. It holds one page of messages at a time, and no snapshot.
type roomExport struct {
	api      *API
	call     *call
	room     room.Room
	zip      *zip.Writer
	manifest shape.RoomExport
}

// allowed checks credential and membership again, since a download can outlast both.
func (e *roomExport) allowed() error {
	if err := e.api.readmit(e.call); err != nil {
		return err
	}
	_, err := e.api.hearing(e.call)
	return err
}

func (e *roomExport) create(name string) (io.Writer, error) {
	return e.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: e.manifest.ExportedAt.Std()})
}

func (e *roomExport) writeMessages() error {
	w, err := e.create("messages.jsonl")
	if err != nil {
		return err
	}
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)
	for after := int64(0); ; {
		items, _, err := e.api.Rooms.Timeline.Since(e.call.Context(), e.room.No, after, maxItemPage)
		if err := cmp.Or(err, e.allowed()); err != nil || len(items) == 0 {
			return err
		}
		for i := range items {
			if after = items[i].Position; after > e.manifest.Head {
				return nil
			}
			item := showItem(e.room.ID, &items[i])
			if err := cmp.Or(lines.Encode(item), e.addToManifest(item)); err != nil {
				return err
			}
		}
	}
}

func (e *roomExport) addToManifest(item shape.Item) error {
	var files []room.Attachment
	if err := json.Unmarshal(item.Attachments, &files); err != nil {
		return err
	}
	for i, f := range files {
		e.manifest.Attachments = append(e.manifest.Attachments, shape.ExportedFile{MessageID: item.ID, MXC: f.Media, Filename: f.Filename,
			Path: fmt.Sprintf("attachments/%d-%d-%s", item.Position, i+1, portableName(f.Filename))})
	}
	e.manifest.Messages++
	return nil
}

func (e *roomExport) writeAttachments() error {
	for i := range e.manifest.Attachments {
		if err := e.writeAttachment(&e.manifest.Attachments[i]); err != nil {
			return err
		}
	}
	return nil
}

func (e *roomExport) writeAttachment(file *shape.ExportedFile) error {
	f, err := e.open(file.MXC)
	if err == nil {
		defer func() { _ = f.Close() }()
	}
	switch refused := e.allowed(); {
	case refused != nil:
		return refused
	case fault.Is(err, fault.NotFound), fault.Is(err, fault.Forbidden):
		file.Path, file.Missing = "", fault.Message(err)
		return nil
	case err != nil:
		return err
	}
	w, err := e.create(file.Path)
	if err == nil {
		_, err = io.Copy(w, f)
	}
	return err
}

// open gives files to members, and to admins who could join the room. A read-only key that sees every room's messages cannot.
func (e *roomExport) open(key string) (io.ReadCloser, error) {
	ctx, by, err := e.api.actor(e.call)
	if err == nil && mayInRooms(e.call.who, true, access.Operator) != nil {
		_, err = e.api.Rooms.Media.Member(ctx, by, e.room.ID)
	}
	if err != nil {
		return nil, err
	}
	return e.api.Rooms.Media.OpenIn(ctx, e.room.No, key, e.allowed)
}

func (e *roomExport) writeManifest() error {
	w, err := e.create(shape.RoomExportManifest)
	if err != nil {
		return err
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(e.manifest)
}

var unportable = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// portableName is safe behind a prefix on every file system. A long name keeps its end, which has the extension.
func portableName(name string) string {
	const longest = 100
	name = strings.TrimRight(unportable.ReplaceAllString(name, "_"), ".")
	return name[max(0, len(name)-longest):]
}
