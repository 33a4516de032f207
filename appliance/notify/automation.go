package notify

import (
	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// Said is what an automation rule has to say.
type Said struct {
	Project       access.Project // number, id, slug and whether it is active
	RuleID        uuid.UUID
	RuleName      string
	Title, Detail string
	FailureID     string   // of the failure group that it is about; may be empty
	Channels      []string // ids of the rule's own
}

func (m *Said) links() map[string]string {
	links := map[string]string{"automation_rule_id": m.RuleID.String(), "automation_rule": m.RuleName}
	if m.FailureID != "" {
		links["failure_id"] = m.FailureID
	}
	return links
}

// ChannelNames returns the names of a project's channels by their ids.
func (s *Service) ChannelNames(tx store.Reader, projectNo int64) (map[string]string, error) {
	channels, err := listChannels(tx, projectNo)
	names := make(map[string]string, len(channels))
	for _, c := range channels {
		names[c.ID.String()] = c.Name
	}
	return names, err
}

// Tell puts a message of an automation rule into the outbox of a channel, inside the caller's transaction. NotFound when the
// channel is gone; Conflict when it is off or full.
func (s *Service) Tell(tx *store.Tx, channel uuid.UUID, m Said) error {
	id, err := newID()
	if err != nil {
		return err
	}
	p, now, title := m.Project, tx.Now().UTC(), oneLine(cut(m.Title, maxTitle))
	b := body{SchemaVersion: 1, ID: id.String(), Type: string(Automation), Project: bodyRef{p.ID.String(), p.Slug}, Collected: 1,
		Subject: cut("["+p.Slug+"] "+title, maxSubject), Name: m.RuleName, Detail: cut(m.Detail, maxDetail), Data: m.links(),
		Timestamp: now, FirstAt: now, LastAt: now, URL: s.link(Page(Automation, p.Slug, m.links()))}
	b.Text = words(title, &b)
	_, err = s.queue(tx, &p, channel, id, &b)
	return err
}

// AutomationStopped collects an automation rule that its circuit breaker has stopped.
func (s *Service) AutomationStopped(tx *store.Tx, m Said) error {
	return s.Collect(tx, Occurrence{ProjectNo: m.Project.No, Trigger: AutomationStopped, Name: m.RuleName, GroupKey: m.RuleID.String(),
		Title: m.Title, Detail: m.Detail, At: tx.Now(), Links: m.links(), SentTo: m.Channels})
}

// SetAutomation has the automation rules see every occurrence. watches reports whether one of them may want a trigger. It must be
// called before the first Collect.
func (s *Service) SetAutomation(watches func(trigger string) bool, see func(*store.Tx, Occurrence) error) {
	s.automates, s.automation = watches, see
}

// automate leaves out what only admins or a room's members may know, because all readers of a project see its automation runs.
func (s *Service) automate(tx *store.Tx, o *Occurrence) error {
	if s.automation == nil || o.AdminOnly || o.CatchAllsOnly || o.hasOutlasted {
		return nil
	}
	if o.RoomID != uuid.Nil {
		public, err := isPublicRoom(tx, o.RoomID)
		if err != nil || !public {
			return err
		}
	}
	shown := *o
	shown.Title = oneLine(cut(o.Title, maxTitle))
	return s.automation(tx, shown)
}
