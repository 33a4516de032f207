package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// waitingWrites are the routes that start something and then wait for its outcome.
var waitingWrites = []string{"/daemons/{id}/inventory", "/routes/{id}", "/routes/{id}/test", "/job-previews", policiesBase + "/{id}/dry-run",
	policiesBase + "/{id}/preview", schedulesBase + "/{id}",
	schedulesBase + "/{id}/enable", schedulesBase + "/{id}/disable", schedulesBase + "/{id}/trigger",
	"/projects/{slug}/notifications/channels/{id}/send"}

// held reports whether a request lasts only as long as its caller's right: every read, since streams, exports and waits are
// among them. A write that does not wait is answered whatever happens meanwhile; it may be what revokes its own key.
func (rt route) held() bool {
	return rt.method == http.MethodGet || slices.Contains(waitingWrites, rt.path)
}

// serveHeld is serve for a route that is held. The admission is the first proof of the right, so holding costs no read.
func (a *API) serveHeld(rt route, w http.ResponseWriter, r *http.Request) (*call, error) {
	var c *call
	var first access.Principal // a copy, because the handler may replace c.who while a proof runs
	held, err := right.Hold(r.Context(), a.Hub, a.opts.Clock, access.AccessKey{}, func(ctx context.Context) (time.Time, error) {
		admitted, err := a.admit(rt, r.WithContext(ctx))
		if c == nil && admitted != nil {
			c, first = admitted, admitted.who
		}
		if err != nil {
			return time.Time{}, err
		}
		if rt.inRooms() && first.RoomAdmin && !admitted.who.RoomAdmin {
			return time.Time{}, fault.New(fault.Forbidden, "you are no longer an admin of rooms")
		}
		if rt.inRooms() && !first.PublicRoomsOnly() && admitted.who.PublicRoomsOnly() {
			return time.Time{}, fault.New(fault.Forbidden, "this key was narrowed to public rooms")
		}
		return admitted.who.ExpiresAt, nil
	})
	if err != nil {
		return c, err
	}
	defer held.Release()
	return c, transport.Guarded(w, r, held, func(w http.ResponseWriter, r *http.Request) error {
		c.Request, c.right = r, held
		return a.handle(w, c)
	})
}
