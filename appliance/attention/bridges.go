package attention

import (
	"cmp"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/bridge"
)

// connectionOf names the case of a bridge's connection.
func connectionOf(b *bridge.Bridge) notify.CaseID { return partOf(b, "connection") }

func pairOf(b *bridge.Bridge, p *bridge.Pair) notify.CaseID { return partOf(b, p.Room.ID.String()) }

func partOf(b *bridge.Bridge, part string) notify.CaseID {
	id := caseOf(condition.BridgeFailing, b.ID)
	id.Key += "-" + part
	return id
}

// bridges lists a bridge once. Its connection and each of its pairs are cases.
func (v survey) bridges() error {
	all, err := bridge.All(v.tx)
	for i := range all {
		if all[i].IsFailing() {
			v.failingBridge(&all[i])
		}
	}
	return err
}

// failingBridge gives names and errors, which can name private channels, only to admins of rooms.
func (v survey) failingBridge(b *bridge.Bridge) {
	entry := Concern{ID: b.ID, Name: human.ShortID(b.ID.String())}
	var firstError string
	if b.Error != "" {
		entry.Since, firstError = b.FailingSince, b.Error
		v.addCase(condition.BridgeFailing, connectionCase(b))
	}
	for i := range b.Pairs {
		if p := &b.Pairs[i]; p.Error != "" {
			entry.Since, firstError = cmp.Or(entry.Since, p.FailingSince), cmp.Or(firstError, p.Error)
			v.addCase(condition.BridgeFailing, pairCase(b, p))
		}
	}
	if by := v.query.InRooms; by != nil && by.Admin && !by.PublicOnly {
		entry.Name, entry.Detail = b.Name, firstError
	}
	v.addEntry(condition.BridgeFailing, entry)
}

func connectionCase(b *bridge.Bridge) Concern {
	c := Concern{Key: connectionOf(b).Key, ID: b.ID, Since: b.FailingSince}
	c.links = map[string]string{"bridge_id": b.ID.String()}
	c.adminScope = "rooms"
	c.adminWording = &notify.Wording{Title: "chat bridge " + b.Name + " is failing: " + b.Error, Name: b.Name,
		Plural: condition.BridgeFailing.Plural, Detail: "No message crosses it until it connects again.", Next: condition.BridgeFailing.Remedy,
		AllClear: "chat bridge " + b.Name + " works again"}
	return c
}

func pairCase(b *bridge.Bridge, p *bridge.Pair) Concern {
	c := Concern{Key: pairOf(b, p).Key, ID: b.ID, Since: p.FailingSince}
	c.links = map[string]string{"bridge_id": b.ID.String()}
	problem := " has lost the channel of "
	if !p.Broken {
		problem = " cannot send the messages of "
		c.causes, c.sharesCause = []notify.CaseID{connectionOf(b)}, true
	}
	c.group = b.ID.String() + problem
	unnamed := "chat bridge " + human.ShortID(b.ID.String()) + problem
	c.headline, c.plural = unnamed+"a room", unnamed+"{n} rooms"
	named := "chat bridge " + b.Name + problem
	c.adminScope = "rooms"
	c.adminWording = &notify.Wording{Title: named + "room " + p.Room.Name, Name: p.Room.Name, Plural: named + "{n} rooms: {names}",
		Detail: p.Error, Next: condition.BridgeFailing.Remedy, AllClear: "chat bridge " + b.Name + " carries room " + p.Room.Name + " again"}
	return c
}
