package e2e

import (
	"cmp"
	"regexp"
	"strings"

	"signalbox/appliance/notify"
)

// incidentMessage is what a needs_attention rule has delivered.
type incidentMessage struct {
	subject, text, kind        string
	condition, incident, phase string
	cases                      int
}

func (h *hook) incidentMessages() (all []incidentMessage) {
	seen := map[any]bool{}
	for _, m := range h.accepted() {
		data := m["data"].(map[string]any)
		field := func(name string) string {
			text, _ := data[name].(string)
			return text
		}
		if !seen[m["id"]] {
			all = append(all, incidentMessage{m["subject"].(string), m["text"].(string), m["type"].(string),
				field("condition"), field("incident_id"), field("phase"), int(m["collected"].(float64))})
		}
		seen[m["id"]] = true
	}
	return all
}

func (r *conditionRig) caseName() string { return cmp.Or(r.alertsAs, r.row).Name }

// cases counts those of the rig's condition that a receiver was told of, by the phase of the message.
func (r *conditionRig) cases(h *hook, phases ...notify.Phase) (n int) {
	for _, m := range h.incidentMessages() {
		for _, phase := range phases {
			if m.condition == r.caseName() && m.phase == string(phase) {
				n += m.cases
			}
		}
	}
	return n
}

func (r *conditionRig) awaitOpen(h *hook, cases int) {
	r.t.Helper()
	r.until("the catch-all's alert", func() bool { return r.cases(h, notify.Opened, notify.Worse) >= cases })
}

func (r *conditionRig) openCases() int {
	return r.Count(`SELECT count(*) FROM notification_cases WHERE condition = ? AND is_open`, r.caseName())
}

func (r *conditionRig) awaitEnd() {
	r.t.Helper()
	r.until("the end of the cases", func() bool { return r.openCases() == 0 })
}

var wholeID = regexp.MustCompile(` [0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// wantIncidents checks that a receiver has heard once of each case, and after that once of its end.
func (r *conditionRig) wantIncidents(h *hook, cases int) {
	r.t.Helper()
	r.until("the deliveries", func() bool {
		return r.Count(`SELECT count(*) FROM notifications JOIN notification_channels USING (channel_no)
			WHERE state = 'pending' AND (name = 'late' OR name = 'all' AND ?)`, h == r.all) == 0
	})
	wantEnds := cases
	if r.ends == notify.Expired {
		wantEnds = 0
	}
	opened := r.cases(h, notify.Opened, notify.Worse)
	ended := r.cases(h, notify.Phase(notify.Recovered), notify.Phase(notify.Removed))
	if opened != cases || ended != wantEnds || r.cases(h, notify.Phase(r.ends)) != wantEnds {
		r.t.Errorf("want %d cases that end as %s, got %+v", cases, r.ends, h.incidentMessages())
	}
	isOpen := map[string]bool{}
	for _, m := range h.incidentMessages() {
		closes := m.kind == "resolved" || m.kind == "closed"
		if closes && m.condition == r.caseName() && !isOpen[m.incident] {
			r.t.Errorf("the end came before the alert: %+v", m)
		}
		isOpen[m.incident] = true
		firstLine, _, _ := strings.Cut(m.text, "\n")
		if m.condition == r.caseName() && wholeID.MatchString(firstLine) {
			r.t.Errorf("an id in place of a name: %s", firstLine)
		}
	}
	r.t.Logf("%+v", h.incidentMessages())
}
