package attention

import (
	"context"

	"signalbox/appliance/access"
	"signalbox/store"
)

// ofKeys asks admins about the keys that got private rooms without a warning. Newer keys came with one, and are not listed.
func (s *Service) ofKeys(ctx context.Context, q Query, l *List) error {
	if access.Authorize(q.Who, "auth", false, access.Admin, nil) != nil {
		return nil
	}
	return s.src.Store.View(ctx, func(tx store.Reader) error {
		keys, err := access.UnreviewedKeys(tx)
		for _, k := range keys {
			l.add(Concern{Kind: KeyUnreviewed, Level: Waiting, Of: "api_key", ID: k.ID, Name: k.Name, Count: 1,
				Title:  "API key " + k.Name + " can read everybody's private rooms and direct chats",
				Detail: "choose the rooms that it needs: none, public or all",
				Next:   "signalbox apikeys narrow " + k.ID.String() + " --rooms public"})
		}
		return err
	})
}
