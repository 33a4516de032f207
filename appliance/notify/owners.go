package notify

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// OwnerlessRule is a catch-all that has lost an owner, and with that everything beyond its project.
type OwnerlessRule struct {
	RuleID   uuid.UUID
	RuleName string
	Itself   bool      // the rule has lost its own
	Channels []Channel // that have lost theirs
}

// Ownerless lists those of a project.
func (s *Service) Ownerless(tx store.Reader, projectNo int64) (found []OwnerlessRule, err error) {
	for _, r := range s.index.current()[indexKey{projectNo, NeedsAttention}] {
		x := OwnerlessRule{RuleID: r.RuleID, RuleName: r.RuleName}
		x.Itself, err = hasLeft(tx, r.MadeBy)
		if err != nil {
			return nil, err
		}
		for _, c := range r.Channels {
			if c.SettingsBy == "" { // an old channel goes by the rule's owner
				continue
			}
			left, err := hasLeft(tx, c.SettingsBy)
			if err != nil {
				return nil, err
			}
			if left {
				x.Channels = append(x.Channels, c)
			}
		}
		if x.Itself || len(x.Channels) > 0 {
			found = append(found, x)
		}
	}
	return found, nil
}

func hasLeft(tx store.Reader, owner string) (bool, error) {
	_, err := access.PrincipalByID(tx, owner)
	if isGone(err) {
		return true, nil
	}
	return false, err
}

// CanBeTakenOver is false for e-mail. An admin's mail server carries password resets, so nobody may vouch for one unseen.
func (c *Channel) CanBeTakenOver() bool { return c.Kind != "email" }

// takeOverChannels makes somebody the owner of those of a rule's channels that have lost theirs.
// No other edit does this, since such a channel may lead to whoever has left.
func (s *Service) takeOverChannels(tx *store.Tx, who access.Principal, r *Rule) error {
	for _, id := range r.Channels {
		c, err := selectChannel(tx, r.ProjectNo, id)
		if err != nil {
			return err
		}
		left, err := hasLeft(tx, cmp.Or(c.SettingsBy, who.ID))
		if err != nil {
			return err
		}
		if !left || !c.CanBeTakenOver() {
			continue
		}
		if err := s.mayChange(tx, who, &c); err != nil {
			return err
		}
		c.SettingsBy, c.UpdatedAt = who.ID, tx.Now()
		if err := updateChannel(tx, c); err != nil {
			return err
		}
		if err := s.resendLost(tx, c.No); err != nil {
			return err
		}
		err = s.record(tx, who, "notification.channel.updated", r.ProjectNo, "notification_channel", id,
			map[string]any{"name": c.Name, "fields": []string{"owner"}, "target": c.Target})
		if err != nil {
			return err
		}
	}
	return nil
}
