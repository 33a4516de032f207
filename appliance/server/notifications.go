package server

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"signalbox/appliance/notify"
	"signalbox/appliance/roomnotify"
	"signalbox/transport/notifysend"
)

// notifications is the plane that tells people what happened. The transactions of the other planes collect its causes.
type notifications struct {
	*base
	service *notify.Service
	sender  *notifysend.Sender
	toUsers *notifysend.Sender
	toRooms roomnotify.Channel // set when that plane is built
}

func buildNotifications(_ context.Context, b *base, s *services) (plane, error) {
	m := newNotifyMetrics(b.logOf("notify"))
	p := &notifications{base: b}
	p.sender = notifysend.New(notifysend.Options{Version: b.version, Clock: b.clock, Dial: b.dialer()})
	p.toUsers = notifysend.New(notifysend.Options{Version: b.version, Clock: b.clock, Dial: b.dialer(), PublicOnly: !b.cfg.Room.NotifyPrivateAddresses})
	// The listener's address would be a dead link on the phone that gets the message.
	consoleURL := ""
	if public := b.cfg.Server.PublicURL; public != "" {
		consoleURL = public + "/console"
	}
	kinds := append(p.sender.Kinds(), p.toRooms.Kind())
	p.service = notify.New(b.db, b.db.Upkeep(), kinds, b.sealer, b.auditLog, b.hub, notify.Options{
		ConsoleURL: consoleURL,
		Grace:      b.cfg.Agent.OfflineAlertGrace.Std(),
		Clock:      b.clock,
		Observer:   m,
		Redactor:   b.redactor,
		UserKinds:  p.toUsers.Kinds(),
	})
	waiting := scraped("signalbox_notifications_pending", "Notifications that wait to be sent.", p.service.Waiting)
	s.notifications = p
	return plane{
		metrics: []prometheus.Collector{m.sent, m.tries, waiting},
		runners: []runner{{"notifications", p.service.Run}},
		workers: []worker{{"notification retention", retentionEvery, b.pruning.Guard(p.prune)}},
		prepare: p.prepare,
		close:   p.close,

		rehearsable: true,
	}, nil
}

// prepare reads the rules. It comes last, when nothing has been collected yet.
func (p *notifications) prepare(ctx context.Context) error {
	resealed, unreadable, err := p.service.Start(ctx)
	if err != nil {
		return fmt.Errorf("notification rules: %w", err)
	}
	if resealed > 0 {
		p.log.Info().Int("channels", resealed).Msg("notification channels are now encrypted with the current master secret")
	}
	if unreadable > 0 {
		p.log.Error().Int("channels", unreadable).Msg("notification channels cannot be decrypted with the current master secret: " +
			"add the old one to the previous secrets, or set their settings again")
	}
	return nil
}

func (p *notifications) prune(ctx context.Context) (int, error) {
	return p.service.Prune(ctx, p.daysAgo(p.cfg.Agent.NotificationRetentionDays))
}

// notifyGrace bounds the wait for the last messages at the end.
const notifyGrace = 10 * time.Second

// close waits for messages that are on their way and are in no outbox.
func (p *notifications) close(context.Context) {
	ctx, cancel := context.WithTimeout(context.Background(), notifyGrace)
	defer cancel()
	p.service.WaitDirect(ctx)
	p.sender.Close()
	p.toUsers.Close()
}

// notifyMetrics observes the notifications.
type notifyMetrics struct {
	log   zerolog.Logger
	sent  *prometheus.CounterVec
	tries *prometheus.CounterVec
}

func newNotifyMetrics(log zerolog.Logger) *notifyMetrics {
	return &notifyMetrics{
		log:   log,
		sent:  counter("z4j_notifications_sent_total", "Notifications that a receiver accepted, by the kind of channel.", "channel"),
		tries: counter("signalbox_notification_attempts_total", "Attempts to send a notification: sent, failed (tried again) or dead (given up).", "channel", "outcome"),
	}
}

// NotificationTried implements notify.Observer.
func (m *notifyMetrics) NotificationTried(kind notify.Kind, outcome string) {
	m.tries.WithLabelValues(string(kind), outcome).Inc()
	if outcome == notify.OutcomeSent {
		m.sent.WithLabelValues(string(kind)).Inc()
	}
}

// NotifyTrouble implements notify.Observer.
func (m *notifyMetrics) NotifyTrouble(what string, err error) {
	m.log.Warn().Err(err).Str("what", what).Msg("notification processing failed; retrying")
}
