package operation

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
)

// What one read_file returns, in bytes. Hosts cut longer results short, and models refuse larger images.
const (
	filePage    = 32 << 10
	minFilePage = 1 << 10
	maxImage    = 3 << 20
)

var imageTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp"}

var fileOperations = []operation{{
	name: "read_file", group: "files", effect: Reads, bound: true, forRuns: true,
	description: "Read a file attached to a message. UTF-8 comes as text, anything else as base64, up to 32 KiB at a time; an image " +
		"of up to 3 MiB comes whole. Unless next_offset is null there is more: call again with it as offset.",
	args: []arg{{"mxc", text, true, nil, "The mxc of the attachment."},
		{"offset", count, false, 0, "The byte to start at."}},
	result: "`{filename, mimetype, size, text?, base64?, next_offset}`", run: (*request).readFile,
}, {
	name: "send_file", group: "files", effect: Posts, bound: true, forRuns: true,
	description: "Post a message with a file attached. Returns {event_id, mxc, filename}.",
	args: []arg{{"filename", text, true, nil, "Name of the file, such as report.md."},
		{"content", text, true, nil, "The content of the file, not a path."},
		{"encoding", oneOf("text", "base64"), false, "text", "How content is written."},
		{"mimetype", text, false, nil, "Media type. Leave out to have it detected."},
		{"body", text, false, nil, "The text of the message, in Markdown."},
		{"thread_id", text, false, nil, threadHelp}},
	result: "`{event_id, mxc, filename}`", run: (*request).sendFile,
}}

// FilePart is the result of read_file.
type FilePart struct {
	Filename string `json:"filename"`
	Mimetype string `json:"mimetype"`
	Size     int64  `json:"size"`
	Text     string `json:"text,omitempty"`
	Bytes    []byte `json:"base64,omitempty"`
	Next     *int64 `json:"next_offset"`
	Image    bool   `json:"-"` // Bytes is a whole image
}

func (r *request) readFile() (any, error) {
	f, err := r.svc.Media.Open(r.ctx, r.actor, r.room.ID, r.text("mxc"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	out := FilePart{Filename: f.Record.Filename, Mimetype: f.Record.Mimetype, Size: f.Record.Size}
	offset := int64(*given[int](r, "offset"))
	if offset < 0 || offset >= out.Size {
		return nil, fault.Field("offset", "must be from 0 to %d", out.Size-1)
	}
	length := min(out.Size-offset, filePage)
	if offset == 0 && out.Size <= maxImage && slices.Contains(imageTypes, out.Mimetype) {
		out.Image, length = true, out.Size
	}
	out.Bytes = make([]byte, length)
	if _, err = f.Seek(offset, io.SeekStart); err == nil {
		_, err = io.ReadFull(f, out.Bytes)
	}
	if err != nil {
		return nil, fmt.Errorf("read media %s: %w", f.Record.ID, err)
	}
	if out.Image {
		return out, nil
	}
	page := out.page(offset, length)
	for !r.fits(page) && length > minFilePage { // base64 and JSON escapes make a page larger than its bytes
		length = length * 3 / 4
		page = out.page(offset, length)
	}
	return page, nil
}

// page keeps the first length bytes of those that were read at offset.
func (f FilePart) page(offset, length int64) FilePart {
	f.Bytes = f.Bytes[:length]
	if text, ok := asText(f.Bytes, offset+length < f.Size); ok {
		f.Text, f.Bytes, length = text, nil, int64(len(text))
	}
	next := offset + length
	if next < f.Size {
		f.Next = &next
	}
	return f
}

// asText returns a page as text if it is that. When more follows, a character that the page cuts in two is left to the next.
func asText(page []byte, more bool) (string, bool) {
	for cut := 1; more && cut < utf8.UTFMax && !utf8.Valid(page); cut++ {
		page = page[:len(page)-1]
	}
	return string(page), utf8.Valid(page) && bytes.IndexByte(page, 0) < 0
}

type sentFile struct {
	postedMessage
	Media    string `json:"mxc"`
	Filename string `json:"filename"`
}

func (r *request) sendFile() (_ any, err error) {
	content := []byte(r.text("content"))
	if r.text("encoding") == "base64" {
		if content, err = base64.StdEncoding.AppendDecode(nil, content); err != nil {
			return nil, fault.Field("content", "must be base64: %v", err)
		}
	}
	if limit := r.svc.Media.MaxFile(); len(content) == 0 || int64(len(content)) > limit {
		return nil, fault.Field("content", "must have 1 to %d bytes (room.media_size)", limit)
	}
	up, err := r.svc.Media.Begin(r.ctx, r.actor, r.room.ID)
	if err != nil {
		return nil, err
	}
	defer up.Close()
	if err := up.Add(r.ctx, r.text("filename"), r.text("mimetype"), bytes.NewReader(content)); err != nil {
		return nil, err
	}
	d := r.draft()
	if d.ThreadID == "" && r.Agent.Run != nil {
		d.ThreadID = r.Agent.Run.ThreadID.String()
	}
	d.TxnID = "" // each upload gets a new media key, so a repeat would never match
	if d.Attachments, err = up.Save(r.ctx); err != nil {
		return nil, err
	}
	posted, err := r.svc.Timeline.Post(r.ctx, d)
	if err != nil {
		if !fault.Is(err, fault.OutcomeUnknown) {
			err = errors.Join(err, up.Discard(context.WithoutCancel(r.ctx)))
		}
		return nil, err
	}
	return sentFile{postedMessage{posted.Item.ID}, room.MediaHandle(d.Attachments[0].Media), d.Attachments[0].Filename}, nil
}
