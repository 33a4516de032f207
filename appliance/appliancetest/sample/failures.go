package sample

import "time"

// FillFailures adds a bad day to FillTasks: twenty groups fail in all, and one has just recovered.
func (s *Shop) FillFailures() {
	s.t.Helper()
	now := s.now()
	var events []object
	for i, name := range []string{"crm.sync_contact", "shipping.buy_label", "shop.webhook", "tax.quote", "pdf.render_invoice", "fraud.score",
		"sms.send_code", "feeds.export", "prices.refresh", "reviews.moderate", "carts.remind", "coupons.expire", "ledger.post",
		"returns.approve", "sitemap.build", "geo.locate", "stats.roll_up", "gifts.activate"} {
		for n := range max(1, 48/(i+1)-i) {
			at := now.Add(-time.Duration(3+7*i+19*n) * time.Minute)
			events = append(events, s.failing(task{name, "default", workers[:2], time.Second}, []exception{refused, noAddress, deadlock}[i%3], at).events()...)
		}
	}
	fixed := task{"orders.notify_warehouse", "default", workers[:2], time.Second}
	for n := range 12 {
		at := now.Add(-time.Duration(40-n) * time.Minute)
		events = append(events, s.failing(fixed, refused, at).events()...)
		events = append(events, s.run(fixed, at.Add(20*time.Minute)).events()...)
	}
	s.web.report(events)
}
