package bridge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

// These bound how long a file that makes no progress holds up the messages behind it.
const (
	downloadAttempts = 5
	downloadPause    = time.Second
	stallTimeout     = 20 * time.Second // a homeserver may fetch a remote file whole before it sends the first byte
	// Once the service has failed to deliver one file, the others of that batch most likely fail too.
	shortStallTimeout = time.Second
)

var errStalled = errors.New("the download made no progress")

// copyFiles stores an event's files. missing has a paragraph for each that it could not.
func (a *arrival) copyFiles(ctx context.Context) (files []room.Attachment, missing string, err error) {
	for i, f := range a.Files {
		if i == a.c.o.Media.MaxFiles() {
			missing += fmt.Sprintf("*(Only the first %d of %d files were copied.)*\n\n", i, len(a.Files))
			a.leftOut = append(a.leftOut, fmt.Sprintf("each file after the first %d", i))
			break
		}
		saved, err := a.copyWithRetries(ctx, f)
		if err == nil {
			files = append(files, saved...)
			if f.ID != "" {
				a.files = append(a.files, copiedFile{id: f.ID, key: saved[0].Media, messageID: a.MessageID, authorID: a.Sender.ID})
			}
			continue
		}
		if ctx.Err() != nil {
			a.discardFiles(ctx)
			return nil, "", err
		}
		// A file's name must mention no agent.
		reason := strings.ReplaceAll(oneLine(f.Name)+": "+describe(err), "@", "_")
		missing += fmt.Sprintf("*(A file was not copied from %s.)* `%s`\n\n", a.c.title, reason)
		if !fault.Is(err, fault.Invalid) { // only a limit is of use to the sender
			reason = strings.ReplaceAll(oneLine(f.Name), "@", "_")
		}
		a.leftOut = append(a.leftOut, "`"+reason+"`")
	}
	return files, missing, nil
}

// whatWasLeftOut is for the sender, who does not see the room's copy of their message; "" if all files were copied.
func (a *arrival) whatWasLeftOut() string {
	if len(a.leftOut) == 0 {
		return ""
	}
	return "Not copied to Signalbox, so no agent gets it: " + strings.Join(a.leftOut, ", ")
}

// copyWithRetries retries within the connection, because a reconnect would keep the channel's later messages waiting longer.
func (a *arrival) copyWithRetries(ctx context.Context, f chat.File) ([]room.Attachment, error) {
	timeout := stallTimeout
	attempts := downloadAttempts
	if a.c.downloadsFailing {
		timeout = shortStallTimeout
		attempts = 1
	}
	for attempt := 1; ; attempt++ {
		saved, err := a.copyFile(ctx, f, timeout)
		if err == nil {
			a.c.downloadsFailing = false
			return saved, nil
		}
		if isRefusal(err) {
			return nil, err
		}
		pause := max(downloadPause, retryAfter(err))
		if attempt == attempts || errors.Is(err, errStalled) || pause > timeout {
			a.c.downloadsFailing = true
			return nil, err
		}
		if !loop.Sleep(ctx, a.c.o.Clock, pause) {
			return nil, err
		}
	}
}

// isRefusal reports whether the service or the room will not take this file, however often it is tried.
func isRefusal(err error) bool {
	refusedHere := (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Unavailable)) && errors.Unwrap(err) == nil
	return refusedHere || errors.Is(err, chat.ErrRejected)
}

func (a *arrival) copyFile(ctx context.Context, f chat.File, timeout time.Duration) ([]room.Attachment, error) {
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
	err = a.c.download(ctx, f, timeout, func(content io.Reader) error { return upload.Add(ctx, f.Name, f.MediaType, content) })
	if err != nil {
		return nil, err
	}
	a.uploads = append(a.uploads, upload)
	return upload.Save(ctx)
}

// download passes a file's content to save. It fails with errStalled if the service sends nothing for the timeout.
func (c *connection) download(ctx context.Context, f chat.File, timeout time.Duration, save func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(timeout, func() { cancel(errStalled) })
	content, err := c.service.Download(ctx, f)
	watchdog.Stop()
	if err == nil {
		defer content.Close()
		err = save(watchedReader{content, watchdog, timeout})
	}
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return errStalled
	}
	return err
}

// watchedReader runs its watchdog only during a read, so that a slow disk does not count against the service.
type watchedReader struct {
	content  io.Reader
	watchdog *time.Timer
	timeout  time.Duration
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.watchdog.Reset(r.timeout)
	defer r.watchdog.Stop()
	return r.content.Read(p)
}

// discardFiles removes the files of a failed attempt, which would otherwise keep their content from being erased.
func (a *arrival) discardFiles(ctx context.Context) {
	for _, upload := range a.uploads {
		_ = upload.Discard(context.WithoutCancel(ctx)) // the sweep of unused files is the fallback
	}
}
