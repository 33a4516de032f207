package sample

import (
	"time"

	"signalbox/transport/sim/shop"
)

// FillFailures adds a bad day to FillTasks: twenty groups fail in all, and one has just recovered.
func (s *Shop) FillFailures() {
	s.t.Helper()
	now := s.now()
	var events []shop.Event
	for i, name := range []string{"crm.sync_contact", "shipping.buy_label", "shop.webhook", "tax.quote", "pdf.render_invoice", "fraud.score",
		"sms.send_code", "feeds.export", "prices.refresh", "reviews.moderate", "carts.remind", "coupons.expire", "ledger.post",
		"returns.approve", "sitemap.build", "geo.locate", "stats.roll_up", "gifts.activate"} {
		for n := range max(1, 48/(i+1)-i) {
			at := now.Add(-time.Duration(3+7*i+19*n) * time.Minute)
			events = append(events, s.failing(defaultTask(name, 2, time.Second), []shop.Exception{shop.Refused, shop.NoAddress, shop.Deadlock}[i%3], at).Events()...)
		}
	}
	fixed := defaultTask("orders.notify_warehouse", 2, time.Second)
	for n := range 12 {
		at := now.Add(-time.Duration(40-n) * time.Minute)
		events = append(events, s.failing(fixed, shop.Refused, at).Events()...)
		events = append(events, s.run(fixed, at.Add(20*time.Minute)).Events()...)
	}
	s.web.report(events)
}
