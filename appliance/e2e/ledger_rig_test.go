package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

// ledgerStep is how far the clock moves at a time, and so the precision of a delay.
const ledgerStep = 10 * time.Second

// A ledger records what happens, and what one channel with a needs_attention rule hears of it.
type ledger struct {
	*conditionRig
	channel   *hook
	entries   []ledgerEntry
	messages  int           // that are among the entries
	elapsed   time.Duration // since the last event
	tolerance time.Duration // of a delay
}

// A ledgerEntry is an event, or the first line of a message with its delay since the last event.
type ledgerEntry struct {
	isEvent bool
	delay   time.Duration
	text    string
}

func (e ledgerEntry) String() string {
	if e.isEvent {
		return "* " + e.text
	}
	return fmt.Sprint(e.delay, " ", e.text)
}

// newLedger starts a server with the default timers, whose clock moves only when the test moves it.
func newLedger(t *testing.T, changes ...func(*config.Config)) *ledger {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		unlimited(c)
		c.Agent.DiskFreeWarning = 0 // or the result would depend on the machine
		for _, change := range changes {
			change(c)
		}
	}))
	return ledgerOf(&conditionRig{Server: s, t: t, advance: s.Clock.Advance}, 2*ledgerStep)
}

func ledgerOf(r *conditionRig, tolerance time.Duration) *ledger {
	l := &ledger{conditionRig: r, channel: newHook(r.t), tolerance: tolerance}
	id := r.create("/notifications/channels", fields{"name": "phone", "kind": "webhook", "settings": fields{"url": l.channel.URL}})
	var rules []struct{ ID string }
	r.Do("GET", "/projects/default/notifications/rules", nil, http.StatusOK, &rules)
	if len(rules) == 0 {
		r.create("/notifications/rules", fields{"name": "on-call", "trigger": "needs_attention", "channels": []string{id}})
	}
	return l
}

// note records an event, from which the next delays count.
func (l *ledger) note(event string) {
	l.entries, l.elapsed = append(l.entries, ledgerEntry{isEvent: true, text: event}), 0
}

// wait lets time pass, and records the messages.
func (l *ledger) wait(d time.Duration) {
	for ; d > 0; d -= ledgerStep {
		l.pass(ledgerStep)
		l.listen(ledgerStep)
	}
}

// listen records the messages of the time that has just passed.
func (l *ledger) listen(passed time.Duration) {
	l.elapsed += passed
	l.Eventually("the deliveries", func() bool {
		var pending shape.Page[struct{}]
		l.Do("GET", "/projects/default/notifications?state=pending", nil, http.StatusOK, &pending)
		return len(pending.Items) == 0
	})
	all := l.channel.incidentMessages()
	for _, m := range all[l.messages:] {
		firstLine, _, _ := strings.Cut(m.text, "\n")
		l.entries = append(l.entries, ledgerEntry{delay: l.elapsed, text: firstLine})
	}
	l.messages = len(all)
}

// want compares the entries with the lines of a row.
func (l *ledger) want(row string) {
	l.t.Helper()
	lines := strings.Split(strings.TrimSpace(row), "\n")
	isSame := len(lines) == len(l.entries)
	var got strings.Builder
	for i, e := range l.entries {
		isSame = isSame && l.matches(e, strings.TrimSpace(lines[i]))
		fmt.Fprintf(&got, "\n\t%s", e)
	}
	if !isSame {
		l.t.Errorf("got:%s\nwant:%s", &got, row)
	}
}

func (l *ledger) matches(e ledgerEntry, line string) bool {
	if e.isEvent {
		return line == e.String()
	}
	word, text, _ := strings.Cut(line, " ")
	delay, err := time.ParseDuration(word)
	return err == nil && (e.delay-delay).Abs() <= l.tolerance && hasParts("^"+e.text+"$", "^"+text+"$")
}
