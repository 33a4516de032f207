package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/roomnotify"
	"signalbox/store"
	"signalbox/transport/chat/matrix"
	"signalbox/transport/chat/slack"
	"signalbox/transport/console"
)

var chatAdapters = map[string]bridge.Adapter{
	"matrix": {
		Title: "Matrix",
		Open: func(url string, c bridge.Credentials) (chat.Service, error) {
			return matrix.New(matrix.Options{URL: url, Token: c.Token.Reveal()})
		},
		Login: func(ctx context.Context, url, user, password string) (string, error) {
			return matrix.Login(ctx, nil, url, user, password)
		},
	},
	"slack": {
		Title: "Slack",
		Open: func(url string, c bridge.Credentials) (chat.Service, error) {
			return slack.New(slack.Options{URL: url, BotToken: c.Token.Reveal(), AppToken: c.AppToken.Reveal()})
		},
	},
}

// buildBridges returns the metrics of the service that it makes.
func (p *rooms) buildBridges(ctx context.Context) ([]prometheus.Collector, error) {
	events := counter("signalbox_bridge_events_total", "Messages and changes that bridges have handled, and gaps.", "kind", "outcome")
	for kind := range chatAdapters {
		for _, outcome := range []string{"received", "sent", "rejected", "unreadable", "gap"} {
			events.WithLabelValues(kind, outcome)
		}
	}
	p.bridges = bridge.New(bridge.Options{
		Store:         p.db,
		Sealer:        p.sealer,
		Audit:         p.auditLog,
		Hub:           p.hub,
		Clock:         clock.System(), // a service's pauses pass in real time
		Rooms:         p.directory,
		Timeline:      p.timeline,
		Editor:        p.editor,
		Media:         p.media,
		Adapters:      chatAdapters,
		ConsoleURL:    p.cfg.Server.PublicURL + console.Prefix,
		Notifications: p.notifications.service.ChannelsPostingIn,
		Count:         func(kind, outcome string) { events.WithLabelValues(kind, outcome).Inc() },
		Trouble:       func(err error) { p.log.Warn().Err(err).Msg("a bridge cannot use the database; retrying") },
	})
	waiting := scraped("signalbox_bridge_outbox", "Messages and changes that wait to be sent to a chat service.", p.countBridgeOutbox)
	return []prometheus.Collector{events, waiting}, p.bridges.Start(ctx, p.db.Epoch())
}

func (p *rooms) countBridgeOutbox(ctx context.Context) (waiting float64, err error) {
	bridges, err := p.bridges.List(ctx, room.Platform())
	for _, b := range bridges {
		for _, pair := range b.Pairs {
			waiting += float64(pair.Waiting)
		}
	}
	return waiting, err
}

// runBridges bridges while no other server has replaced this one.
func (p *rooms) runBridges(s *services) func(context.Context) error {
	noteReplaced := func(ctx context.Context) {
		if err := p.bridges.Replaced(context.WithoutCancel(ctx)); err != nil {
			p.log.Warn().Err(err).Msg("cannot record that another server bridges now; restart this one before it takes over again")
		}
	}
	return func(ctx context.Context) error {
		if s.ownership.Replaced() {
			noteReplaced(ctx)
		}
		return s.ownership.While(func(term context.Context) error {
			resume := loop.Idle(p.clock)
			p.bridges.Run(term)
			resume()
			// The server may have taken over again by now, so a term that ends without a shutdown is evidence too.
			if ctx.Err() == nil || s.ownership.Replaced() {
				noteReplaced(ctx)
			}
			return nil
		})(ctx)
	}
}

// runHolds also runs on a server that has been replaced, whose bridges stay behind.
func (p *rooms) runHolds(ctx context.Context) error {
	p.timeline.RunHolds(ctx, p.clock, func(err error) {
		p.log.Warn().Err(err).Msg("cannot withdraw the mentions that wait for a bridge; retrying")
	})
	return nil
}

func (p *rooms) onAppending(tx *store.Tx, r *room.Room, it room.Item) error {
	if err := p.bridges.Appending(tx, r, it); err != nil {
		return err
	}
	return roomnotify.Members(tx, p.notifications.service, r, it)
}

// onRevising is there because the timeline is built before the bridges.
func (p *rooms) onRevising(tx *store.Tx, it room.Item) error { return p.bridges.Revising(tx, it) }

func (p *rooms) onOrderChanged(tx *store.Tx, o room.Order) error {
	return p.bridges.OrderChanged(tx, o)
}

func (p *rooms) bridgeCaughtUp(ctx context.Context, agentNo, roomNo int64) (bool, error) {
	return p.bridges.CaughtUp(ctx, agentNo, roomNo)
}
