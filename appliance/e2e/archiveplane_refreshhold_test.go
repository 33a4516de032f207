package e2e

import (
	"fmt"

	"signalbox/transport/api/shape"
)

// mirrorRig has a folder of 20 papers, which a policy has copied and refreshes.
type mirrorRig struct{ *safeRig }

func (r mirrorRig) write(from, to int, text string) {
	for i := from; i < to; i++ {
		r.from.Put("content", fmt.Sprint("papers/", i), []byte(fmt.Sprint(text, i)))
	}
}

// edit changes the source while the queue is paused, so that no refresh sees half of the change.
func (r mirrorRig) edit(from, to int, text string) {
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.write(from, to, text)
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
}

func (r mirrorRig) papers(h *holder) map[string]string {
	return listing(r.t, h.Path("content", "papers"))
}

func (r mirrorRig) approve(previews []string, status int) {
	r.t.Helper()
	r.Do("POST", keepPolicy+"/approve", map[string]any{"previews": previews}, status, nil)
}

func (r mirrorRig) lastJob() string {
	var jobs shape.Page[shape.Job]
	r.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	return jobs.Items[0].ID
}
