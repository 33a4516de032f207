package console

import (
	"context"
	"net/http"

	"signalbox/appliance/agent"
	"signalbox/transport"
)

// identify asks the database who visits, and in which session. The error is Unauthenticated for a stranger.
func (c *Console) identify(ctx context.Context, r *http.Request) (who agent.Principal, session string, err error) {
	who, err = c.Directory.AuthenticateAPIKey(ctx, r.Header.Get("Authorization"))
	who.SourceIP, who.UserAgent = transport.AddrKey(transport.ClientAddr(r.Context())), r.UserAgent()
	return who, who.ID, err
}

// signInFirst answers a stranger who asked for a page.
func (v *visit) signInFirst(why error) *page { return v.errorPage(why) }
