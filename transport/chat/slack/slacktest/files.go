package slacktest

import (
	"cmp"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
)

// File is an attachment.
type File struct {
	ID, Name, MediaType string
	Content             []byte
	URL                 string // replaces its address
	RedirectTo          string // where its address leads
	ViewedAt            string // where url_private leads, as for a PDF
	External            bool
	HeldUntil           <-chan struct{} // its download waits for this

	user, title string
	length      int
	created     int64
	share       func() // posts it; set while it is being scanned
	shares      object
}

// Files counts the workspace's files.
func (s *Server) Files() int {
	defer s.lock()()
	return len(s.files)
}

func (s *Server) file(id string) *File {
	return find(s.files, func(f *File) bool { return f.ID == id })
}

func (s *Server) encodeFile(f *File) object {
	if s.file(f.ID) == nil {
		return object{"id": f.ID, "mode": "tombstone"}
	}
	address := cmp.Or(f.URL, s.URL+"/files-pri/"+f.ID)
	return object{"id": f.ID, "name": f.Name, "title": f.title, "mimetype": f.MediaType, "size": len(f.Content), "user": f.user,
		"created": f.created, "shares": f.shares, "is_external": f.External, "url_private": address, "url_private_download": address + "?download=1",
		"original_w": "640"} // a string, where the library wants a number
}

func (s *Server) startUpload(c call) object {
	length, _ := strconv.Atoi(c.Get("length"))
	name := c.Get("filename")
	if length < 1 || name == "" {
		return failure("invalid_arguments")
	}
	f := &File{ID: s.newID("F"), Name: name, user: BotUserID, length: length}
	f.MediaType, _, _ = mime.ParseMediaType(mime.TypeByExtension(path.Ext(name)))
	s.files = append(s.files, f)
	return object{"file_id": f.ID, "upload_url": s.URL + "/upload/" + f.ID}
}

func (s *Server) serveUpload(w http.ResponseWriter, r *http.Request) {
	content, err := io.ReadAll(r.Body)
	defer s.lock()()
	f := s.file(r.PathValue("id"))
	switch {
	case s.down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case err != nil || f == nil || len(content) != f.length:
		w.WriteHeader(http.StatusBadRequest)
	default:
		f.Content = content
	}
}

// completeUpload does not post the file yet. Its scan ends after the next files.info, for whichever file.
func (s *Server) completeUpload(c call) object {
	var files []struct{ ID, Title string }
	if err := json.Unmarshal([]byte(c.Get("files")), &files); err != nil || len(files) != 1 {
		return failure("invalid_arguments")
	}
	f := s.file(files[0].ID)
	if f == nil || f.Content == nil || f.created != 0 {
		return failure("file_not_found")
	}
	f.title, f.created = files[0].Title, s.now().Unix()
	f.share = func() {
		text := c.Get("initial_comment")
		id := s.post(c.channel, &Message{UserID: BotUserID, ThreadID: c.Get("thread_ts"), Text: text, Pings: pings(text, true), Files: []File{*f}})
		f.shares = object{c.channel.choose("public", "private"): object{c.channel.id: []object{{"ts": id}}}}
	}
	return object{"files": []object{{"id": f.ID, "title": f.title}}}
}

func (s *Server) fileInfo(c call) object {
	f := s.file(c.Get("file"))
	if f == nil {
		return failure("file_not_found")
	}
	response := object{"file": s.encodeFile(f)}
	for _, scanned := range s.files {
		if scanned.share != nil {
			scanned.share()
			scanned.share = nil
		}
	}
	return response
}

func (s *Server) listFiles(c call) object {
	from, _ := strconv.ParseInt(c.Get("ts_from"), 10, 64)
	number, _ := strconv.Atoi(cmp.Or(c.Get("page"), "1"))
	all := filter(s.files, func(f *File) bool { return f.user == c.Get("user") && f.created > from })
	files := []object{}
	for i, f := range all {
		if i/maxPage+1 == number {
			files = append(files, s.encodeFile(f))
		}
	}
	return object{"files": files, "paging": object{"page": number, "pages": (len(all) + maxPage - 1) / maxPage}}
}

func (s *Server) deleteFile(c call) object {
	f := s.file(c.Get("file"))
	switch {
	case f == nil:
		return failure("file_not_found")
	case f.user != BotUserID:
		return failure("cant_delete_file")
	}
	s.removeFile(f.ID, "file_deleted", "message_changed")
	return object{}
}

// DeleteFile deletes a file as its owner or an admin, and leaves its message. Slack reports that with the event "file_deleted", with
// "message_changed", or with both.
func (s *Server) DeleteFile(id string, events ...string) {
	defer s.lock()()
	s.removeFile(id, events...)
}

func (s *Server) removeFile(id string, events ...string) {
	previous := map[*Message]object{}
	for _, c := range s.channels {
		for _, m := range c.messages {
			if !m.deleted && slices.ContainsFunc(m.Files, func(f File) bool { return f.ID == id }) {
				previous[m] = s.encode(c, m, true)
			}
		}
	}
	s.files = filter(s.files, func(f *File) bool { return f.ID != id })
	if slices.Contains(events, "file_deleted") {
		s.publish("file_deleted", object{"type": "file_deleted", "file_id": id, "event_ts": s.newTimestamp()})
	}
	for _, c := range s.channels {
		for _, m := range c.messages {
			if previous[m] != nil && slices.Contains(events, "message_changed") {
				s.emit(c, object{"type": "message", "subtype": "message_changed", "ts": s.newTimestamp(),
					"previous_message": previous[m], "message": s.encode(c, m, true)})
			}
		}
	}
}

func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) {
	unlock := s.lock()
	f := s.file(r.PathValue("id"))
	down := s.down
	allowed := r.Header.Get("Authorization") == "Bearer "+BotToken && slices.Contains(s.scopes, "files:read")
	unlock()
	if f != nil && f.HeldUntil != nil {
		select {
		case <-f.HeldUntil:
		case <-r.Context().Done():
		}
	}
	switch {
	case down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case !allowed:
		http.Redirect(w, r, "/signin", http.StatusFound)
	case f == nil:
		http.NotFound(w, r)
	case f.ViewedAt != "" && !r.URL.Query().Has("download"):
		http.Redirect(w, r, f.ViewedAt, http.StatusFound)
	case f.RedirectTo != "":
		http.Redirect(w, r, f.RedirectTo, http.StatusFound)
	default:
		_, _ = w.Write(f.Content)
	}
}
