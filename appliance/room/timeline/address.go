package timeline

import (
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// meantBy lists the agents that a text means, before their policies are asked. Those whose order is struck out are listed as
// quoted instead. So are those that have a runner and are mentioned only inside code or a quote; for other clients the protocol counts
// such a mention (rooms D.8).
func meantBy(tx store.Reader, cast *room.Cast, body string, held map[int64]string) (meant, quoted []int64, err error) {
	anywhere := room.ReadMentions(body)
	if anywhere.Nobody() && cast.Room.Channel != room.ChannelDirect {
		return nil, nil, nil
	}
	inProse := room.ReadMentions(room.OwnWords(body))
	for i := range cast.Members {
		m := &cast.Members[i]
		no := m.Agent.No
		if !room.Addressed(cast.Room.Channel, anywhere, m, held[no]) {
			continue
		}
		isQuoted := room.StrikesOut(body, m, held[no])
		if !isQuoted && !room.Addressed(cast.Room.Channel, inProse, m, held[no]) {
			if isQuoted, err = hasRunner(tx, no); err != nil {
				return nil, nil, err
			}
		}
		if isQuoted {
			quoted = append(quoted, no)
		} else {
			meant = append(meant, no)
		}
	}
	return meant, quoted, nil
}

// readAddressees finds what address needs from the database.
func (s *scene) readAddressees(tx store.Reader, d Draft, held map[int64]string) error {
	meant, quoted, err := meantBy(tx, s.cast, d.Body, held)
	s.quoted = quoted
	switch {
	case err != nil || len(meant) > 0:
	case d.Relay.ToColleague:
		err = s.readObjectionToOrder(tx, d)
	default:
		err = s.readFollowUp(tx, d)
	}
	if err != nil {
		return err
	}
	return s.readRemarks(tx, d, meant, held)
}

// address is room.Address with the rules of runners.
func (s *scene) address(it room.Item, held map[int64]string) room.Addressing {
	if s.follower == 0 {
		a := room.Address(s.cast, it, s.actor, held)
		for _, no := range s.quoted {
			delete(a.Addressed, no)
		}
		a.Refused = slices.DeleteFunc(a.Refused, func(no int64) bool { return slices.Contains(s.quoted, no) })
		return a
	}
	a := &memberOf(s.cast, s.follower).Agent
	if !a.Policy.Admits(&s.cast.Room, s.actor, a) {
		return room.Addressing{Refused: []int64{s.follower}}
	}
	return room.Addressing{Addressed: map[int64]bool{s.follower: true}}
}

// senderOf is the sender of an item, as far as policies look at it.
func senderOf(cast *room.Cast, it room.Item) room.Actor {
	id, _ := uuid.Parse(it.SenderID) // the platform has none
	sender := room.Actor{Kind: it.SenderKind, No: it.SenderNo, ID: id, Name: it.SenderName}
	m := memberOf(cast, it.SenderNo)
	if it.SenderKind == room.KindPerson {
		sender.OwnerNo = it.SenderNo
	} else if m != nil {
		sender.OwnerNo = m.Agent.OwnerNo
	}
	return sender
}

// addressEdit addresses the agents that a user's edited message means for the first time, and reports whether there are any.
func (t *Timeline) addressEdit(tx *store.Tx, it room.Item, oldBody string, d Delay) (bool, error) {
	isMember, err := hasPerson(tx, it.RoomNo, it.SenderNo)
	if err != nil {
		return false, err
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil {
		return false, err
	}
	held := t.presence.RoleHolders(it.RoomNo)
	before, _, err := meantBy(tx, cast, oldBody, held)
	if err != nil {
		return false, err
	}
	if err := insertPastRecipients(tx, it, before); err != nil || !isMember || it.SenderKind != room.KindPerson {
		return false, err
	}
	meant, _, err := meantBy(tx, cast, it.Body, held)
	if err != nil {
		return false, err
	}
	added := map[int64]bool{}
	for _, no := range meant {
		isNew, err := insertRecipient(tx, it.No, no)
		if err != nil {
			return false, err
		}
		if isNew {
			added[no] = true
		}
	}
	if len(added) == 0 {
		return false, nil
	}
	s := &scene{cast: cast, actor: senderOf(cast, it), root: rootOf(it), writtenAt: d.WrittenAt}
	objected, err := t.takeBackByEdit(tx, s, it.Body, d, added, held)
	if err != nil {
		return false, err
	}
	withheld, err := t.withhold(tx, s, d, added, held)
	if err != nil {
		return false, err
	}
	if s.spot, err = spotOf(tx, it.RoomNo); err != nil {
		return false, err
	}
	if _, err := t.answer(tx, s, it, append(objected, withheld...)); err != nil {
		return false, err
	}
	if err := t.postInThreads(tx, it.RoomNo, s.otherThreads); err != nil {
		return false, err
	}
	return t.deliverEdit(tx, s, it, slices.DeleteFunc(meant, func(no int64) bool { return !added[no] }))
}

// deliverEdit queues the message itself for runners. Other clients have had its event, so a notice addresses them. It does not
// quote the text, which must stay erasable.
func (t *Timeline) deliverEdit(tx *store.Tx, s *scene, it room.Item, to []int64) (bool, error) {
	cast, sender := s.cast, s.actor
	audience := feed.Audience{Flagged: map[int64]bool{}}
	var admitted, refused []int64
	names := ""
	for _, no := range to {
		a := &memberOf(cast, no).Agent
		if !a.Policy.Admits(&cast.Room, sender, a) {
			refused = append(refused, a.No)
			continue
		}
		runner, err := hasRunner(tx, a.No)
		if err != nil {
			return false, err
		}
		if !runner {
			audience.Flagged[a.No] = true
		}
		admitted = append(admitted, a.No)
		names += " @" + a.Name
	}
	if _, err := t.answer(tx, s, it, refusals(cast, refused, sender)); err != nil || len(admitted) == 0 {
		return false, err
	}
	if err := insertRuns(tx, it, admitted); err != nil {
		return false, err
	}
	body := fmt.Sprintf("%s added%s to their message.", it.SenderName, names)
	if len(audience.Flagged) > 0 {
		body += fmt.Sprintf(" Read message %s in this thread and answer it.", it.ID)
	}
	root := rootOf(it)
	_, err := t.Append(tx, cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: body,
		ThreadNo: root.no, ThreadID: root.id, Automatic: true}, audience)
	return true, err
}
