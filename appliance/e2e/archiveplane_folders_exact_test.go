package e2e

import (
	"signalbox/transport/api/shape"
)

// rootOfDay is a root as it was at a time.
type rootOfDay struct {
	at   shape.Timestamp
	tree string
}

// today waits until the target has recorded the source's root.
func (r folderRig) today(emptied ...string) rootOfDay {
	r.t.Helper()
	r.rest()
	r.awaitRecord("content", emptied...)
	return rootOfDay{shape.At(r.clock.Now()), originalRoot(r.t, r.from.at(""))}
}
