package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"

	"github.com/google/uuid"

	"signalbox/appliance/room/bridge/chat"
)

// A member chooses the handle, so it must not lead to another path of the homeserver.
var handleSyntax = regexp.MustCompile(`^mxc://([\w\[][\w.:\]-]*/[\w-]+)$`)

// uploaded saves a second upload when the file's message meets a rate limit.
type uploaded struct {
	key    uuid.UUID
	Handle string `json:"content_uri"`
}

// Download implements chat.Service.
func (s *Service) Download(ctx context.Context, f chat.File) (io.ReadCloser, error) {
	handle := handleSyntax.FindStringSubmatch(f.Handle)
	if handle == nil {
		return nil, rejected(errors.New("the file has no valid mxc:// address"))
	}
	req, err := http.NewRequestWithContext(ctx, "GET", s.url+"/client/v1/media/download/"+handle[1], nil)
	if err != nil {
		return nil, rejected(err)
	}
	client := *s.downloads
	client.Timeout = transferTimeout
	body, err := s.open(&client, req)
	// This includes the homeserver's own 502, for a file on a server that is gone.
	if e, ok := errors.AsType[*apiError](err); ok && e.code != "" && e.status != http.StatusUnauthorized &&
		(e.status < 500 || e.status == http.StatusBadGateway) {
		return nil, rejected(err)
	}
	return body, err
}

func (s *Service) fileContent(ctx context.Context, m chat.Outgoing) (content, error) {
	file := s.lastUpload.Load()
	if file == nil || file.key != m.Key {
		file = &uploaded{key: m.Key}
		if err := s.upload(ctx, m.Upload, file); err != nil {
			return content{}, err
		}
		s.lastUpload.Store(file)
	}
	m.Text = cmp.Or(m.Text, fromPlain(m.Upload.Name)) // the caption says who sent it
	c := textContent(m)
	c.URL, c.Filename = file.Handle, m.Upload.Name
	c.Info.MediaType, c.Info.Size = m.Upload.MediaType, m.Upload.Size
	switch m.Upload.MediaType {
	case "image/png", "image/jpeg", "image/gif", "image/webp":
		c.MsgType = "m.image"
	default:
		c.MsgType = "m.file"
	}
	return c, nil
}

func (s *Service) upload(ctx context.Context, u *chat.Upload, out *uploaded) error {
	// Synapse drops the connection of an upload that is too large, which would look like an outage for ever.
	var limit struct {
		Size int64 `json:"m.upload.size"`
	}
	err := s.get(ctx, "/client/v1/media/config", &limit)
	if err == nil && limit.Size > 0 && u.Size > limit.Size {
		return rejected(fmt.Errorf("the homeserver accepts files of up to %d bytes", limit.Size))
	}
	body, err := u.Open()
	if err != nil {
		return err
	}
	defer body.Close()
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "POST", s.url+"/media/v3/upload?filename="+url.QueryEscape(u.Name), nil)
	if err != nil {
		return err
	}
	if u.Size > 0 { // an empty body would be sent without a length
		req.Body, req.ContentLength = io.NopCloser(body), u.Size
	}
	req.Header.Set("Content-Type", cmp.Or(u.MediaType, "application/octet-stream"))
	err = s.exchange(req, out)
	switch {
	case refused(err, http.StatusBadRequest), refused(err, http.StatusForbidden), refused(err, http.StatusRequestEntityTooLarge):
		return rejected(err)
	case err == nil && out.Handle == "":
		return errNotMatrix
	}
	return err
}
