// Package roomnotify joins rooms and notifications: it posts notifications in rooms, and notifies users of messages that are meant for them.
package roomnotify

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Channel delivers notifications to rooms. Its settings are stored as ids, so nothing that takes over a name gets the messages.
type Channel struct {
	Store     store.Lane
	Timeline  *timeline.Timeline
	Directory *directory.Directory
	Console   string // its URL, for links
}

// Kind may be called before the fields are set, since rooms are built after notifications.
func (c *Channel) Kind() notify.ChannelKind {
	k := notify.RoomKind()
	k.Guard, k.Send = c, c.send
	k.Target = func(s notify.Settings) string { return s.Text("target") } // from Resolve
	return k
}

// settingID is uuid.Nil for a setting that was left out.
func settingID(s notify.Settings, name string) uuid.UUID {
	id, _ := uuid.Parse(s.Text(name))
	return id
}

// poster is who the principal would be when posting through the REST API.
func poster(tx store.Reader, who access.Principal) (room.Actor, error) {
	if who.Kind != access.KindPerson {
		if err := access.Authorize(who, "rooms", true, access.Operator, nil); err != nil {
			return room.Actor{}, fault.Wrap(fault.Forbidden, err, "no permission to post in rooms: %s", fault.Message(err))
		}
	}
	by, err := actorInRooms(tx, who)
	by.Admin = by.Admin && !who.PublicRoomsOnly() // such a key posts only as a member
	return by, err
}

func actorInRooms(tx store.Reader, who access.Principal) (room.Actor, error) {
	if who.Personal() {
		p, err := identity.PersonByID(tx, who.PersonID)
		return p.Actor(), err
	}
	p, err := identity.OperatorIn(tx)
	by := p.Actor()
	by.Admin = true
	return by, err
}

// mayPost words the room's refusals for readers of the project, who need not know the room.
func (c *Channel) mayPost(tx store.Reader, by room.Actor, id uuid.UUID) (*room.Cast, error) {
	cast, err := c.Timeline.MayPost(tx, by, id)
	if fault.Is(err, fault.Conflict) {
		return nil, fault.New(fault.Conflict, "the room is archived")
	}
	if !fault.Is(err, fault.NotFound) && !fault.Is(err, fault.Forbidden) {
		return cast, err
	}
	switch exists, err := room.RoomVisible(tx, room.Platform(), id); {
	case err != nil:
		return nil, err
	case !exists:
		return nil, fault.New(fault.Conflict, "the room was deleted")
	}
	return nil, fault.New(fault.Forbidden, "%s is not a member of the room", by.Name)
}

func mayAddress(cast *room.Cast, by room.Actor, a *room.Agent) error {
	if !a.Policy.Admits(&cast.Room, by, a) {
		return fault.New(fault.Forbidden, "the addressing policy of %s does not allow %s; its owner can change it", a.Name, by.Name)
	}
	return nil
}

// Resolve implements notify.Guard.
func (c *Channel) Resolve(ctx context.Context, who access.Principal, s notify.Settings) error {
	by, err := store.Get(ctx, c.Store, func(tx store.Reader) (room.Actor, error) { return poster(tx, who) })
	if err != nil {
		return err
	}
	r, err := c.Directory.Find(ctx, by, s.Text("room"))
	switch {
	case fault.Is(err, fault.NotFound):
		return fault.Field("settings.room", "must be the name or id of a room that you are in")
	case fault.Is(err, fault.Conflict):
		return fault.Field("settings.room", "%s", fault.Message(err))
	case err != nil:
		return err
	}
	s["room"], s["target"] = r.ID.String(), r.Name
	return c.Store.View(ctx, func(tx store.Reader) error {
		cast, err := c.mayPost(tx, by, r.ID)
		if err != nil || s.Text("mention") == "" {
			return err
		}
		i := slices.IndexFunc(cast.Members, func(m room.Member) bool {
			return m.Agent.ID == settingID(s, "mention") || strings.EqualFold(m.Agent.Name, strings.TrimPrefix(s.Text("mention"), "@"))
		})
		if i < 0 {
			return fault.Field("settings.mention", "must be the name or id of an agent in the room")
		}
		a := &cast.Members[i].Agent
		s["mention"], s["target"] = a.ID.String(), r.Name+", mentioning "+a.Name
		return mayAddress(cast, by, a)
	})
}

// Adopt implements notify.Guard. Alerts quote tasks and files, which not every user who could join the room may read.
func (c *Channel) Adopt(ctx context.Context, tx *store.Tx, who access.Principal, s notify.Settings) error {
	by, err := poster(tx, who)
	if err != nil {
		return err
	}
	ctx = room.WithOrigin(ctx, room.Origin{Principal: who.ID, SourceIP: who.SourceIP, UserAgent: who.UserAgent})
	return c.Directory.RestrictJoining(ctx, tx, by, settingID(s, "room"))
}

// Allow implements notify.Guard.
func (c *Channel) Allow(tx store.Reader, who access.Principal, s notify.Settings) error {
	by, err := poster(tx, who)
	if err != nil {
		return err
	}
	cast, err := c.mayPost(tx, by, settingID(s, "room"))
	if err != nil {
		return err
	}
	a, err := identity.AgentByID(tx, settingID(s, "mention")) // not from the cast: one that has left may come back
	if found, err := store.Found(err); !found {
		return err
	}
	return mayAddress(cast, by, &a)
}

// MayRead implements notify.Guard.
func (c *Channel) MayRead(tx store.Reader, who access.Principal, s notify.Settings, n *notify.Notification) (bool, error) {
	seesRooms := who.Kind == access.KindPerson || access.Authorize(who, access.PublicRooms, false, access.Viewer, nil) == nil
	if !seesRooms {
		return false, nil
	}
	by, err := actorInRooms(tx, who)
	if err != nil {
		return false, err
	}
	by.PublicOnly = who.PublicRoomsOnly()
	if by.Admin && !by.PublicOnly {
		return true, nil
	}
	roomID := settingID(s, "room")
	readable, err := timeline.MessagesReadable(tx, by, roomID)
	if err != nil || !readable {
		return false, err
	}
	// The channel may have pointed at another room when the message was sent.
	return timeline.Notified(tx, timeline.Notification{ID: n.ID, RoomID: roomID})
}

// send checks the permissions of the owner and the readers in the transaction that posts.
func (c *Channel) send(ctx context.Context, s notify.Settings, m notify.Message) error {
	whole, err := m.Post()
	if err != nil {
		return err
	}
	return c.Store.Update(ctx, "notify a room", func(tx *store.Tx) error {
		n := timeline.Notification{ID: m.ID, RoomID: settingID(s, "room")}
		if posted, err := timeline.Notified(tx, n); posted || err != nil { // whatever has changed since
			return err
		}
		owner, p, err := c.admit(tx, s, m.Owner, whole)
		if err != nil {
			return undeliverable(err)
		}
		n.Topic, n.Joins, n.InChannel, n.IsEnd, n.Headline, n.Quote = p.Topic, p.Joins, p.InChannel, p.IsEnd, p.Headline, p.Quote
		n.Link, n.RoomLink = c.Console+p.Page, c.Console+"/rooms/"+n.RoomID.String()
		if p.Mentions {
			n.Mention = settingID(s, "mention")
		}
		for _, topic := range p.Ends {
			if err := cmp.Or(c.Timeline.MarkTopic(tx, n.RoomID, topic, p.Mark), bridge.DropEndedAlarm(tx, n.RoomID, topic)); err != nil {
				return err
			}
		}
		if err := c.Timeline.Notify(tx, owner, n); err != nil || p.FailingBridge == uuid.Nil {
			return err
		}
		return bridge.DropOwnAlarm(tx, n, p.FailingBridge)
	})
}

// admit returns the channel's owner, if they still may read the source and post in the room, and as much of the post as the room may get.
func (c *Channel) admit(tx store.Reader, s notify.Settings, owner string, p notify.Post) (by room.Actor, _ notify.Post, err error) {
	who, err := access.PrincipalByID(tx, owner)
	if err != nil {
		return by, p, err
	}
	if err := p.Trigger.MayRead(who, p.Project); err != nil {
		return by, p, err
	}
	if by, err = poster(tx, who); err != nil {
		return by, p, err
	}
	if _, err := c.mayPost(tx, by, settingID(s, "room")); err != nil || p.Trigger == notify.Custom { // a user's own words have no source
		return by, p, err
	}
	p, err = forReaders(tx, s, p)
	return by, p, err
}

// forReaders withholds the details if they would reach a user who may not read their source. The room still learns that something
// has happened. The channel's owner has chosen the mentioned agent, so its owner does not count.
func forReaders(tx store.Reader, s notify.Settings, p notify.Post) (notify.Post, error) {
	r, err := directory.Readable(tx, room.Platform(), settingID(s, "room"))
	if err != nil {
		return p, err
	}
	if r.WriteVisibility == room.Public {
		return p.WithoutDetails("every user may join this room; make its write visibility private"), nil
	}
	readers, err := directory.ReadersByMembership(tx, r.No, settingID(s, "mention"))
	if err != nil {
		return p, err
	}
	for _, reader := range readers {
		who, err := access.PersonPrincipal(tx, reader.ID)
		if err != nil {
			return p, err
		}
		if p.Trigger.MayRead(who, p.Project) != nil {
			return p.WithoutDetails(reader.Name + " may not read them; give them a role, or remove them and their agents from this room"), nil
		}
	}
	return p, nil
}

// undeliverable makes a refusal final. Any other error is the database's, and the message is tried again.
func undeliverable(err error) error {
	switch fault.CodeOf(err) {
	case fault.Conflict:
		return &notify.SendError{Msg: fault.Message(err), Permanent: true}
	case fault.Forbidden, fault.Unauthenticated:
		return &notify.SendError{Permanent: true,
			Msg: "the channel's owner may not send this (" + fault.Message(err) + "); set the channel's settings again to take it over"}
	}
	return err
}
