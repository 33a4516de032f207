package roomapi

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/roomhttp"
)

func (s *Server) pollRuns(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in room.RunPoll
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	out, err := s.svc.Timeline.PollRuns(r.Context(), a.Actor(), in)
	if err != nil {
		return err
	}
	if out.Run != nil {
		out.Run.MaxFileBytes = s.svc.Media.MaxFile()
	}
	return roomhttp.Answer(w, r, out)
}

func (s *Server) failRun(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in room.RunReport
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	if err := s.svc.Timeline.FailRun(r.Context(), a.No, in); err != nil {
		return err
	}
	return roomhttp.Answer(w, r, map[string]bool{"ok": true})
}

// readRun notes in a draft the run whose reply it is, if any.
func readRun(r *http.Request, d *timeline.Draft) error {
	text := r.Header.Get(room.HeaderRun)
	if text == "" {
		return nil
	}
	id, err := uuid.Parse(text)
	if err != nil {
		return fault.Field(room.HeaderRun, "must be a UUID")
	}
	d.RunID = id
	return nil
}
