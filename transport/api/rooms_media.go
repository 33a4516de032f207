package api

import (
	"mime/multipart"
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
	"signalbox/transport/roomhttp"
)

// uploadMedia keeps files for a message that names them in upload_ids, all or none.
func (a *API) uploadMedia(w http.ResponseWriter, c *call) error {
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return err
	}
	up, err := a.Rooms.Media.Begin(ctx, by, r.ID)
	if err != nil {
		return err
	}
	defer up.Close()
	if _, err := roomhttp.Upload(w, c.Request, nil, func(part *multipart.Part) error {
		return up.Add(ctx, part.FileName(), part.Header.Get("Content-Type"), part)
	}); err != nil {
		return err
	}
	files, err := up.Save(ctx)
	if err != nil {
		return err
	}
	var out shape.Uploads
	for _, f := range files {
		out.IDs = append(out.IDs, f.Media)
	}
	return reply(w, c, http.StatusCreated, out)
}

func (a *API) downloadMedia(w http.ResponseWriter, c *call) error {
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return err
	}
	key := c.URL.Query().Get("mxc")
	if key == "" {
		return fault.Field("mxc", "is required: the mxc of an attachment")
	}
	f, err := a.Rooms.Media.Open(ctx, by, r.ID, key)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	roomhttp.SaveMedia(w, c.Request, f)
	return nil
}
