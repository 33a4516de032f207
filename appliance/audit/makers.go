package audit

import (
	"cmp"
	"encoding/json"

	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// makerEffect is what an act means for the record of who set its target up.
type makerEffect int

const (
	creates makerEffect = iota + 1
	changes
	rekeys  // gives the target a key in place of the last one, whose maker has nothing to do with it any more
	accepts // an invitation: its maker has given access to whoever acts
	ends
)

// makerEffects lists the acts that set up something which acts later. Every such act is audited in its own transaction, so
// recording its maker here leaves no path of a plane out. Package maker reads the record.
var makerEffects = map[string]makerEffect{
	"api_key.created": creates, "registration_key.created": creates,
	"agent.token.minted": creates, "agent.token.revoked": ends,
	"notification.channel.created": creates, "notification.channel.updated": changes, "notification.channel.deleted": ends,
	"notification.rule.created": creates, "notification.rule.updated": changes, "notification.rule.deleted": ends,
	"broker.created": creates, "broker.updated": changes, "broker.deleted": ends,
	"rule.created": creates, "rule.updated": changes, "rule.reset": changes, "rule.deleted": ends,
	"schedule.created": creates, "schedule.updated": changes, "schedule.enabled": changes, "schedule.deleted": ends,
	"command.bulk_retry.resumed": changes, "archive.batch.resume": changes,
	// The record of a removed policy stays, since its jobs may go on.
	"archive.policy.create": creates, "archive.policy.update": changes, "archive.policy.enable": changes,
	"route.create": creates, "route.remove": ends,
	"room_agent.registered": rekeys, "room_agent.rotated": rekeys, "room_agent.deleted": ends,
	"bridge.created": creates, "bridge.updated": changes, "bridge.paired": changes, "bridge.deleted": ends,
	"invitation.created": creates, "invitation.accepted": accepts, "invitation.revoked": ends,
	"person.created": creates, "person.enabled": changes, "person.role.changed": changes,
	"person.password.set": changes, "person.password_link.created": changes, "person.sso.linked": changes,
	"membership.granted": changes, "membership.updated": changes,
}

// noteMaker keeps what a row says about who set something up, for longer than the row itself is kept.
func noteMaker(tx *store.Tx, r *Row) error {
	effect := makerEffects[r.Action]
	if effect == 0 || r.Outcome != Allow {
		return nil
	}
	target, err := uuid.Parse(optional.Value(r.TargetID))
	if err != nil {
		return nil // nothing that could be listed
	}
	by := optional.Value(r.UserID)
	switch effect {
	case accepts:
		if person, err := uuid.Parse(by); err == nil {
			if err := copyMakers(tx, target, person, r); err != nil {
				return err
			}
		}
		return deleteMakers(tx, target)
	case ends:
		return deleteMakers(tx, target)
	case rekeys:
		if err := deleteMakers(tx, target); err != nil {
			return err
		}
		// The row of an agent that registers itself names its owner as the user.
		var through struct {
			Key string `json:"registration_key_id"`
		}
		if json.Unmarshal(r.Metadata, &through) == nil {
			by = cmp.Or(through.Key, by)
		}
	}
	return putMaker(tx, target, by, effect != changes, r)
}
