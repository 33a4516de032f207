package daemon

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// refusedLogin is the answer to the probe with that nonce.
type refusedLogin struct {
	nonce string
	err   error
}

// fetchByLogin does not repeat a login that was refused until control asks for a new probe: hosts ban the address that
// goes on trying, and with it the person who wants to put things right.
func (k *withWays) fetchByLogin(ctx context.Context, p RouteProbe, w Way) ([]byte, error) {
	if was, ok := k.refused.Load(p.Route.GetRouteId()); ok && was.(refusedLogin).nonce == p.Nonce {
		return nil, was.(refusedLogin).err
	}
	text, err := w.Fetch(ctx, p.Route)
	if code := backend.CodeOf(err); code == pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED || code == pb.ErrorCode_ERROR_CODE_HOST_KEY_MISMATCH {
		k.refused.Store(p.Route.GetRouteId(), refusedLogin{p.Nonce, err})
	}
	return text, err
}
