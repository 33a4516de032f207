package roomapi

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/roomhttp"
)

// Runs hands work to runners; *timeline.Timeline is one.
type Runs interface {
	PollRuns(ctx context.Context, a room.Actor, p room.RunPoll) (room.RunPolled, error)
	FailRun(ctx context.Context, agentNo int64, report room.RunReport) error
}

func (s *Server) pollRuns(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in room.RunPoll
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	out, err := s.svc.Runs.PollRuns(r.Context(), a.Actor(), in)
	if err != nil {
		return err
	}
	if out.Run != nil {
		out.Run.MaxFileBytes = s.svc.Media.MaxFile()
	}
	return answer(w, r, out)
}

func (s *Server) failRun(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in room.RunReport
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	if err := s.svc.Runs.FailRun(r.Context(), a.No, in); err != nil {
		return err
	}
	return answer(w, r, map[string]bool{"ok": true})
}

// repliedRun is the run whose reply a post is; uuid.Nil for none.
func repliedRun(r *http.Request) (uuid.UUID, error) {
	text := r.Header.Get(room.HeaderRun)
	if text == "" {
		return uuid.Nil, nil
	}
	id, err := uuid.Parse(text)
	if err != nil {
		return id, fault.Field(room.HeaderRun, "must be a UUID")
	}
	return id, nil
}
