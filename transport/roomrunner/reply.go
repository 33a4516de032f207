package roomrunner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/media"
)

// maxAttached bounds the bytes of a reply's files, which wait in memory until the server has them.
const maxAttached = 64 << 20

const (
	maxMessage   = 256 << 10 // the most that the caption of an upload may have
	noteBytes    = 384       // kept free for notes
	previewBytes = 4000      // of output that is attached
)

type reply struct {
	text    string
	files   []outputFile
	refused int  // files that are not attached
	flooded bool // the program was stopped at maxStdout

	mayBeRunning bool
}

type outputFile struct {
	name    string
	content []byte
}

func (r reply) body() string {
	text := r.text
	if r.flooded {
		text += "\n\n(The program was stopped after " + human.Size(maxStdout) + ": its output is too long.)"
	}
	if r.flooded && r.mayBeRunning {
		text += "\n\n(Some of its processes may still be running.)"
	}
	if r.refused > 0 {
		text += "\n\n(" + human.Count(r.refused, "file") + " could not be attached; see the runner's log.)"
	}
	return strings.TrimLeft(text, "\n")
}

// cutText keeps the start of a text, and closes a code block that would swallow the note.
func cutText(text string, size int, note string) string {
	text = truncate.Bytes(text, size)
	if strings.Count(text, "```")%2 == 1 {
		text += "\n```"
	}
	return text + "\n\n(" + note + ")"
}

// withTextAttached moves the text into files, which go before the program's own.
func (r reply) withTextAttached(preview, maxFile int) reply {
	var parts []outputFile
	rest := r.text
	for rest != "" && len(parts) < media.DefaultMaxFiles {
		name := "output.txt"
		if len(r.text) > maxFile {
			name = fmt.Sprintf("output-%02d.txt", len(parts)+1)
		}
		part := truncate.Bytes(rest, maxFile)
		parts = append(parts, outputFile{name, []byte(part)})
		rest = rest[len(part):]
	}
	note := "The full output is attached."
	if rest != "" {
		note = "The output is attached, except for its last " + human.Size(uint64(len(rest))) + "."
	}
	kept := min(len(r.files), media.DefaultMaxFiles-len(parts))
	r.refused += len(r.files) - kept
	r.files = append(parts, r.files[:kept]...)
	r.text = cutText(r.text, preview, note)
	return r
}

// maxText and maxFile are the server's limits.
func (j *job) maxText() int {
	return max(0, min(j.in.MaxReplyBytes, maxMessage)-noteBytes)
}

func (j *job) maxFile() int { return int(min(j.in.MaxFileBytes, maxAttached)) }

// collect reads the files that the command has left. It follows no link: a sandboxed command could otherwise have the runner
// post a file that the command itself cannot read.
func (j *job) collect(path string) (out reply) {
	refuse := func(name string, err error) {
		if out.refused++; out.refused <= media.DefaultMaxFiles {
			j.log.Warn().Err(err).Str("file", name).Msg("file not attached")
		}
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		refuse(filepath.Base(path), err)
		return out
	}
	defer func() { _ = dir.Close() }()
	names, err := dir.Readdirnames(0)
	if err != nil {
		refuse(filepath.Base(path), err)
	}
	slices.Sort(names)
	left := int64(maxAttached)
	for _, name := range names {
		if len(out.files) == media.DefaultMaxFiles {
			refuse(name, fmt.Errorf("a reply has at most %d files", media.DefaultMaxFiles))
		} else if content, err := readRegular(dir, name, left); err != nil {
			refuse(name, err)
		} else if len(content) > j.maxFile() { // the server would refuse the others with it
			refuse(name, fmt.Errorf("must be at most %d bytes (room.media_size)", j.maxFile()))
		} else {
			out.files, left = append(out.files, outputFile{name, content}), left-int64(len(content))
		}
	}
	return out
}

var errNotRegular = errors.New("must be a regular file, not a link, directory or pipe")

func readRegular(dir *os.File, name string, limit int64) ([]byte, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ELOOP) {
		return nil, errNotRegular
	}
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), name)
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular() || info.Sys().(*syscall.Stat_t).Nlink > 1:
		return nil, errNotRegular
	case info.Size() == 0:
		return nil, errors.New("must not be empty")
	case info.Size() > limit:
		return nil, fmt.Errorf("the files of a reply have at most %s together", human.Size(maxAttached))
	}
	content := make([]byte, info.Size())
	_, err = io.ReadFull(file, content)
	return content, err
}

// post sends the reply, and its text alone if the server does not take the files.
func (j *job) post(ctx context.Context, out reply) error {
	full := out
	if len(out.text) > j.maxText() {
		full = out.withTextAttached(min(previewBytes, j.maxText()), j.maxFile())
		out.text = cutText(out.text, j.maxText(), "The rest of the output could not be attached.")
	}
	if len(full.files) > 0 {
		err := j.upload(ctx, full)
		if err == nil || hasEnded(err) {
			return err
		}
		j.log.Warn().Err(err).Msg("files not attached")
		out.refused += len(out.files)
	}
	message := map[string]any{"room_id": j.in.RoomID, "thread_id": j.in.ThreadID, "content": out.body()}
	return j.call(ctx, http.MethodPost, j.agentPath("/message"), message, j.replyHeader(), nil)
}

func (j *job) replyHeader() http.Header { return http.Header{room.HeaderRun: {j.in.ID.String()}} }

func (j *job) upload(ctx context.Context, out reply) error {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, f := range out.files {
		part, err := form.CreateFormFile("files", strings.ToValidUTF8(f.name, "_"))
		if err == nil {
			_, err = part.Write(f.content)
		}
		if err != nil {
			return err
		}
	}
	err := errors.Join(form.WriteField("caption", out.body()), form.WriteField("thread_id", j.in.ThreadID.String()), form.Close())
	if err != nil {
		return err
	}
	h := j.replyHeader()
	h.Set("Content-Type", form.FormDataContentType())
	return j.transfer(ctx, func(ctx context.Context) error {
		return j.Client.Do(ctx, http.MethodPost, j.mediaPath(), body.Bytes(), h, nil)
	})
}
