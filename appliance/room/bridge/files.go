package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

// downloadAttempts bounds how long one file holds up all messages behind it.
const downloadAttempts = 5

// copyFiles stores an event's files. missing has a paragraph for each that it could not.
func (a *arrival) copyFiles(ctx context.Context) (files []room.Attachment, missing string, err error) {
	for i, f := range a.Files {
		if i == a.c.o.Media.MaxFiles() {
			missing += fmt.Sprintf("*(Only the first %d of %d files were copied.)*\n\n", i, len(a.Files))
			break
		}
		saved, err := a.copyFile(ctx, f)
		if err == nil {
			files = append(files, saved...)
			continue
		}
		if ctx.Err() != nil || a.c.mayRetry(f, err) {
			a.discardFiles(ctx)
			return nil, "", err
		}
		// A file's name must mention no agent.
		reason := strings.ReplaceAll(oneLine(f.Name)+": "+describe(err), "@", "_")
		missing += fmt.Sprintf("*(A file was not copied from %s.)* `%s`\n\n", a.c.title, reason)
	}
	for _, f := range a.Files {
		delete(a.c.downloads, f.Handle)
	}
	return files, missing, nil
}

func (c *connection) mayRetry(f chat.File, err error) bool {
	if retryAfter(err) > 0 {
		return true
	}
	c.downloads[f.Handle]++
	refusedHere := (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Unavailable)) && errors.Unwrap(err) == nil
	return !refusedHere && !errors.Is(err, chat.ErrRejected) && c.downloads[f.Handle] < downloadAttempts
}

func (a *arrival) copyFile(ctx context.Context, f chat.File) ([]room.Attachment, error) {
	media := a.c.o.Media
	if f.Size > media.MaxFile() {
		return nil, fault.New(fault.Invalid, "larger than %d bytes (room.media_size)", media.MaxFile())
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	upload, err := media.Begin(ctx, a.actor, a.pair.Room.ID)
	if err != nil {
		return nil, err
	}
	defer upload.Close()
	content, err := a.c.service.Download(ctx, f)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if err := upload.Add(ctx, f.Name, f.MediaType, content); err != nil {
		return nil, err
	}
	a.uploads = append(a.uploads, upload)
	return upload.Save(ctx)
}

// discardFiles removes the files of a failed attempt, which would otherwise keep their content from being erased.
func (a *arrival) discardFiles(ctx context.Context) {
	for _, upload := range a.uploads {
		_ = upload.Discard(context.WithoutCancel(ctx)) // the sweep of unused files is the fallback
	}
}
