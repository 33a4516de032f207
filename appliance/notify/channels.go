package notify

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	maxName     = 100
	maxChannels = 50  // of a project
	maxRules    = 100 // of a project
)

// NewChannel asks for a channel.
type NewChannel struct {
	Name      string
	Kind      Kind
	Settings  Settings
	IsEnabled bool
	AddsRule  bool // the default rule, if the project has no channel or rule yet
}

// ChannelPatch changes some fields of a channel.
type ChannelPatch struct {
	Name      access.Change[string]
	IsEnabled access.Change[bool]
	Settings  access.Change[Settings]
	Keep      []string // names of the stored settings that stay where Settings leaves them empty
}

// Made is a channel that was created or changed, with what is told this once.
type Made struct {
	Channel Channel
	Rule    *Rule // the default rule, if it was added
	Checked
}

func checkName(s string) error {
	if n := utf8.RuneCountInString(s); n < 1 || n > maxName {
		return fault.Field("name", "must have 1..%d characters", maxName)
	}
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) || strings.TrimSpace(s) != s {
		return fault.Field("name", "must not hold control characters, nor begin or end with a space")
	}
	return nil
}

// settle checks settings and seals them into the channel.
func (s *Service) settle(ctx context.Context, who access.Principal, m *Made, settings Settings) error {
	kind, err := s.kindOf(&m.Channel)
	if err != nil {
		return err
	}
	if settings == nil {
		return fault.Field("settings", "must be those of the channel's kind %s", kind.Name)
	}
	settings = maps.Clone(settings) // Check fills in defaults
	if m.Checked, err = kind.Check(settings); err != nil {
		return err
	}
	if kind.Guard != nil {
		if err := kind.Guard.Resolve(ctx, who, settings); err != nil {
			return err
		}
	}
	m.Channel.Target = cut(kind.Target(settings), 500)
	m.Channel.Sealed, err = kind.seal(s.box, m.Channel.ID, settings)
	return err
}

// CreateChannel makes a channel. Invalid for a bad field, Conflict for a taken name or too many channels.
func (s *Service) CreateChannel(ctx context.Context, who access.Principal, projectNo int64, n NewChannel) (Made, error) {
	if err := checkName(n.Name); err != nil {
		return Made{}, err
	}
	id := uuid.New()
	m := Made{Channel: Channel{ID: id, ProjectNo: projectNo, Name: n.Name, Kind: n.Kind, IsEnabled: n.IsEnabled, SettingsBy: who.ID}}
	if err := s.settle(ctx, who, &m, n.Settings); err != nil {
		return Made{}, err
	}
	err := s.st.Update(ctx, "create notification channel", func(tx *store.Tx) error {
		all, err := listChannels(tx, projectNo)
		if err != nil {
			return err
		}
		if len(all) >= maxChannels {
			return fault.New(fault.Conflict, "a project has at most %d notification channels", maxChannels)
		}
		m.Channel.CreatedAt, m.Channel.UpdatedAt = tx.Now(), tx.Now()
		if err := insertChannel(tx, m.Channel); err != nil {
			return taken(err, "channel", n.Name)
		}
		if err := s.adopt(ctx, tx, who, &m.Channel); err != nil {
			return err
		}
		tx.Hint(s.ledger.changed)
		err = s.record(tx, who, "notification.channel.created", projectNo, "notification_channel", id,
			map[string]any{"name": n.Name, "kind": n.Kind, "target": m.Channel.Target})
		if err != nil || !n.AddsRule || len(all) > 0 {
			return err
		}
		return s.addDefaultRule(tx, who, &m)
	})
	return m, err
}

// UpdateChannel changes a channel. Turning it off gives up what waits for it. Errors as of CreateChannel, and NotFound.
func (s *Service) UpdateChannel(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID, p ChannelPatch) (Made, error) {
	before, err := s.Channel(ctx, projectNo, id)
	if err != nil {
		return Made{}, err
	}
	m := Made{Channel: before}
	next := amended{settings: p.Settings.To}
	keeps := p.Settings.Set && len(p.Keep) > 0
	if keeps {
		next, err = s.amend(who, &before, p.Settings.To, p.Keep)
		if err != nil {
			return Made{}, err
		}
	}
	if p.Settings.Set { // sealed outside the transaction; the kind never changes
		if err := s.settle(ctx, who, &m, next.settings); err != nil {
			return Made{}, err
		}
		m.Warnings = append(m.Warnings, next.warnings()...)
	}
	if p.Name.Set {
		if err := checkName(p.Name.To); err != nil {
			return Made{}, err
		}
	}
	err = s.st.Update(ctx, "change notification channel", func(tx *store.Tx) error {
		c, err := selectChannel(tx, projectNo, id)
		if err != nil {
			return fault.Named(err, "notification channel")
		}
		if keeps && !bytes.Equal(c.Sealed, before.Sealed) {
			return fault.New(fault.Conflict, "the settings of channel %s have just been changed; try again", c.Name)
		}
		var fields []string
		wasOn := c.IsEnabled
		change(&fields, "name", p.Name, &c.Name)
		change(&fields, "is_enabled", p.IsEnabled, &c.IsEnabled)
		if p.Settings.Set {
			c.Sealed, c.Target, fields = m.Channel.Sealed, m.Channel.Target, append(fields, "settings")
			if !next.keepsOwner {
				c.SettingsBy = who.ID
			}
			if err := s.adopt(ctx, tx, who, &c); err != nil {
				return err
			}
		}
		c.UpdatedAt = tx.Now()
		c.LastDied, err = lastDied(tx, c.No)
		if err != nil {
			return err
		}
		m.Channel = c
		if len(fields) == 0 {
			return nil
		}
		if onlyDisables := len(fields) == 1 && p.IsEnabled.Set && !c.IsEnabled; !onlyDisables {
			if err := s.mayChange(tx, who, &c); err != nil {
				return err
			}
		}
		if err := updateChannel(tx, c); err != nil {
			return taken(err, "channel", c.Name)
		}
		if wasOn && !c.IsEnabled {
			tx.Hint(s.wakeDue) // for those who wait for a message
			tx.Hint(s.ledger.eventsChanged)
			if err := endPending(tx, c.No, "the channel was disabled"); err != nil {
				return err
			}
		}
		if p.Settings.Set || p.IsEnabled.Set { // what kept messages from arriving may be over
			if err := s.resume(tx, c.No); err != nil {
				return err
			}
			m.Channel.Failures, m.Channel.RetryAt = 0, time.Time{}
		}
		tx.Hint(s.ledger.changed)
		return s.record(tx, who, "notification.channel.updated", projectNo, "notification_channel", id,
			map[string]any{"name": c.Name, "fields": fields, "target": c.Target})
	})
	return m, err
}

// DeleteChannel removes a channel with its messages and its default rule. Other rules stay, even if they now notify nobody.
func (s *Service) DeleteChannel(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID) error {
	return s.st.Update(ctx, "delete notification channel", func(tx *store.Tx) error {
		c, err := selectChannel(tx, projectNo, id)
		if err != nil {
			return fault.Named(err, "notification channel")
		}
		if err := deleteChannel(tx, c.No); err != nil {
			return err
		}
		tx.Hint(s.ledger.changed)
		return s.record(tx, who, "notification.channel.deleted", projectNo, "notification_channel", id, map[string]any{"name": c.Name})
	})
}

// Channels lists the channels of a project by name.
func (s *Service) Channels(ctx context.Context, projectNo int64) (out []Channel, err error) {
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		out, err = listChannels(tx, projectNo)
		for i := 0; err == nil && i < len(out); i++ {
			out[i].LastDied, err = lastDied(tx, out[i].No)
		}
		return err
	})
	return out, err
}

// Channel finds one.
func (s *Service) Channel(ctx context.Context, projectNo int64, id uuid.UUID) (Channel, error) {
	c, err := store.Get(ctx, s.st, func(tx store.Reader) (Channel, error) { return selectChannel(tx, projectNo, id) })
	return c, fault.Named(err, "notification channel")
}

// taken words the Conflict of a unique name.
func taken(err error, what, name string) error {
	if fault.Is(err, fault.Conflict) {
		return fault.Wrap(fault.Conflict, err, "name: there is a notification %s %q already", what, name).With("field", "name")
	}
	return err
}

// amended is new settings together with the stored ones that they keep.
type amended struct {
	settings Settings
	removed  []string // names of the stored settings that are neither kept nor given

	// keepsOwner is set if the destination is the stored one. Ownership decides what a channel is sent, so nobody takes it by
	// changing a detail of a destination that they have not seen.
	keepsOwner bool
}

// amend fills the empty settings that keep names from the stored ones.
func (s *Service) amend(who access.Principal, c *Channel, given Settings, keep []string) (amended, error) {
	kind, err := s.kindOf(c)
	if err != nil {
		return amended{}, err
	}
	if slices.ContainsFunc(keep, func(name string) bool { return utf8.RuneCountInString(name) > maxName }) {
		return amended{}, fault.Field("keep_settings", "must have names of at most %d characters", maxName)
	}
	keep = slices.DeleteFunc(slices.Clone(keep), given.Has)
	stored, err := s.settingsToKeep(who, kind, c)
	if err != nil && slices.ContainsFunc(kind.Fields, func(f Field) bool { return f.IsNeeded() && slices.Contains(keep, f.Name) }) {
		return amended{}, err
	}
	if err != nil { // the new ones can stand alone
		return amended{settings: given}, nil
	}
	kept := maps.Clone(stored)
	maps.DeleteFunc(kept, func(name string, _ any) bool { return !slices.Contains(keep, name) })
	a := amended{settings: Settings{}, keepsOwner: kept.Has(kind.Fields[0].Name)}
	maps.Copy(a.settings, given)
	maps.Copy(a.settings, kept)
	if kind.Keep != nil {
		if err := kind.Keep(stored, kept, a.settings); err != nil {
			return amended{}, err
		}
	}
	return a.withRemovals(kind, stored), nil
}

// withRemovals notes what is lost, apart from settings that only return to their default.
func (a amended) withRemovals(kind *ChannelKind, stored Settings) amended {
	filled := maps.Clone(a.settings)
	_, _ = kind.Check(filled) // a refusal comes when the settings are sealed
	for _, f := range kind.Fields {
		if stored.Has(f.Name) && !filled.Has(f.Name) {
			a.removed = append(a.removed, f.Name)
		}
	}
	return a
}

func (a amended) warnings() []string {
	if len(a.removed) == 0 {
		return nil
	}
	return []string{"these settings were removed: " + strings.Join(a.removed, ", ")}
}

// settingsToKeep opens the settings for their owner and for admins of the whole server. Anybody else could put the owner's
// password to a use of their own.
func (s *Service) settingsToKeep(who access.Principal, kind *ChannelKind, c *Channel) (Settings, error) {
	if who.ID != c.SettingsBy && access.MayGiveMembership(who, access.Admin, nil) != nil {
		return nil, fault.New(fault.Forbidden, "somebody else entered the settings of channel %s; enter all of them to replace theirs", c.Name)
	}
	stored, ok := kind.open(s.box, c)
	if !ok {
		return nil, fault.New(fault.Conflict, "the stored settings of channel %s cannot be read; enter all of them again", c.Name)
	}
	return stored, nil
}
