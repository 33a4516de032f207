package roomrunner

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"signalbox/appliance/room"
)

// A server that was restored from a backup does not know the runs that began after it. They go on, but it refuses their outcomes.

const (
	headerTxn = "X-Switch-Client-Txn-Id"

	unknownNote    = "*(The server went back to an earlier state while I was working on a request. This is its result.)*\n\n"
	unknownFailure = "The program did not succeed, and may have done some or all of the work. See the runner's log."
)

// isUnknown is for a run whose outcome was refused. A server that knows such a run lists it as ended.
func (j *job) isUnknown(ctx context.Context) bool {
	j.mu.Lock()
	running := slices.Collect(maps.Keys(j.running)) // The server may end the runs that a poll leaves out.
	j.mu.Unlock()
	polled, err := j.poll(ctx, room.RunPoll{Running: running})
	return err == nil && !slices.Contains(polled.Ended, j.in.ID)
}

// reportUnknown logs the result and posts it as an ordinary message: in its thread, or in the room if that is lost too.
func (j *job) reportUnknown(ctx context.Context, out reply, failed error) {
	j.log.Warn().Err(failed).Str("stdout", lastBytes(out.text)).Int("files_dropped", len(out.files)).
		Msg("run finished, but the server does not know it; its database may have been restored")
	if limit := max(0, j.maxText()-len(unknownNote)); len(out.text) > limit {
		out.text = cutText(out.text, limit, "The rest of the output could not be attached.")
	}
	out.refused += len(out.files)
	switch {
	case errors.Is(failed, failure(room.RunNoOutput)):
		out.text = "The program finished without output."
	case failed != nil:
		out.text = unknownFailure
	}
	message := map[string]any{"room_id": j.in.RoomID, "thread_id": j.in.ThreadID, "content": unknownNote + out.body()}
	once := http.Header{headerTxn: {"run-result:" + j.in.ID.String()}}
	err := j.call(ctx, http.MethodPost, j.agentPath("/message"), message, once, nil)
	if refusal(err) != nil {
		delete(message, "thread_id")
		err = j.call(ctx, http.MethodPost, j.agentPath("/message"), message, once, nil)
	}
	if err != nil {
		j.log.Warn().Err(err).Msg("cannot post the result")
	}
}
