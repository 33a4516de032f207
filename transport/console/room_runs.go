package console

import (
	"net/http"

	"signalbox/transport/api/shape"
)

// roomRun is a row that says that an agent is working.
type roomRun struct {
	shape.RoomRun
	ThreadURL string
	Stop      []action
}

func (v *visit) roomRuns() (rows []roomRun, err error) {
	var runs []shape.RoomRun
	if err := v.getIfAllowed(v.roomAPI("runs"), &runs); err != nil {
		return nil, err
	}
	for _, r := range runs {
		row := roomRun{RoomRun: r, ThreadURL: query(v.roomURL(), "thread", r.ThreadID)}
		if r.MayStop && v.may(http.MethodPost, v.roomAPI("runs", r.ID, "stop")) {
			row.Stop = []action{{Label: "Stop", URL: query(v.roomURL("runs", r.ID, "stop"), "thread", v.value("thread")), Post: true}}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// whoWorks sums runs up in a sentence; "" for none.
func whoWorks(runs []roomRun) string {
	agents := map[string]bool{}
	for _, r := range runs {
		agents[r.Agent.ID] = true
	}
	switch len(agents) {
	case 0:
		return ""
	case 1:
		return runs[0].Agent.Name + " is working."
	}
	return count(len(agents), "agent") + " are working."
}

func stopRoomRun(v *visit) (*page, error) {
	back := goTo(query(v.roomURL(), "thread", v.value("thread")))
	return back, v.call(http.MethodPost, v.roomAPI("runs", v.PathValue("run"), "stop"), nil, nil)
}
