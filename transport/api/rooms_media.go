package api

import (
	"mime/multipart"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
	"signalbox/transport/roomhttp"
)

// uploadMedia keeps files for a message that names them in upload_ids, all or none.
func (a *API) uploadMedia(c *actorCall, _ deferred[shape.MediaUpload]) (out shape.Uploads, err error) {
	up, err := a.Rooms.Media.Begin(c.ctx, c.by, c.id("id"))
	if err != nil {
		return out, err
	}
	defer up.Close()
	if _, err := roomhttp.Upload(c.w, c.Request, nil, func(part *multipart.Part) error {
		return up.Add(c.ctx, part.FileName(), part.Header.Get("Content-Type"), part)
	}); err != nil {
		return out, err
	}
	files, err := up.Save(c.ctx)
	if err != nil {
		return out, err
	}
	for _, f := range files {
		out.IDs = append(out.IDs, f.Media)
	}
	return out, nil
}

func (a *API) downloadMedia(c *roomCall, q shape.MediaQuery) (out written[none], err error) {
	if q.MXC == "" {
		return out, fault.Field("mxc", "is required: the mxc of an attachment")
	}
	f, err := a.Rooms.Media.Open(c.ctx, c.by, c.room.ID, q.MXC)
	if err != nil {
		return out, err
	}
	defer func() { _ = f.Close() }()
	roomhttp.SaveMedia(c.w, c.Request, f)
	return out, nil
}
